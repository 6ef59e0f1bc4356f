package group

import (
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// This file tests rollbacks that cannot remove a workload that the rollout created.

// supportingManifests returns what the workload "web" of a kind may need.
func supportingManifests(kind string) (manifests []string) {
	const metadata = `"metadata":{"name":"web","namespace":"n"}`
	for _, kind := range []string{"Service", "ConfigMap", "Secret", "ServiceAccount"} {
		manifests = append(manifests, `{"apiVersion":"v1","kind":"`+kind+`",`+metadata+`}`)
	}
	return append(manifests, `{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"RoleBinding",`+metadata+`}`,
		`{"apiVersion":"autoscaling/v2","kind":"HorizontalPodAutoscaler",`+metadata+
			`,"spec":{"scaleTargetRef":{"apiVersion":"apps/v1","kind":"`+kind+`","name":"web"}}}`)
}

// deployManifests rolls out manifests to the canary alone, and returns their keys.
func (w *fixture) deployManifests(t *testing.T, manifests ...string) (keys []string) {
	t.Helper()
	w.specs[0].Accounts, w.specs[0].ReadinessTimeout = []string{canaryMember}, 0
	var commands []command
	for _, manifest := range manifests {
		commands, keys = append(commands, applyCommand(manifest)), append(keys, fromJSON(manifest).Ref().Key())
	}
	w.mustRollOut(t, deployStage(commands...))
	return keys
}

func withFinalizer(manifest string) string {
	return strings.Replace(manifest, `"metadata":{`, `"metadata":{"finalizers":["a.io/b"],`, 1)
}

// expectKeptRelease checks the dry run, the result, the advice and a retry of a rollback that keeps the release.
func (w *fixture) expectKeptRelease(t *testing.T, reason string, keys ...string) {
	t.Helper()
	expectText(t, w.rollBack(t, revert.RollbackOptions{DryRun: true}), "would be incomplete: 0 of 1", reason)
	for range 2 {
		status, err := w.groups().Reverter.RollBack(t.Context(), allVisible, "shops", revert.RollbackOptions{})
		must.NoError(t, err)
		expectText(t, status.Rollback.Message(), "rollback incomplete: 0 of 1", reason)
		const want = `the release is still deployed in shop-00; either deploy the version that you want, ` +
			`or delete the kept resources that you do not need and run "COMMAND"`
		if got := status.Rollback.NextStep("COMMAND"); got != want || !status.Rollback.NeedsAttention() {
			t.Errorf("the next step is %q, want %q and an alert", got, want)
		}
		w.expectCanaryObjects(t, keys...)
	}
}

func TestRollBack_KeepsWhatKeptWorkloadNeeds(t *testing.T) {
	for kind, manifest := range map[string]string{
		"Deployment": withFinalizer(workload("Deployment", "web", "1")),
		"Pod":        withFinalizer(workload("Pod", "web", "1")),
		"CronJob":    withFinalizer(workload("CronJob", "web", "1")),
		"StatefulSet": strings.Replace(workload("StatefulSet", "web", "1"), `"replicas":2`,
			`"volumeClaimTemplates":[{}],"persistentVolumeClaimRetentionPolicy":{"whenDeleted":"Delete"}`, 1),
		"Rollout": `{"apiVersion":"argoproj.io/v1alpha1","kind":"Rollout","metadata":{"name":"web","namespace":"n"},` +
			`"spec":{"template":{"spec":{"containers":[]}}}}`,
	} {
		runWithFixture(t, kind, func(t *testing.T, w *fixture) {
			others := supportingManifests(kind)
			others[len(others)-1] = strings.Replace(others[len(others)-1], "apps/v1",
				fromJSON(manifest).StringField("apiVersion"), 1)
			keys := w.deployManifests(t, append(others, manifest)...)
			w.expectKeptRelease(t, "did not roll back service web", keys...)
			stored := slices.DeleteFunc(keys, func(key string) bool { return strings.HasPrefix(key, "pod/") })
			w.expectIdleSync(t, slices.Sorted(slices.Values(stored))...)

			w.edit(canaryMember, func(c *fakeCluster) { delete(c.objects, fromJSON(manifest).Ref().Key()) })
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 1 of 1")
			w.expectCanaryObjects(t)
			w.expectIdleSync(t)
		})
	}
}

func TestRollBack_IsIncompleteIfPodsMayRunTheRelease(t *testing.T) {
	manifests := append(supportingManifests("Deployment"), workload("Deployment", "web", "1"))
	runWithFixture(t, "dependent of unknown age", func(t *testing.T, w *fixture) {
		w.failLists("pod", serverError("Forbidden", "denied"))
		keys := w.deployManifests(t, manifests...)
		w.intercept = nil
		w.copyCreationTime(webKey, w.addObject("ReplicaSet", "web-h", webKey))
		w.expectKeptRelease(t, "may have existed before the rollout", append(keys, replicaSetKey)...)
	})
	runWithFixture(t, "adopted dependent", func(t *testing.T, w *fixture) {
		older := w.addObject("ReplicaSet", "web-old", "")
		keys := w.deployManifests(t, manifests...)
		w.addOwner(older, webKey)
		w.expectKeptRelease(t, "existed before the rollout", append(keys, older)...)
	})
	runWithFixture(t, "orphaned dependent", func(t *testing.T, w *fixture) {
		keys := w.deployManifests(t, manifests...)
		keys[len(keys)-1] = w.addObject("ReplicaSet", "web-h", webKey)
		w.kubectl(canaryMember, inNamespace("delete deployment/web --cascade=orphan"))
		w.expectKeptRelease(t, "kept replicaSet web-h", keys...)
	})
}

func TestRollBack_UndoesOtherWorkloadsBesideKeptOne(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.deployManifests(t, workload("Deployment", "web", "1"))
		keys := w.deployManifests(t, workload("Deployment", "web", "2"),
			withFinalizer(workload("Deployment", "db", "1")), workload("Deployment", "before", "1"),
			withFinalizer(workload("Deployment", "queue", "1")), workload("Deployment", "after", "1"))
		w.expectKeptRelease(t, "kept deployment db", keys[0], keys[1], keys[3])
		w.expect(t, webKey, "1 - -", imageField)
	})
}

func TestRollBack_LeavesKeptWorkloadToNewerRollout(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.deployManifests(t, withFinalizer(workload("Deployment", "web", "1")))
		id := w.newestRollout(t).ID
		w.deployManifests(t, withFinalizer(workload("Deployment", "web", "1")), configMap("a", "1"))
		status, err := w.groups().Reverter.RollBack(t.Context(), allVisible, "shops",
			revert.RollbackOptions{RolloutID: id})
		must.NoError(t, err)
		expectText(t, status.Rollback.NextStep("COMMAND"), "a rollback never overwrites a newer change")
	})
}

func TestRollBack_ReportsManuallyCreatedJob(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(workload("CronJob", "web", "1"))))
		job := w.addObject("Job", "manual", objectKey("CronJob", "n", "web"))
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3", "kept job manual")
		w.expectCanaryObjects(t, job)
	})
}
