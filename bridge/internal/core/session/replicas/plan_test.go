package replicas_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/session/replicas"
	"github.com/fairlead/fairlead/internal/testing/seed"
)

// fleet holds the replicas and the holder of each account.
type fleet map[string]*replicas.Account

func newFleet(accounts int, instances ...string) fleet {
	f := fleet{}
	for i := range accounts {
		name := fmt.Sprintf("account-%03d", i)
		f[name] = &replicas.Account{Name: name, ReplicaInstanceIDs: slices.Clone(instances)}
	}
	return f
}

func (f fleet) list() []replicas.Account {
	var list []replicas.Account // In map order, which must not affect the plan.
	for _, a := range f {
		list = append(list, *a)
	}
	return list
}

func (f fleet) join(instance string) {
	for _, a := range f {
		a.ReplicaInstanceIDs = append(a.ReplicaInstanceIDs, instance)
	}
}

func (f fleet) leave(instance string) {
	for _, a := range f {
		a.ReplicaInstanceIDs = slices.DeleteFunc(a.ReplicaInstanceIDs, func(r string) bool { return r == instance })
	}
}

func alwaysSettled(string) bool { return true }

// apply computes and applies a plan. It fails the test if a move is invalid or the result is not stable.
func (f fleet) apply(t *testing.T, settled func(string) bool) []replicas.Move {
	t.Helper()
	moves := replicas.Plan(f.list(), settled)
	for _, m := range moves {
		a := f[m.Account]
		if !slices.Contains(a.ReplicaInstanceIDs, m.To) || m.To == a.HolderInstanceID || m.From != "" &&
			m.From != a.HolderInstanceID {
			t.Fatalf("%+v of %+v", m, a)
		}
		a.HolderInstanceID = m.To
	}
	if replanned := replicas.Plan(f.list(), settled); len(replanned) > 0 {
		t.Fatalf("%d more moves once all were made: %v", len(replanned), replanned)
	}
	return moves
}

func (f fleet) loads() map[string]int {
	loads := map[string]int{}
	for _, a := range f {
		loads[a.HolderInstanceID]++
	}
	return loads
}

func (f fleet) assertBalanced(t *testing.T, tolerance int, instances ...string) {
	t.Helper()
	loads := f.loads()
	for _, i := range instances {
		if fair := len(f) / len(instances); loads[i] < fair-tolerance || loads[i] > fair+tolerance {
			t.Errorf("loads %v, want %d ± %d at %s", loads, fair, tolerance, i)
		}
	}
}

func TestPlan_BalancesWithMinimalMoves(t *testing.T) {
	f := newFleet(400, "a")
	f.apply(t, alwaysSettled)
	for i, next := range []string{"b", "c", "d"} {
		f.join(next)
		moves := f.apply(t, alwaysSettled)
		if maxMoves := 400/(i+2) + 1; len(moves) > maxMoves {
			t.Errorf("%d moves for %s, want %d at most", len(moves), next, maxMoves)
		}
		for _, m := range moves {
			if m.To != next {
				t.Errorf("%+v: only the one that came is given something", m)
			}
		}
	}
	f.assertBalanced(t, 10, "a", "b", "c", "d")

	f.leave("b")
	orphans := f.loads()["b"]
	moves := f.apply(t, alwaysSettled)
	if len(moves) != orphans {
		t.Errorf("%d moves for %d accounts of the one that left", len(moves), orphans)
	}
	f.assertBalanced(t, 10, "a", "c", "d")
}

// Each bridge computes a new plan while its own and other bridges' moves are still in progress.
func TestPlan_IsStableWhilePartlyApplied(t *testing.T) {
	firstSeed := seed.Get(t)
	for n := range 50 {
		caseSeed := firstSeed + uint64(n)
		random := rand.New(rand.NewPCG(caseSeed, 2))
		f := newFleet(120, "a", "b", "c", "d")
		f.apply(t, alwaysSettled)
		f.leave("b")
		remaining := replicas.Plan(f.list(), alwaysSettled)
		for len(remaining) > 0 {
			done := random.IntN(len(remaining))
			f[remaining[done].Account].HolderInstanceID = remaining[done].To
			remaining = slices.Delete(remaining, done, done+1)
			if replanned := replicas.Plan(f.list(), alwaysSettled); !slices.Equal(replanned, remaining) {
				t.Fatalf("seed %d: with %d moves left the plan is another one", caseSeed, len(remaining))
			}
		}
	}
}

func TestPlan_LimitsMovesDuringRollingUpdate(t *testing.T) {
	f := newFleet(400, "a1", "b1", "c1", "d1")
	f.apply(t, alwaysSettled)
	moved := 0
	for _, r := range []string{"a", "b", "c", "d"} {
		// The new process overlaps with the old one, and is not settled during the overlap.
		f.join(r + "2")
		moved += len(f.apply(t, func(i string) bool { return i != r+"2" }))
		f.leave(r + "1")
		moved += len(f.apply(t, alwaysSettled))
	}
	f.assertBalanced(t, 10, "a2", "b2", "c2", "d2")
	if moved > 500 {
		t.Errorf("%d moves of 400 accounts", moved)
	}
}

