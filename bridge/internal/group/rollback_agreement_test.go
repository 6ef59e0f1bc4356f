package group

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file tests that routine writes stop neither a rollout nor a rollback, and that a rollback changes a cluster as
// a whole.

func mergePatchCommand(object, patch string) command {
	return inNamespace("patch " + object + " --type merge --patch " + patch)
}

func restartWeb() command { return inNamespace("rollout restart deployment/web") }

func TestRollBack_IgnoresRoutineWrites(t *testing.T) {
	runWithAutoRollback(t, "a direct restart", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("2")))
		w.kubectl("shop-01", restartWeb())
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
		w.expect(t, webKey, "1 1 1", imageField)
	})
	runWithAutoRollback(t, "a restart stage", func(t *testing.T, w *fixture) {
		desired, release := fmt.Sprint(w.desired), deployStage(applyWeb("2"))
		w.mustRollOut(t, release)
		w.mustRollOut(t, newStage("RollingRestart", restartWeb()))
		expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: release.id}), "rolled back 3 of 3")
		w.expect(t, webKey, "1 1 1", imageField)
		expectText(t, fmt.Sprint(w.desired), desired)
	})
	for operation, c := range map[string]struct {
		command  command
		replicas string
	}{
		"Scale":          {inNamespace("scale deployment/web --replicas=5"), "5 5 5"},
		"RollingRestart": {restartWeb(), "2 2 2"},
	} {
		runWithAutoRollback(t, operation+" while the canary fails", func(t *testing.T, w *fixture) {
			failing := w.start(t, deployStage(applyWeb(crashingImage)))
			expectText(t, w.rollOut(t, newStage(operation, c.command)), "")
			expectText(t, <-failing, "rolled back 1 of 1")
			w.expect(t, webKey, "1 1 1", imageField)
			w.expect(t, webKey, c.replicas, replicasField)
			w.expectIdleSync(t)
		})
	}
}

func TestRollout_IgnoresOnlyRoutineWrites(t *testing.T) {
	for name, c := range map[string]struct {
		write command
		want  string
	}{
		"restart": {restartWeb(), ""},
		"a key from a controller": {mergePatchCommand("configmap/settings", `{"data":{"b":"1"},"metadata":`+
			`{"managedFields":[{"manager":"injector","fieldsV1":{"f:data":{"f:b":{}}}}]}}`), ""},
		"a key from a person": {mergePatchCommand("configmap/settings", `{"data":{"b":"1"},"metadata":`+
			`{"managedFields":[{"manager":"kubectl-edit","fieldsV1":{"f:data":{"f:b":{}}}}]}}`), ""},
		"a key of the manifest": {mergePatchCommand("configmap/settings", `{"data":{"a":"other"}}`), "no longer has"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployVersion("1"))
			w.specs[0].Waves = []groupspec.Wave{{Accounts: 1, Soak: time.Minute}}
			ended := w.start(t, deployVersion("2"))
			w.kubectl("*", c.write)
			expectText(t, <-ended, c.want)
		})
	}
}

func TestRollBack_ReportsSyncedMember(t *testing.T) {
	runWithAutoRollback(t, "joined later", func(t *testing.T, w *fixture) {
		release := deployStage(applyWeb("2"))
		w.mustRollOut(t, release)
		w.addMember()
		for _, want := range []string{"shop-03: not restored (it got the change from a sync", "rolled back 3 of 3"} {
			w.sync(t)
			time.Sleep(time.Second)
			expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: release.id}), want)
		}
		w.expect(t, webKey, "1 1 1 1", imageField)
	})
}

func TestRollBack_RestoresFormerMember(t *testing.T) {
	runWithAutoRollback(t, "excluded", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("2")))
		w.specs[0].Except = []string{"shop-02"}
		limited := revert.RollbackOptions{CanManage: func(account string) bool { return account != "shop-02" }}
		expectText(t, w.rollBack(t, limited), `"shop-02", which you may not manage`, "nothing was changed")
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
		w.expect(t, webKey, "1 1 1", imageField)
	})
}

