package group

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRollout_StopDuringSlowReadLeavesMemberUntouched(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].ReadinessTimeout = 0
		reads := 0
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member != "shop-01" || op.GetGet() == nil {
				return nil, "", nil
			}
			if reads++; reads == 2 { // The first read is in preflight, and the second one precedes the change.
				w.withLock(func() { w.frozen["shops"] = "frozen" })
				time.Sleep(18 * time.Second)
			}
			return nil, "", nil
		}
		_, problem := w.run(t, applyOperation(manifestJSON("apps/v1", "Deployment", "shop")), true)
		if !slices.Equal(w.changed, []string{"shop-00"}) || !strings.Contains(problem, "the group is frozen") {
			t.Errorf("changed %v with error %q, want only the canary and the freeze", w.changed, problem)
		}
	})
}

func TestCommand_HalfFinishedDeleteFailsTheRecreate(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyCommand(workload("Job", "a", "1")))
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetDelete() != nil {
				w.setConnected("shop-02", false)
			}
			return nil, "", nil
		}
		outcome, err := w.groups().Run(t.Context(), "shops", recreate("Job", "a", "1")[0].op(),
			call.Options{IsMutation: true}, io.Discard)
		if a := (member.Result{Outcome: outcome, Err: err}); !kubectl.IsRetryable(true, outcome, a.IsDisconnected()) {
			t.Errorf("got %v, %v; want a failure that the plugin turns into an exception", outcome, err)
		}
	})
}

func TestCheck_TimeoutKeepsTheLastRealReason(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		start := time.Now()
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetGet() == nil || time.Since(start) < 50*time.Second {
				return nil, "", nil
			}
			// The agent gives up just before the bridge does.
			time.Sleep(time.Until(start.Add(time.Minute - time.Millisecond)))
			return &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED, Reason: "its time was over"}, "", nil
		}
		if problem := w.rollOut(t, deployStage(applyWeb(crashingImage))); !strings.Contains(problem,
			"not healthy after 1m0s") ||
			strings.Contains(problem, "its time was over") {
			t.Errorf("error = %q, want the workload's reason", problem)
		}
	})
}

func TestRollout_OutlastsClouddriversCommandTimeout(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].ReadinessTimeout = time.Hour
		w.setBehavior("shop-00", crashingImage)
		ended := w.start(t, deployStage(applyWeb("1")))
		time.Sleep(2 * member.StepTimeout)
		w.setBehavior("shop-00", "")
		expectText(t, <-ended, "")
		w.expect(t, webKey, "1 1 1", imageField)
	})
}

func TestRestart_KeepsDesiredStateCurrent(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.mustRollOut(t, newStage("RollingRestart", inNamespace("rollout restart deployment/web")))
		if o, found := w.desired[[2]string{"shops", webKey}]; !found || o.UntrackedChangeCount > 0 {
			t.Errorf("desired state = %+v, want the deployed manifest, not outdated", o)
		}
	})
}

func TestProgress_ReportsSoakAndResumptionWhenOrcaIsSlow(t *testing.T) {
	runWithSoak(t, "the soak starts during the pause", func(t *testing.T, w *fixture) {
		s := deployStage(applyWeb("1"))
		w.setBehavior("shop-00", crashingImage)
		w.pollTask(t, s, 2*time.Second)
		ended := w.start(t, s)
		time.Sleep(15 * time.Second)
		w.setBehavior("shop-00", "")
		time.Sleep(time.Minute)
		w.pollTask(t, s, time.Hour)
		expectText(t, <-ended, "")
		expectText(t, s.log(), "Orca is slow or restarting", "1 of 1 clusters soaking", "resumed: Orca is polling")
		if n := strings.Count(s.log(), "resumed"); n != 1 {
			t.Errorf("the log reports %d resumptions, want 1: %s", n, s.log())
		}
	})
}
