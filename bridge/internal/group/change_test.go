package group

import (
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestChange_ReachesAllMembersOnceInWaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		invariant.AtMostOnce(t)
		w := newFixture(30)
		if _, problem := w.run(t, applyOp, true); problem != "" {
			t.Fatal(problem)
		}
		all := slices.Sorted(slices.Values(w.changed))
		if len(all) != 30 || len(slices.Compact(all)) != 30 || len(w.dryRuns) != 30 {
			t.Errorf("changed %v, dry runs on %v", w.changed, w.dryRuns)
		}
		if w.changed[0] != "shop-00" || slices.Max(w.changed[1:3]) != "shop-02" {
			t.Errorf("the waves were %v", w.changed)
		}
	})
}

func TestChange_FailedDryRunBlocksAllMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(5)
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-03" && op.GetRehearsal() != nil {
				return serverError("Forbidden", "exceeded quota"), "", nil
			}
			return nil, "", nil
		}
		_, problem := w.run(t, applyOp, true)
		if len(w.changed) != 0 || !strings.Contains(problem, "group shops: 1 of 5 clusters rejected the change; "+
			"nothing was changed:\n  shop-03: Error from server (Forbidden): exceeded quota") {
			t.Errorf("changed %v\n%s", w.changed, problem)
		}
	})
}

func TestChange_FailuresStopNextWave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failing := func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetApply() != nil && (member == "shop-01" || member == "shop-02") {
				time.Sleep(time.Millisecond) // Both members start before either failure stops the wave.
				return serverError("InternalError", "no leader"), "", nil
			}
			return nil, "", nil
		}
		w := newFixture(30)
		w.intercept = failing
		_, problem := w.run(t, applyOp, true)
		if len(w.changed) != 3 || !strings.Contains(problem,
			"stopped in wave 2 of 3 (3 of 30 clusters changed, 27 not started):\n"+
				"  Error from server (InternalError): no leader in shop-01 and shop-02") {
			t.Errorf("changed %v\n%s", w.changed, problem)
		}
		w = newFixture(30)
		w.intercept, w.specs[0].MaxFailures = failing, 2
		if _, problem := w.run(t, applyOp, true); problem != "" || len(w.changed) != 30 {
			t.Errorf("with two failures allowed %d were changed: %s", len(w.changed), problem)
		}
	})
}

func TestChange_SkipsDisconnectedMembersIfConfigured(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(3)
		w.intercept = func(member string, _ *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-01" {
				return nil, "", disconnectedError{}
			}
			return nil, "", nil
		}
		if _, problem := w.run(t, applyOp, true); len(w.changed) != 0 || !strings.Contains(problem, "not connected") {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
		w.specs[0].SkipDisconnected = true
		if _, problem := w.run(t, applyOp, true); len(w.changed) != 2 || problem != "" {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
	})
}

func TestChange_ReplaceCreatesMissingObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(2)
		w.kubectl("shop-00", applyCommand(string(applyOp.GetApply().GetManifests())))
		var created atomic.Bool
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetCreate() != nil && member == "shop-01" {
				created.Store(true)
			}
			isReplace := op.GetReplace() != nil || op.GetRehearsal().GetOperation().GetReplace() != nil
			if member == "shop-01" && isReplace {
				return serverError("NotFound", "there is none"), "", nil
			}
			return nil, "", nil
		}
		replace := &linkv1.Operation{Operation: &linkv1.Operation_Replace{Replace: &linkv1.Replace{
			Manifests: applyOp.GetApply().GetManifests()}}}
		if _, problem := w.run(t, replace, true); problem != "" || !created.Load() {
			t.Errorf("created: %t, %s", created.Load(), problem)
		}
	})
}

const deploymentTemplate = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","namespace":"n","generation":2},
"spec":{"replicas":2},"status":{"observedGeneration":2,"replicas":2,"updatedReplicas":2,
"readyReplicas":READY,"availableReplicas":READY}}`

func deploymentWithReady(ready string) string {
	return strings.ReplaceAll(deploymentTemplate, "READY", ready)
}

func TestChange_WaitsForPreviousWaveToBeReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(3)
		w.specs[0].Waves, w.specs[0].ReadinessTimeout = []groupspec.Wave{{Accounts: 1}}, time.Minute
		ready, op := "1", applyWeb("1").op()
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			switch {
			case op.GetApply() != nil:
				return doneOutcome(), deploymentWithReady("0"), nil
			case op.GetGet() != nil:
				return doneOutcome(), deploymentWithReady(ready), nil
			}
			return nil, "", nil
		}
		if _, problem := w.run(t, op, true); len(w.changed) != 1 || !strings.Contains(problem,
			"shop-00: not healthy after 1m0s (readinessTimeout): deployment web: 1 of 2 pods are ready") {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
		ready, w.changed = "2", nil
		if output, problem := w.run(t, op, true); len(w.changed) != 3 || problem != "" ||
			output != deploymentWithReady("0") {
			t.Errorf("changed %v: %s%s", w.changed, problem, output)
		}
	})
}

func TestChange_RejectedUntilAccountsAreLoaded(t *testing.T) {
	w := newFixture(3)
	w.loading = true
	if _, problem := w.run(t, applyOp, true); len(w.dryRuns)+len(w.changed) != 0 ||
		!strings.Contains(problem, "has not loaded all accounts yet") {
		t.Errorf("changed %v: %s", w.changed, problem)
	}
}

func TestGroups_LimitAndReleaseBufferedOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(3)
		long := strings.Repeat("x", limits.GroupOutputBytes/2)
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetGet() != nil {
				return nil, "", nil
			}
			return doneOutcome(), long, nil
		}
		g := w.groups()
		logs := &linkv1.Operation{Operation: &linkv1.Operation_Logs{Logs: &linkv1.Logs{}}}
		outcome, err := g.Run(t.Context(), "shops", logs, call.Options{}, io.Discard)
		problem := (&member.Result{Outcome: outcome, Err: err}).ErrorMessage(nil)
		if !strings.Contains(problem, "too large to merge") {
			t.Errorf("%.200s", problem)
		}
		if _, err := g.Run(t.Context(), "shops", applyOp, call.Options{IsMutation: true}, io.Discard); err != nil ||
			len(w.changed) != 3 {
			t.Errorf("a change whose output is long reached %v: %v", w.changed, err)
		}
		if held := g.Reader.BufferedBytes.Load(); held != 0 {
			t.Errorf("%d buffered bytes were never released", held)
		}
	})
}

func TestChange_WaitsForDisconnectedMemberIfConfigured(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(3)
		var attempts atomic.Int32
		w.intercept = func(member string, _ *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-01" && attempts.Add(1) == 1 {
				return nil, "", disconnectedError{}
			}
			return nil, "", nil
		}
		w.specs[0].WaitForDisconnected = time.Minute
		if _, problem := w.run(t, applyOp, true); len(w.changed) != 3 || problem != "" {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
	})
}
