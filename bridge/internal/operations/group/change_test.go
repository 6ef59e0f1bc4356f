package group

import (
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestAChangeReachesAllMembersOnceAndInWaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		invariant.AtMostOnce(t)
		w := newWorld(30)
		if _, problem := w.run(t, apply, true); problem != "" {
			t.Fatal(problem)
		}
		all := slices.Sorted(slices.Values(w.changed))
		if len(all) != 30 || len(slices.Compact(all)) != 30 || len(w.rehearsed) != 30 {
			t.Errorf("changed %v, dry runs on %v", w.changed, w.rehearsed)
		}
		if w.changed[0] != "shop-00" || slices.Max(w.changed[1:3]) != "shop-02" {
			t.Errorf("the waves were %v", w.changed)
		}
	})
}

func TestOneMemberThatRefusesKeepsTheChangeFromAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(5)
		w.answers = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-03" && op.GetRehearsal() != nil {
				return refuses("Forbidden", "exceeded quota"), "", nil
			}
			return nil, "", nil
		}
		_, problem := w.run(t, apply, true)
		if len(w.changed) != 0 || !strings.Contains(problem, "group shops: 1 of 5 clusters rejected the change; "+
			"nothing was changed:\n  shop-03: Error from server (Forbidden): exceeded quota") {
			t.Errorf("changed %v\n%s", w.changed, problem)
		}
	})
}

func TestFailuresInAWaveStopTheNextOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failing := func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetApply() != nil && (member == "shop-01" || member == "shop-02") {
				time.Sleep(time.Millisecond) // Both members start before either failure stops the wave.
				return refuses("InternalError", "no leader"), "", nil
			}
			return nil, "", nil
		}
		w := newWorld(30)
		w.answers = failing
		_, problem := w.run(t, apply, true)
		if len(w.changed) != 3 || !strings.Contains(problem,
			"stopped in wave 2 of 3 (3 of 30 clusters changed, 27 not started):\n  shop-01: ") {
			t.Errorf("changed %v\n%s", w.changed, problem)
		}
		w = newWorld(30)
		w.answers, w.rules[0].MaximumFailures = failing, 2
		if _, problem := w.run(t, apply, true); problem != "" || len(w.changed) != 30 {
			t.Errorf("with two failures allowed %d were changed: %s", len(w.changed), problem)
		}
	})
}

func TestMembersWithoutAnAgentAreLeftOutIfTheGroupSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(3)
		w.answers = func(member string, _ *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-01" {
				return nil, "", absentError{}
			}
			return nil, "", nil
		}
		if _, problem := w.run(t, apply, true); len(w.changed) != 0 || !strings.Contains(problem, "not connected") {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
		w.rules[0].SkipAbsent = true
		if _, problem := w.run(t, apply, true); len(w.changed) != 2 || problem != "" {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
	})
}

func TestMembersCreateWhatTheyLackAndWereToReplace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(2)
		w.kubectl("shop-00", applyOf(string(apply.GetApply().GetManifests())))
		var created atomic.Bool
		w.answers = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetCreate() != nil && member == "shop-01" {
				created.Store(true)
			}
			asked := op.GetReplace() != nil || op.GetRehearsal().GetOperation().GetReplace() != nil
			if member == "shop-01" && asked {
				return refuses("NotFound", "there is none"), "", nil
			}
			return nil, "", nil
		}
		replace := &linkv1.Operation{Operation: &linkv1.Operation_Replace{Replace: &linkv1.Replace{
			Manifests: apply.GetApply().GetManifests()}}}
		if _, problem := w.run(t, replace, true); problem != "" || !created.Load() {
			t.Errorf("created: %t, %s", created.Load(), problem)
		}
	})
}

const deployment = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","namespace":"n","generation":2},
"spec":{"replicas":2},"status":{"observedGeneration":2,"replicas":2,"updatedReplicas":2,
"readyReplicas":READY,"availableReplicas":READY}}`

func deployed(ready string) string { return strings.ReplaceAll(deployment, "READY", ready) }

func TestTheNextWaveWaitsUntilTheLastOneIsReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(3)
		w.rules[0].Waves, w.rules[0].Settle = []groupspec.Wave{{Accounts: 1}}, time.Minute
		ready, op := "1", web("1").op()
		w.answers = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			switch {
			case op.GetApply() != nil:
				return done(), deployed("0"), nil
			case op.GetGet() != nil:
				return done(), deployed(ready), nil
			}
			return nil, "", nil
		}
		if _, problem := w.run(t, op, true); len(w.changed) != 1 || !strings.Contains(problem,
			"shop-00: not healthy after 1m0s: deployment web: 1 of 2 pods are ready") {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
		ready, w.changed = "2", nil
		if output, problem := w.run(t, op, true); len(w.changed) != 3 || problem != "" ||
			output != deployed("0") {
			t.Errorf("changed %v: %s%s", w.changed, problem, output)
		}
	})
}

func TestAPartOfTheAccountsIsNeverTakenForTheGroup(t *testing.T) {
	w := newWorld(3)
	w.starting = true
	if _, problem := w.run(t, apply, true); len(w.rehearsed)+len(w.changed) != 0 ||
		!strings.Contains(problem, "has not loaded all accounts yet") {
		t.Errorf("changed %v: %s", w.changed, problem)
	}
}

func TestWhatMembersAnswerIsBoundedAndGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(3)
		long := strings.Repeat("x", limits.GroupOutputBytes/2)
		w.answers = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetGet() != nil {
				return nil, "", nil
			}
			return done(), long, nil
		}
		g := w.groups()
		logs := &linkv1.Operation{Operation: &linkv1.Operation_Logs{Logs: &linkv1.Logs{}}}
		outcome, err := g.Run(t.Context(), "shops", logs, false, io.Discard)
		problem := (&answer{outcome: outcome, err: err}).message(nil)
		if !strings.Contains(problem, "too large to merge") {
			t.Errorf("%.200s", problem)
		}
		if _, err := g.Run(t.Context(), "shops", apply, true, io.Discard); err != nil || len(w.changed) != 3 {
			t.Errorf("a change whose output is long reached %v: %v", w.changed, err)
		}
		if held := g.buffered.Load(); held != 0 {
			t.Errorf("%d buffered bytes were never released", held)
		}
	})
}

func TestAMemberWithoutAnAgentIsWaitedForIfTheGroupSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(3)
		var asked atomic.Int32
		w.answers = func(member string, _ *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-01" && asked.Add(1) == 1 {
				return nil, "", absentError{}
			}
			return nil, "", nil
		}
		w.rules[0].AwaitAbsent = time.Minute
		if _, problem := w.run(t, apply, true); len(w.changed) != 3 || problem != "" {
			t.Errorf("changed %v: %s", w.changed, problem)
		}
	})
}
