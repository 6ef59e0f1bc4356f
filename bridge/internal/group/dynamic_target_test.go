package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func versionKey(version int) string { return fmt.Sprintf("replicaset/n/web-v%03d", version) }

// versionStage returns the deploy of a version of the ReplicaSet "web".
func versionStage(version int, replicas int64) *stage {
	time.Sleep(time.Second) // Creation times have no fractions.
	o := fromJSON(versioned(workload("ReplicaSet", "web", fmt.Sprint(version)), fmt.Sprintf("v%03d", version)))
	annotations := o.NestedObject("metadata", "annotations")
	annotations["moniker.spinnaker.io/cluster"] = "replicaSet web"
	annotations["moniker.spinnaker.io/application"] = "shop"
	return deployStage(applyCommand(toJSON(o.WithReplicas(replicas))))
}

// dynamicStage returns a stage for which Orca has selected the version shown. A stage without replicas is a Delete.
func dynamicStage(criteria string, shown int, replicas string) *stage {
	s, args := newStage("Scale"), "scale %s --replicas="+replicas
	if replicas == "" {
		s, args = newStage("Delete"), "delete %s --ignore-not-found=true"
	}
	s.dynamicTarget = &clouddriverv1.RolloutRequest_DynamicTarget{Criteria: criteria, Location: "n", Replicas: replicas,
		ManifestName: fmt.Sprintf("replicaSet web-v%03d", shown), Cluster: "replicaSet web", Application: "shop"}
	s.planForTarget = func(manifestName string) []command {
		return []command{inNamespace(fmt.Sprintf(args, strings.Replace(manifestName, " ", "/", 1)))}
	}
	return s
}

// withVersions runs a test in which each member has web-v000 with 3 replicas, and web-v001 with 2.
func withVersions(t *testing.T, test func(t *testing.T, w *fixture)) {
	t.Helper()
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, versionStage(0, 3))
		w.mustRollOut(t, versionStage(1, 2))
		test(t, w)
	})
}

func TestDynamicTarget_RerunFinishesSkippedMember(t *testing.T) {
	withVersions(t, func(t *testing.T, w *fixture) {
		w.without("shop-00", func() {
			w.mustRollOut(t, dynamicStage("largest", 0, "0"))
			w.mustRollOut(t, dynamicStage("largest", 1, "0"))
		})
		s := dynamicStage("largest", 1, "0")
		w.mustRollOut(t, s)
		expectText(t, s.log(), "this run finishes rollout", "is replicaSet web-v000 in shop-00, shop-01 and shop-02")
		w.expect(t, versionKey(0), "0 0 0", replicasField)
		w.expect(t, versionKey(1), "2 2 2", replicasField)

		w.mustRollOut(t, dynamicStage("largest", 1, "0")) // After a complete rollout, the stage is a new change.
		w.expect(t, versionKey(1), "0 0 0", replicasField)
	})
}

func TestDynamicTarget_RetryDeletesNoSecondVersion(t *testing.T) {
	withVersions(t, func(t *testing.T, w *fixture) {
		w.kubectl("shop-02", inNamespace("scale replicaSet/web-v000 --replicas=1"))
		first := dynamicStage("largest", 0, "")
		first.onFrame = func(*clouddriverv1.RolloutResponse) {
			if len(first.planRequests) == 2 { // The second wave has started.
				w.freeze("shop-02")
			}
		}
		expectText(t, w.rollOut(t, first), "rollout stopped")
		w.withLock(func() { clear(w.frozen) })
		w.expect(t, versionKey(1), "2 2 2", replicasField)

		w.mustRollOut(t, dynamicStage("largest", 1, ""))
		w.expect(t, versionKey(0), "- - 1", replicasField)
		w.expect(t, versionKey(1), "2 2 -", replicasField)
	})
}

func TestDynamicTarget_DeletesSecondNewestAfterFailedCanary(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, versionStage(0, 2))
		w.failStageIn(t, "shop-00", versionStage(1, 2))
		w.mustRollOut(t, versionStage(2, 2))
		w.mustRollOut(t, dynamicStage("second_newest", 1, ""))
		w.expect(t, versionKey(0), "2 - -", replicasField)
		w.expect(t, versionKey(1), "- - -", replicasField)
	})
}

