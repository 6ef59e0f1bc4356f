package group

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/group/restore"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRollBack_IsIncompleteIfAdoptedPodsWereReplaced(t *testing.T) {
	plain := workload("Deployment", "web", "1")
	for name, manifest := range map[string]string{
		"kept for its dependents": plain,
		"kept for its finalizers": strings.Replace(plain, `"metadata":{`, `"metadata":{"finalizers":["a.io/b"],`, 1),
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			older := w.addObject("ReplicaSet", "web-old", "")
			w.mustRollOut(t, deployStage(applyCommand(manifest)))
			w.addOwner(older, webKey)
			expectText(t, w.rollBack(t, restore.RollbackOptions{DryRun: true}), "would roll back 3 of 3")

			w.addObject("ReplicaSet", "web-h", webKey)
			expectText(t, w.rollBack(t, restore.RollbackOptions{DryRun: true}), "would be incomplete: 2 of 3")
			status, err := w.groups().Restorer.RollBack(t.Context(), allVisible, "shops", restore.RollbackOptions{})
			must.NoError(t, err)
			expectText(t, status.Rollback.Message(), "rollback incomplete: 2 of 3",
				"it may still run the rollout's version")
			const want = "a retry cannot restore shop-00; deploy the version that you want"
			if got := status.Rollback.NextStep("COMMAND"); got != want {
				t.Errorf("the next step is %q, want %q", got, want)
			}
			w.expectCanaryObjects(t, webKey, older, replicaSetKey)
		})
	}
}

func TestRollBack_ReportsManuallyCreatedJob(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(workload("CronJob", "web", "1"))))
		job := w.addObject("Job", "manual", objectKey("CronJob", "n", "web"))
		expectText(t, w.rollBack(t, restore.RollbackOptions{}), "kept job manual")
		w.expectCanaryObjects(t, job)
	})
}
