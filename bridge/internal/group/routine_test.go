package group

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// startSoakingDeploy deploys version 2 with autoRollback, and returns while its canary soaks.
func (w *fixture) startSoakingDeploy(t *testing.T, isPlannedPerMember bool) <-chan string {
	t.Helper()
	w.specs[0].Waves = []groupspec.Wave{{Accounts: 1, Soak: 40 * time.Second}}
	s := deployStage(applyWeb("2"))
	if isPlannedPerMember {
		s.planFor = func(string) ([]command, error) { return s.commands, nil }
	}
	ended := w.start(t, s)
	time.Sleep(5 * time.Second)
	w.expect(t, webKey, "2 1 1", imageField)
	return ended
}

func TestRoutineChange_WaitsForRunningDeploy(t *testing.T) {
	for operation, args := range map[string]string{
		"Scale": "scale deployment/web --replicas=7", "RollingRestart": "rollout restart deployment/web",
	} {
		for _, isPlannedPerMember := range []bool{false, true} {
			runWithAutoRollback(t, fmt.Sprint(operation, "/", isPlannedPerMember), func(t *testing.T, w *fixture) {
				deployed := w.startSoakingDeploy(t, isPlannedPerMember)
				routine := newStage(operation, inNamespace(args))
				w.mustRollOut(t, routine)
				if problem := <-deployed; problem != "" {
					t.Errorf("the deploy failed: %s", problem)
				}
				expectText(t, routine.log(), "waiting for the older rollout")
				w.expect(t, webKey, "2 2 2", imageField)
				w.addMember()
				w.expectSync(t, "- - - ok")
				if operation == "Scale" {
					w.expect(t, webKey, "7 7 7 7", replicasField)
				}
			})
		}
	}
}

func TestScale_FollowsFailedDeploy(t *testing.T) {
	runWithAutoRollback(t, "abort", func(t *testing.T, w *fixture) {
		deployed := w.startSoakingDeploy(t, false)
		running, err := w.groups().journal.RunningRollouts(t.Context(), "shops")
		must.NoError(t, err)
		scaled := w.start(t, newStage("Scale", inNamespace("scale deployment/web --replicas=7")))
		time.Sleep(2 * time.Second)
		_, err = w.groups().Supervisor.Abort(t.Context(), "shops", running[0].ID, "ada")
		must.NoError(t, err)
		expectText(t, <-deployed, "aborted by ada", "rolled back 1 of 1")
		if problem := <-scaled; problem != "" {
			t.Errorf("the scale failed: %s", problem)
		}
		w.expect(t, webKey, "1 1 1", imageField)
		w.expect(t, webKey, "7 7 7", replicasField)
	})
}

func TestScale_ToZeroStopsRunningDeploy(t *testing.T) {
	runWithAutoRollback(t, "soak", func(t *testing.T, w *fixture) {
		deployed := w.startSoakingDeploy(t, false)
		w.mustRollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=0")))
		expectText(t, <-deployed, "superseded")
		w.expect(t, webKey, "0 0 0", replicasField)
	})
}

func TestScale_IsNotReplacedByDeployInPreflight(t *testing.T) {
	runWithAutoRollback(t, "slow dry run", func(t *testing.T, w *fixture) {
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetRehearsal().GetOperation().GetApply() != nil {
				time.Sleep(20 * time.Second)
			}
			return nil, "", nil
		}
		deployed := w.start(t, deployStage(applyWeb("2")))
		time.Sleep(time.Second)
		w.mustRollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=0")))
		expectText(t, <-deployed, "superseded", "nothing was changed")
		w.expect(t, webKey, "0 0 0", replicasField)
	})
}

func TestSync_KeepsScaleOfOtherGroupThatWaited(t *testing.T) {
	runWithAutoRollback(t, "soak", func(t *testing.T, w *fixture) {
		w.specs = append(w.specs, groupspec.Spec{Name: "other", Accounts: []string{"shop-01"}})
		deployed := w.startSoakingDeploy(t, false)
		scale := newStage("Scale", inNamespace("scale deploy/web --replicas=7"))
		scale.group = "other"
		w.mustRollOut(t, scale)
		<-deployed
		w.expectSync(t, "- Superseded -", "of group other")
	})
}