func TestPlan_GivesNewProcessOnlyVacantAccounts(t *testing.T) {
	f := newFleet(10, "a")
	f.apply(t, alwaysSettled)
	f.join("new")
	settled := func(i string) bool { return i != "new" }
	if moves := f.apply(t, settled); len(moves) > 0 {
		t.Errorf("moves %v", moves)
	}
	f["account-003"].HolderInstanceID = "gone"
	if moves := f.apply(t, settled); len(moves) != 1 || moves[0].To != "new" || moves[0].From != "" {
		t.Errorf("moves %v", moves)
	}
	f.apply(t, alwaysSettled)
	f.assertBalanced(t, 0, "a", "new")
}

func TestPlan_ToleratesSmallImbalance(t *testing.T) {
	for _, c := range []struct{ one, other, moves int }{
		{1, 0, 0}, {2, 0, 1}, {2, 1, 0}, {6, 4, 1}, {100, 99, 0}, {102, 98, 0}, {104, 100, 0}, {104, 96, 4},
		{100, 0, 50},
	} {
		f := newFleet(c.one+c.other, "a", "b")
		i := 0
		for _, a := range f {
			a.HolderInstanceID = "a"
			if i >= c.one {
				a.HolderInstanceID = "b"
			}
			i++
		}
		if moves := f.apply(t, alwaysSettled); len(moves) != c.moves {
			t.Errorf("%d and %d: %d moves, want %d", c.one, c.other, len(moves), c.moves)
		}
	}
}

func TestPlan_BalancesOverlappingGroupsAndSkipsUnservedAccounts(t *testing.T) {
	f := newFleet(30, "a", "b")
	for i := range 30 {
		name := fmt.Sprintf("other-%03d", i)
		f[name] = &replicas.Account{Name: name, ReplicaInstanceIDs: []string{"b", "c"}}
	}
	f["alone"] = &replicas.Account{Name: "alone", HolderInstanceID: "gone"}
	f.apply(t, alwaysSettled)
	if f["alone"].HolderInstanceID != "gone" {
		t.Error("an account without replicas moved")
	}
	delete(f, "alone")
	f.assertBalanced(t, 1, "a", "b", "c")
}

func TestPlan_KeepsInvariantsUnderRandomChurn(t *testing.T) {
	firstSeed := seed.Get(t)
	for n := range 300 {
		caseSeed := firstSeed + uint64(n)
		random := rand.New(rand.NewPCG(caseSeed, 1))
		f := newFleet(1+random.IntN(60), "i0")
		f.apply(t, alwaysSettled)
		connected := []string{"i0"}
		for step := range 20 {
			if len(connected) > 1 && random.IntN(2) == 0 {
				leaving := random.IntN(len(connected))
				f.leave(connected[leaving])
				connected = slices.Delete(connected, leaving, leaving+1)
			} else {
				next := fmt.Sprintf("i%d", step+1)
				f.join(next)
				connected = append(connected, next)
			}
			unsettled := connected[random.IntN(len(connected))]
			f.apply(t, func(i string) bool { return i != unsettled })
			for name, a := range f {
				if !slices.Contains(a.ReplicaInstanceIDs, a.HolderInstanceID) {
					t.Fatalf("seed %d: %s is held by %s, which does not serve it", caseSeed, name, a.HolderInstanceID)
				}
			}
		}
		f.apply(t, alwaysSettled)
		f.assertBalanced(t, max(1, len(f)/len(connected)/10+1), connected...)
		one, other := replicas.Plan(newFleet(50, connected...).list(), alwaysSettled),
			replicas.Plan(newFleet(50, connected...).list(), alwaysSettled)
		if !slices.Equal(one, other) {
			t.Fatalf("seed %d: two bridges make different plans of one view", caseSeed)
		}
	}
}

func BenchmarkTenThousandAccountsOnEightReplicas(b *testing.B) {
	f := newFleet(10_000, "a", "b", "c", "d", "e", "f", "g", "h")
	for _, a := range f {
		a.HolderInstanceID = "a"
	}
	list := f.list()
	for b.Loop() {
		if moves := replicas.Plan(list, alwaysSettled); len(moves) != 8_750 {
			b.Fatal(len(moves))
		}
	}
}

// One bridge may have assigned its part of a failed replica's accounts while another bridge still waits for that
// replica. The load is then uneven only because of the accounts that are about to be assigned.
func TestPlan_DoesNotRebalanceWhileAccountsAreReserved(t *testing.T) {
	f := newFleet(120, "a", "c", "d")
	for i, a := range slices.Sorted(maps.Keys(f)) {
		f[a].HolderInstanceID = []string{"a", "a", "a", "a", "c", "c", "c", "d", "d", "d", "b", "b"}[i/10]
		f[a].ReservedForHolder = f[a].HolderInstanceID == "b"
	}
	if moves := replicas.Plan(f.list(), alwaysSettled); len(moves) > 0 {
		t.Fatalf("got %d moves while 20 accounts are reserved, want none", len(moves))
	}
	for _, a := range f {
		a.ReservedForHolder = false
	}
	if moves := f.apply(t, alwaysSettled); len(moves) != 20 {
		t.Errorf("got %d moves, want only the 20 accounts of the failed replica", len(moves))
	}
}
