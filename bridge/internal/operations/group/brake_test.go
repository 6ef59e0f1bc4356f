package group

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestGroupsStopWhileChangesFailInTooManyAccounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(30)
		w.fleet, w.failing = 100, 21
		const why = "the circuit breaker for groups is open because the latest change failed in " +
			"21 of the 100 accounts changed within 10m0s"
		if _, problem := w.run(t, apply, true); len(w.rehearsed)+len(w.changed) > 0 || !strings.Contains(problem, why) {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
		for _, few := range [][2]int{{4, 4}, {100, 20}} {
			w.fleet, w.failing, w.changed = few[0], few[1], nil
			if _, problem := w.run(t, apply, true); len(w.changed) != 30 || problem != "" {
				t.Errorf("with %d of %d: changed %v: %s", few[1], few[0], w.changed, problem)
			}
		}
	})
}

func TestARolloutStopsWhenTheFleetBeginsToFailAndGoesOnAfterARelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(30)
		g := w.groups()
		w.answers = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetApply() != nil { // the first wave
				w.mu.Lock()
				w.fleet, w.failing = 10, 9
				w.mu.Unlock()
				time.Sleep(brakeFresh) // The cached counts expire during the wave.
			}
			return nil, "", nil
		}
		outcome, err := g.Run(t.Context(), "shops", apply, true, io.Discard)
		problem := (&answer{outcome: outcome, err: err}).message(apply)
		if len(w.changed) != 1 || !strings.Contains(problem, "stopped in wave 1 of 3") ||
			!strings.Contains(problem, "failed in 9 of the 10") {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
		w.answers = nil
		if err := g.Brake.Release(t.Context(), "ada"); err != nil || g.Brake.Problem() != "" || w.released != 1 {
			t.Errorf("%v: %s", err, g.Brake.Problem())
		}
		if outcome, err := g.Run(t.Context(), "shops", apply, true, io.Discard); err != nil ||
			len(outcome.GetFailures()) > 0 || len(w.changed) != 31 {
			t.Errorf("changed %v: %v %v", w.changed, outcome, err)
		}
		for _, c := range []struct {
			end  rollout.Outcome
			want float64
		}{{rollout.Complete, 1}, {rollout.Stopped, 1}, {rollout.Refused, 0}, {rollout.Partial, 0}} {
			var counted dto.Metric
			if err := g.metrics.changes.WithLabelValues(string(c.end)).Write(&counted); err != nil ||
				counted.GetCounter().GetValue() != c.want {
				t.Errorf("%s: %v %v, want %v", c.end, &counted, err, c.want)
			}
		}
	})
}

func TestTheBrakeFollowsTheFleet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(1)
		w.fleet, w.failing = 10, 10
		brake := w.groups().Brake
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- brake.Run(ctx) }()
		synctest.Wait()
		if brake.Problem() == "" {
			t.Error("the breaker is not open after the first check")
		}
		w.mu.Lock()
		w.failing = 0
		w.mu.Unlock()
		time.Sleep(brakeInterval)
		synctest.Wait()
		if problem := brake.Problem(); problem != "" {
			t.Errorf("the breaker is still open after the accounts recovered: %s", problem)
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
