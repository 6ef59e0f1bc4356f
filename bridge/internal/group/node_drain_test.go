package group

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/check"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const drainDuration = 2 * time.Minute

// drain disconnects a member's agent, which is expected back, for drainDuration.
func (w *fixture) drain(member string) {
	w.edit(member, func(c *fakeCluster) { c.drainedUntil = time.Now().Add(drainDuration) })
}

// drainAtFirstWrite drains a member when it is about to get its first change.
func (w *fixture) drainAtFirstWrite(member string) {
	w.intercept = func(name string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if name == member && op.GetApply() != nil && w.clusters[member].drainedUntil.IsZero() {
			w.drain(member)
		}
		return nil, "", nil
	}
}

func TestRollout_WaitsForAnExpectedAgent(t *testing.T) {
	runWithFixture(t, "before the preflight", func(t *testing.T, w *fixture) {
		w.drain("shop-02")
		w.mustRollOut(t, deployStage(applyWeb("1")).inPipeline("p:1:1"))
		w.expect(t, webKey, "1 1 1", imageField)
	})
	runWithFixture(t, "between two steps", func(t *testing.T, w *fixture) {
		w.drainAtFirstWrite("shop-02")
		w.mustRollOut(t, deployStage(applyWeb("1"), appendArg()).inPipeline("p:1:1"))
		w.expect(t, webKey, "1 1 1", imageField)
	})
}

// The fixture's readiness timeout is shorter than a drain.
func TestChecks_OutlastTheirTimeoutForAnExpectedAgent(t *testing.T) {
	drainWhileUnhealthy := func(t *testing.T, w *fixture, s *stage) <-chan string {
		w.setBehavior("shop-00", crashingImage)
		ended := w.start(t, s)
		w.drain("shop-00")
		time.Sleep(check.WatchTimeout * 2) // The last read before the drain has ended.
		return ended
	}
	runWithFixture(t, "a workload becomes healthy unobserved", func(t *testing.T, w *fixture) {
		ended := drainWhileUnhealthy(t, w, deployStage(applyWeb("1")).inPipeline("p:1:1"))
		w.setBehavior("shop-00", "")
		expectText(t, <-ended, "")
		w.expect(t, webKey, "1 1 1", imageField)
	})
	runWithFixture(t, "a workload stays unhealthy", func(t *testing.T, w *fixture) {
		expectText(t, <-drainWhileUnhealthy(t, w, deployStage(applyWeb("1")).inPipeline("p:1:1")), "not healthy after")
		w.expect(t, webKey, "1 - -", imageField)
	})
	runWithSoak(t, "soak", func(t *testing.T, w *fixture) {
		s := deployStage(applyWeb("1")).inPipeline("p:1:1")
		ended := w.start(t, s)
		w.drain("shop-00")
		time.Sleep(drainDuration)
		expectText(t, w.storedSummary(s), `"soak paused: deployment web: the agent is not connected"`)
		w.expect(t, webKey, "1 - -", imageField)
		expectText(t, <-ended, "")
	})
	runWithFixture(t, "verification", func(t *testing.T, w *fixture) {
		job := strings.Replace(verificationJob("smoke", "1"), `"spec":{`, `"spec":{"activeDeadlineSeconds":30,`, 1)
		w.intercept = func(name string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			createsJob := op.GetCreate() != nil && name == "shop-00"
			if createsJob && w.clusters[name].drainedUntil.IsZero() {
				w.drain(name)
			}
			return nil, "", nil
		}
		w.mustRollOut(t, deployStage(applyCommand(job), applyWeb("2")).inPipeline("p:1:1"))
		w.expectJobWrites(t, verifiedWrites)
	})
}

func TestRollout_DoesNotWaitForAnExpectedAgent(t *testing.T) {
	runWithFixture(t, "with skipDisconnected", func(t *testing.T, w *fixture) {
		w.specs[0].SkipDisconnected = true
		w.drain("shop-02")
		w.mustRollOut(t, deployStage(applyWeb("1")).inPipeline("p:1:1"))
		w.expectChanged(t, "shop-00 shop-01")
	})
	runWithFixture(t, "for the CLI", func(t *testing.T, w *fixture) {
		w.drain("shop-02")
		_, problem := w.run(t, applyWeb("1").op(), true)
		expectText(t, problem, "is not connected")
	})
	runWithFixture(t, "after an abort", func(t *testing.T, w *fixture) {
		w.intercept = func(name string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if name == "shop-00" && op.GetApply() != nil {
				w.drain("shop-01")
			}
			return nil, "", nil
		}
		ended := w.start(t, deployStage(applyWeb("1")).inPipeline("p:1:1"))
		time.Sleep(drainDuration / 2)
		_, err := w.groups().Supervisor.Abort(t.Context(), "shops", "", "ada")
		must.NoError(t, err)
		expectText(t, <-ended, "aborted by ada")
		w.expectChanged(t, "shop-00")
	})
}

func TestRead_IsRepeatableForOrcaWhileAMemberIsDisconnected(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		read := func() *linkv1.Outcome {
			ctx := call.WithCaller(t.Context(), call.Caller{Execution: "p:1:1"})
			outcome, err := w.groups().Run(ctx, "shops", inNamespace("-o json get job migrate").op(), call.Options{},
				&strings.Builder{})
			must.NoError(t, err)
			return outcome
		}
		w.drain("shop-02")
		if got := read(); got.GetState() != linkv1.Outcome_STATE_NOT_STARTED || !got.GetLeaving() {
			t.Errorf("during a drain, got %v", got)
		}
		time.Sleep(drainDuration)
		w.setConnected("shop-02", false)
		if got := read(); got.GetState() != linkv1.Outcome_STATE_NOT_STARTED || got.GetLeaving() {
			t.Errorf("with a dead agent, got %v", got)
		}
	})
}

func TestCleanup_DoesNotClaimThatItsStageChangedNothing(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setConnected("shop-02", false)
		problem := w.rollOut(t, newStage("CleanupArtifacts", inNamespace("delete configMap/a-v000 --ignore-not-found")))
		expectText(t, problem, "1 of 3 clusters is disconnected; the deploy succeeded, but no old version was deleted")
	})
}