func TestDynamicTarget_IsResolvedAgainAfterOtherChanges(t *testing.T) {
	for name, c := range map[string]struct {
		between   func(*testing.T, *fixture)
		execution string
		want      string
	}{
		"a rerun of the pipeline":   {func(*testing.T, *fixture) {}, "second:cleanup:1", "2 2 2"},
		"a restart of the stage":    {func(*testing.T, *fixture) {}, "first:cleanup:1", "2 2 2"},
		"a second stage":            {func(*testing.T, *fixture) {}, "first:again:1", "- - 2"},
		"the member left":           {func(_ *testing.T, w *fixture) { w.specs[0].Accounts = []string{"shop-00", "shop-01"} }, "", "- - 2"},
		"a new version is deployed": {func(t *testing.T, w *fixture) { w.mustRollOut(t, versionStage(3, 2)) }, "", "- - 2"},
	} {
		t.Run(name, func(t *testing.T) {
			withVersions(t, func(t *testing.T, w *fixture) {
				w.mustRollOut(t, versionStage(2, 2))
				w.without("shop-02", func() {
					w.mustRollOut(t, dynamicStage("oldest", 0, "").inPipeline("first:cleanup:1"))
					c.between(t, w)
					w.mustRollOut(t, dynamicStage("oldest", 1, "").inPipeline(c.execution))
				})
				w.expect(t, versionKey(1), c.want, replicasField)
			})
		})
	}
}

func TestDynamicTarget_IsResolvedAgainAfterRollback(t *testing.T) {
	withVersions(t, func(t *testing.T, w *fixture) {
		w.without("shop-00", func() { w.mustRollOut(t, dynamicStage("largest", 0, "0")) })
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 2 of 2")
		w.kubectl("*", inNamespace("scale replicaSet/web-v001 --replicas=5"))
		w.mustRollOut(t, dynamicStage("largest", 1, "0"))
		w.expect(t, versionKey(0), "3 3 3", replicasField)
		w.expect(t, versionKey(1), "0 0 0", replicasField)
	})
}

func TestDynamicTarget_KeepsLastRunningVersionWithoutHistory(t *testing.T) {
	withVersions(t, func(t *testing.T, w *fixture) {
		w.without("shop-00", func() { w.mustRollOut(t, dynamicStage("largest", 0, "0")) })
		w.expireHistory()
		before := w.dump()
		expectText(t, w.rollOut(t, dynamicStage("largest", 0, "0")), "nothing was changed", "shop-01", "shop-02",
			"web-v001 is the last running version here")
		w.expectDump(t, before)
	})
}

func TestDynamicTarget_DoesNotScaleUpFailedVersion(t *testing.T) {
	withVersions(t, func(t *testing.T, w *fixture) {
		w.failStageIn(t, "shop-02", versionStage(2, 2))
		w.mustRollOut(t, versionStage(3, 2))
		expectText(t, w.rollOut(t, dynamicStage("second_newest", 2, "5")), "nothing was changed", "which has failed")
		w.expect(t, versionKey(2), "2 2 2", replicasField)
	})
}

// Clouddriver numbers a version from the connected members, so it can reuse a name that a disconnected member has.
func TestDynamicTarget_DoesNotScaleUpOtherReleaseWithSameName(t *testing.T) {
	for name, c := range map[string]struct{ image, want string }{
		"another release":  {"other", "shop-00: web-v002 is another release here"},
		"the same release": {"2", ""},
	} {
		t.Run(name, func(t *testing.T) {
			withVersions(t, func(t *testing.T, w *fixture) {
				w.failStageIn(t, "shop-00", versionStage(2, 2))
				again := versionStage(2, 2)
				again.commands[0].stdin = strings.Replace(again.commands[0].stdin, `"image":"2"`, `"image":"`+c.image+`"`, 1)
				w.without("shop-00", func() { w.mustRollOut(t, again) })
				w.mustRollOut(t, versionStage(3, 2))
				expectText(t, w.rollOut(t, dynamicStage("second_newest", 2, "5")), c.want)
			})
		})
	}
}

