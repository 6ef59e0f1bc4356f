package group

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestCircuitBreaker_BlocksChangesAboveThreshold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(30)
		w.changedAccounts, w.failingAccounts = 100, 21
		const wantReason = "the circuit breaker for groups is open because the latest change failed in " +
			"21 of the 100 accounts changed within 10m0s"
		if _, problem := w.run(t, applyOp, true); len(w.dryRuns)+len(w.changed) > 0 ||
			!strings.Contains(problem, wantReason) {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
		for _, counts := range [][2]int{{4, 4}, {100, 20}} {
			w.changedAccounts, w.failingAccounts, w.changed = counts[0], counts[1], nil
			if _, problem := w.run(t, applyOp, true); len(w.changed) != 30 || problem != "" {
				t.Errorf("with %d of %d: changed %v: %s", counts[1], counts[0], w.changed, problem)
			}
		}
	})
}

func TestCircuitBreaker_StopsRolloutUntilReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(30)
		g := w.groups()
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetApply() != nil { // This is the first wave.
				w.mu.Lock()
				w.changedAccounts, w.failingAccounts = 10, 9
				w.mu.Unlock()
				time.Sleep(registry.FailureCountTTL) // The cached counts expire during the wave.
			}
			return nil, "", nil
		}
		outcome, err := g.Run(t.Context(), "shops", applyOp, call.Options{IsMutation: true}, io.Discard)
		problem := (&member.Result{Outcome: outcome, Err: err}).ErrorMessage(applyOp)
		if len(w.changed) != 1 || !strings.Contains(problem, "stopped in wave 1 of 3") ||
			!strings.Contains(problem, "failed in 9 of the 10") {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
		w.intercept = nil
		if err := g.Guard.Breaker.Reset(t.Context(), "ada"); err != nil || g.Guard.Breaker.OpenReason() != "" || w.breakerResets != 1 {
			t.Errorf("%v: %s", err, g.Guard.Breaker.OpenReason())
		}
		if outcome, err := g.Run(t.Context(), "shops", applyOp, call.Options{IsMutation: true},
			io.Discard); err != nil ||
			len(outcome.GetFailures()) > 0 || len(w.changed) != 31 {
			t.Errorf("changed %v: %v %v", w.changed, outcome, err)
		}
		for _, c := range []struct {
			end  rollout.Outcome
			want float64
		}{{rollout.Complete, 1}, {rollout.Stopped, 1}, {rollout.Rejected, 0}, {rollout.Partial, 0}} {
			var metric dto.Metric
			if err := g.Supervisor.Outcomes.WithLabelValues(string(c.end)).Write(&metric); err != nil ||
				metric.GetCounter().GetValue() != c.want {
				t.Errorf("%s: %v %v, want %v", c.end, &metric, err, c.want)
			}
		}
	})
}

func TestCircuitBreaker_PollsFailureCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(1)
		w.changedAccounts, w.failingAccounts = 10, 10
		breaker := w.groups().Guard.Breaker
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- breaker.Run(ctx) }()
		synctest.Wait()
		if breaker.OpenReason() == "" {
			t.Error("the breaker is not open after the first check")
		}
		w.mu.Lock()
		w.failingAccounts = 0
		w.mu.Unlock()
		time.Sleep(registry.BreakerPollInterval)
		synctest.Wait()
		if problem := breaker.OpenReason(); problem != "" {
			t.Errorf("the breaker is still open after the accounts recovered: %s", problem)
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

func TestCircuitBreaker_AllowsRollback(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.mustRollOut(t, deployStage(applyWeb("2")))
		w.withLock(func() { w.changedAccounts, w.failingAccounts = 100, 21 })
		time.Sleep(registry.BreakerPollInterval)
		expectText(t, w.rollOut(t, deployStage(applyWeb("3"))), "the circuit breaker for groups is open")
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
		w.expect(t, webKey, "1 1 1", imageField)
	})
}
