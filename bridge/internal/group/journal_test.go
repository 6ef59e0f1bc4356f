package group

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/supervise"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// crashDuring runs a change whose bridge crashes right after crashMember has applied it. It returns the ID with which
// the change can be resumed.
func (w *fixture) crashDuring(t *testing.T, op *linkv1.Operation, crashMember string) (resume string) {
	t.Helper()
	b, ctx := w.newCrashableBridge(t)
	w.intercept = func(member string, o *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if member == crashMember && o.GetRehearsal() == nil && o.GetGet() == nil {
			time.Sleep(2 * time.Second) // The rest of the wave finishes and is recorded.
			w.withLock(b.crash)
		}
		return nil, "", nil
	}
	runWithOptions(ctx, b.groups(), op, resumable(call.Resumption{SendToken: func(id string) { resume = id }}))
	w.intercept = nil
	if resume == "" || w.journal[resume].State != "running" {
		t.Fatalf("the journal has %+v", w.journal)
	}
	return resume
}

// resumeCommand resumes an interrupted change on a new bridge.
func (w *fixture) resumeCommand(t *testing.T, op *linkv1.Operation, resume string) (output, problem string) {
	t.Helper()
	return runWithOptions(t.Context(), w.groups(), op, resumable(call.Resumption{Token: resume}))
}

func TestResume_ChangesEachMemberOnce(t *testing.T) {
	invariant.AtMostOnce(t)
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(30)
		w.clusters["shop-00"].version = 1000           // Only its response has this UID.
		resume := w.crashDuring(t, applyOp, "shop-02") // It is in the second of three waves.
		dryRuns := len(w.dryRuns)
		output, problem := w.resumeCommand(t, applyOp, resume)
		slices.Sort(w.changed)
		if problem != "" || !strings.Contains(output, "uid-1001") || len(w.changed) != 30 ||
			len(slices.Compact(w.changed)) != 30 || len(w.dryRuns) != dryRuns ||
			w.journal[resume].State != "complete" {
			t.Errorf("%q %s: changed %v, journal %+v", output, problem, w.changed, w.journal[resume])
		}
		// Resume again, as if that response had been lost too.
		if output, problem := w.resumeCommand(t, applyOp, resume); problem != "" ||
			!strings.Contains(output, "uid-1001") || len(w.changed) != 30 {
			t.Errorf("%q %s: changed %v", output, problem, w.changed)
		}
		other := &linkv1.Operation{Operation: &linkv1.Operation_Scale{Scale: &linkv1.Scale{Name: "web"}}}
		for _, lost := range []struct {
			op     *linkv1.Operation
			resume string
		}{{other, resume}, {applyOp, "unknown"}} {
			if _, problem := w.resumeCommand(t, lost.op, lost.resume); len(w.changed) != 30 ||
				!strings.Contains(problem, "the rollout is not in the journal") {
				t.Errorf("%s: changed %v", problem, w.changed)
			}
		}
	})
}

func TestResume_RepeatsOnlyIdempotentStepsAfterAgentRestart(t *testing.T) {
	invariant.AtMostOnce(t)
	synctest.Test(t, func(t *testing.T) {
		restart := inNamespace("rollout restart deployment/web").op()
		for _, c := range []struct {
			op      *linkv1.Operation
			problem string
			times   int
		}{{applyOp, "", 2}, {restart, "outcome unknown", 1}} {
			w := newFixture(3)
			w.kubectl("*", applyWeb("1"))
			resume := w.crashDuring(t, c.op, "shop-01")
			w.edit("shop-01", (*fakeCluster).restartAgent)
			_, problem := w.resumeCommand(t, c.op, resume)
			times := 0
			for _, member := range w.changed {
				if member == "shop-01" {
					times++
				}
			}
			if times != c.times || (c.problem == "") != (problem == "") || !strings.Contains(problem, c.problem) {
				t.Errorf("%d times: %s", times, problem)
			}
		}
	})
}

func TestRetry_ContinuesInterruptedRestart(t *testing.T) {
	invariant.AtMostOnce(t)
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(30)
		restart := inNamespace("rollout restart deployment/web").op()
		w.kubectl("*", applyWeb("1"))
		w.crashDuring(t, restart, "shop-01")
		time.Sleep(supervise.AbandonedRolloutTimeout + time.Second)
		if err := w.groups().Supervisor.CleanUpJournal(t.Context()); err != nil {
			t.Fatal(err)
		}
		for id, c := range w.journal {
			if c.State != journal.StateInterrupted {
				t.Errorf("%s is %s", id, c.State)
			}
		}
		_, problem := w.run(t, restart, true)
		slices.Sort(w.changed)
		if problem != "" || len(w.changed) != 30 || len(slices.Compact(w.changed)) != 30 {
			t.Errorf("%s: changed %v", problem, w.changed)
		}
	})
}

func TestChange_PreviousOwnerStartsNoFurtherWave(t *testing.T) {
	invariant.Fencing(t)
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(30)
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-00" && op.GetApply() != nil { // Another bridge takes over during the first wave.
				w.mu.Lock()
				defer w.mu.Unlock()
				for _, c := range w.journal {
					c.Owner = "other"
				}
			}
			return nil, "", nil
		}
		if _, problem := w.run(t, applyOp, true); problem == "" || !slices.Equal(w.changed, []string{"shop-00"}) {
			t.Errorf("changed %v with error %q, want only the first wave and an error", w.changed, problem)
		}
		for _, c := range w.journal {
			if c.Owner != "other" || c.State != "running" || c.StartedWaveCount != 1 {
				t.Errorf("the previous owner modified the journal: %+v", c)
			}
		}
	})
}