func TestDynamicTarget_RejectsInvalidStage(t *testing.T) {
	withVersions(t, func(t *testing.T, w *fixture) {
		expectText(t, w.rollOut(t, dynamicStage("third_newest", 0, "")), `does not support the target "third_newest"`)
		expectText(t, w.rollOut(t, dynamicStage("newest", 1, "many")), `invalid replicas "many"`)
		w.setConnected("shop-01", false)
		expectText(t, w.rollOut(t, dynamicStage("oldest", 0, "")), "1 of 3 clusters is disconnected", "shop-01")
		w.expect(t, versionKey(0), "3 3 3", replicasField)
	})
}

func TestDynamicTarget_ReportsMemberThatMissedScaleOfEarlierVersion(t *testing.T) {
	withVersions(t, func(t *testing.T, w *fixture) {
		w.without("shop-02", func() { w.mustRollOut(t, dynamicStage("largest", 0, "0")) })
		w.expectBehind(t, "- - Outdated", "missed a change to", "web-v000", "run the stage again")
		expectText(t, fmt.Sprintf("%+v", w.sync(t)), "missed a change to this earlier version")
		drift, err := w.groups().Comparer.Drift(t.Context(), allVisible, "shops", nil)
		must.NoError(t, err)
		expectText(t, toJSON(drift), "missed a change to this earlier version")
		w.mustRollOut(t, dynamicStage("largest", 0, "0"))
		w.expectBehind(t, "- - -")

		w.without("shop-02", func() { w.mustRollOut(t, dynamicStage("oldest", 0, "1")) })
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 2 of 2")
		w.expectBehind(t, "- - -")
	})
}

func TestDynamicTarget_KeepsLastEnabledVersion(t *testing.T) {
	const disable = `--type merge --patch {"spec":{"template":{"metadata":{"labels":{"front":null}}}}}`
	withVersions(t, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyCommand(`{"apiVersion":"v1","kind":"Service","metadata":{"name":"front","namespace":"n"},`+
			`"spec":{"selector":{"front":"on"}}}`))
		for _, name := range []string{"web-v000", "web-v001"} {
			w.kubectl("*", inNamespace("patch replicaSet "+name+` --type merge --patch {"metadata":{"annotations":`+
				`{"traffic.spinnaker.io/load-balancers":"[\"service\u0020front\"]"}},`+
				`"spec":{"template":{"metadata":{"labels":{"front":"on"}}}}}`))
		}
		w.kubectl("shop-01", inNamespace("patch replicaSet web-v001 "+disable))
		expectText(t, w.rollOut(t, dynamicStage("largest", 0, "0")), "nothing was changed",
			"shop-01: replicaSet web-v000 is the last running version here")

		w.kubectl("*", inNamespace("patch replicaSet web-v001 "+disable))
		w.mustRollOut(t, dynamicStage("largest", 0, "0"))
	})
}

// A rollback gives a deleted version a new creation time, so Orca selects it as the newest.
func TestDynamicTarget_KeepsAgeOfRecreatedVersion(t *testing.T) {
	withVersions(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, dynamicStage("oldest", 0, ""))
		time.Sleep(time.Minute)
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")

		expectText(t, w.rollOut(t, dynamicStage("newest", 0, "")), "nothing was changed", "web-v001 is the newest")
		w.mustRollOut(t, dynamicStage("oldest", 1, ""))
		w.expect(t, versionKey(0), "- - -", replicasField)
		w.expect(t, versionKey(1), "2 2 2", replicasField)
	})
}

func TestDynamicTarget_RerunKeepsMemberThatWasFinishedByName(t *testing.T) {
	withVersions(t, func(t *testing.T, w *fixture) {
		w.without("shop-02", func() { w.mustRollOut(t, dynamicStage("largest", 0, "0")) })
		w.kubectl("shop-02", inNamespace("scale replicaSet/web-v000 --replicas=0"))
		w.mustRollOut(t, dynamicStage("largest", 1, "0"))
		w.expect(t, versionKey(1), "2 2 2", replicasField)
	})
}