func TestRollBack_ChangesNothingInBlockedCluster(t *testing.T) {
	expectBlocked := func(t *testing.T, w *fixture, reason string) {
		t.Helper()
		before, desired := w.dump(), fmt.Sprint(w.desired)
		for _, dryRun := range []bool{true, false} {
			expectText(t, w.rollBack(t, revert.RollbackOptions{DryRun: dryRun}), "0 of 3", reason)
			if w.expectDump(t, before); dryRun {
				expectText(t, fmt.Sprint(w.desired), desired)
			}
		}
		w.addMember() // The release is withdrawn, although every member still runs it.
		w.syncAutomatically(t, time.Minute)
		if w.sync(t); w.clusters["shop-03"].objects[webKey] != nil {
			t.Error("a sync deployed the release to a new member")
		}
	}
	runWithAutoRollback(t, "the last resource was edited", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(workload("Service", "web", "2")), applyWeb("2")))
		w.kubectl("*", applyCommand(workload("Service", "web", "3")))
		expectBlocked(t, w, "service web (it was changed after the rollout")
	})
	runWithFixture(t, "a policy rejects the previous image", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployVersion("1"))
		w.mustRollOut(t, deployVersion("2"))
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if cmp.Or(op.GetRehearsal().GetOperation(), op).GetPatch().GetName() == "web" {
				return serverError("Forbidden", "unsigned image"), "", nil
			}
			return nil, "", nil
		}
		expectBlocked(t, w, "unsigned image")
	})
	runWithFixture(t, "the previous configuration is gone", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(strings.Replace(workload("Deployment", "web", "1"), `"image"`,
			`"spec":{"volumes":[{"name":"a","configMap":{"name":"flags-v001"}}]},"image"`, 1))))
		w.mustRollOut(t, deployStage(applyWeb("2")))
		expectBlocked(t, w, "needs configMap flags-v001")
	})
	runWithFixture(t, "an operator has registered a webhook", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(workload("Service", "web", "1")), applyWeb("1")))
		w.kubectl("*", applyCommand(`{"apiVersion":"admissionregistration.k8s.io/v1",`+
			`"kind":"ValidatingWebhookConfiguration","metadata":{"name":"guard"},`+
			`"webhooks":[{"clientConfig":{"service":{"namespace":"n","name":"web"}}}]}`))
		expectBlocked(t, w, "validatingWebhookConfiguration guard calls it")
	})
}

func TestRollBack_RestoresReplicasOfRemovedAutoscaler(t *testing.T) {
	for _, image := range []string{"1", "2"} {
		runWithAutoRollback(t, "image "+image, func(t *testing.T, w *fixture) {
			before := w.dump()
			w.mustRollOut(t, deployStage(applyWeb(image), applyCommand(`{"apiVersion":"autoscaling/v2",`+
				`"kind":"HorizontalPodAutoscaler","metadata":{"name":"web","namespace":"n"},`+
				`"spec":{"scaleTargetRef":{"apiVersion":"apps/v1","kind":"Deployment","name":"web"}}}`)))
			w.kubectl("*", inNamespace("scale deployment/web --replicas=1"))
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
			w.expectDump(t, before)
		})
	}
}

func TestRollBack_ReportsFailedRolloutBeforeSuccess(t *testing.T) {
	for name, image := range map[string]string{"rerun": "2", "fix": "3"} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			failed := deployStage(applyWeb("2"))
			w.failStageIn(t, "shop-00", failed)
			w.kubectl("shop-00", restartWeb())
			w.mustRollOut(t, deployStage(applyWeb(image)))
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "2 of 3", failed.id+" --yes")
			expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: failed.id}), "rolled back 1 of 1")
			w.expect(t, webKey, "1 1 1", imageField)
			w.expectIdleSync(t)
		})
	}
}

func TestRollBack_IgnoresFailuresOfAcceptedChanges(t *testing.T) {
	for name, fail := range map[string]func(*testing.T, *fixture){
		"retried patch": func(t *testing.T, w *fixture) {
			w.failStageIn(t, "shop-00", newStage("Patch", appendArg()))
			w.mustRollOut(t, newStage("Patch", appendArg()))
		},
		"sync": func(t *testing.T, w *fixture) {
			w.kubectl("shop-00", inNamespace("delete deployment web"))
			w.setBehavior("shop-00", crashingImage)
			w.sync(t)
			w.setBehavior("shop-00", "")
		},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			fail(t, w)
			w.failStageIn(t, "shop-00", deployStage(applyWeb("2")))
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 1 of 1")
		})
	}
}

func TestRollBack_NamesLaterRollout(t *testing.T) {
	runWithAutoRollback(t, "another image", func(t *testing.T, w *fixture) {
		first, second := deployStage(applyWeb("2")), deployStage(applyWeb("3"))
		w.mustRollOut(t, first)
		w.mustRollOut(t, second)
		expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: first.id}), "0 of 3", "rollout "+second.id)
	})
}
