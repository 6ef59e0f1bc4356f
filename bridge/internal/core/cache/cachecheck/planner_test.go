package cachecheck

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
)

var (
	defaultIntervals = Intervals{Tick: 10 * time.Second, Check: 5 * time.Minute}
	pods             = cats.Group{Type: "pod"}
	jobs             = cats.Group{Type: "job"}
)

func accountNames(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("cluster-%04d", i))
	}
	return names
}

// plannedFleet runs a planner with a manual clock.
type plannedFleet struct {
	*planner
	now      time.Time
	accounts []string
}

func newPlannedFleet(intervals Intervals, size int) *plannedFleet {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	return &plannedFleet{planner: newPlanner(intervals, "bridge", now), now: now, accounts: accountNames(size)}
}

func (f *plannedFleet) nextTick() {
	f.now = f.now.Add(f.intervals.Tick)
	f.tick(f.now, f.accounts, f.budgetAt(f.now, len(f.accounts)))
}

// countSuspects runs a tick, and returns the number of accounts that it reads because of evidence.
func (f *plannedFleet) countSuspects() int {
	f.nextTick()
	return len(slices.DeleteFunc(f.takeDigests(f.now, f.accounts), func(e entry) bool { return !e.hasEvidence }))
}

func TestPlanner_SpreadsAccountsOverOnePeriodDespiteRestarts(t *testing.T) {
	const ticks = 360
	f := newPlannedFleet(defaultIntervals, 1000)
	checks := map[string]int{}
	for tick := range ticks {
		f.planner = newPlanner(defaultIntervals, fmt.Sprint("bridge-", tick), f.now)
		f.nextTick()
		due := f.takeDigests(f.now, f.accounts)
		if len(due) > 5*len(f.accounts)/ticks {
			t.Errorf("tick %d checks %d accounts", tick, len(due))
		}
		for _, e := range due {
			checks[e.account]++
		}
	}

	for _, account := range f.accounts {
		if checks[account] != 1 {
			t.Errorf("%s was checked %d times", account, checks[account])
		}
	}
}

func TestPlanner_AppliesFixedIntervalAtAnySize(t *testing.T) {
	for _, size := range []int{1, 51, 2000} {
		f := newPlannedFleet(Intervals{Tick: 10 * time.Second, Check: time.Minute, IsCheckFixed: true}, size)
		for range 6 {
			f.nextTick()
		}
		for _, d := range []depth{depthDigests, depthPolledRows, depthBodies} {
			if got := len(f.queues[d]); got != size {
				t.Errorf("%d of %d accounts are due at depth %d after one interval", got, size, d)
			}
		}
	}
}

func TestPlanner_KeepsAccountsBeyondBudgetForNextTick(t *testing.T) {
	const perTick = maxDueGroups / assumedGroupCount
	f := newPlannedFleet(defaultIntervals, perTick+1)
	f.tick(f.now.Add(time.Hour), f.accounts, defaultIntervals.budgetFor(len(f.accounts)))
	for _, want := range []int{perTick, 1, 0} {
		if got := len(f.takeDigests(f.now, f.accounts)); got != want {
			t.Errorf("took %d accounts, want %d", got, want)
		}
	}
}

func TestPlanner_SpreadsDifferenceAtBoundedCost(t *testing.T) {
	const all = 1000
	f := newPlannedFleet(defaultIntervals, all)
	f.observeDifference(f.now, f.accounts[0], pods, false)
	for tick, want := range []int{1, all, 0} {
		if got := f.countSuspects(); got != want {
			t.Errorf("tick %d after one difference checks %d accounts, want %d", tick, got, want)
		}
	}

	ticksByCount := map[int]int{}
	for range 30 {
		for _, account := range f.accounts {
			f.observeDifference(f.now, account, pods, false)
		}
		ticksByCount[f.countSuspects()]++
	}
	if want := map[int]int{maxSuspects: 29, all: 1}; !maps.Equal(ticksByCount, want) {
		t.Errorf("under constant damage, the ticks by number of accounts are %v, want %v", ticksByCount, want)
	}
}

func TestPlanner_UsesAllTurnsAfterLossButNotAfterEviction(t *testing.T) {
	f := newPlannedFleet(defaultIntervals, 1000)
	expectTurns := func(when string, at time.Time, want int) {
		t.Helper()
		if got := f.budgetAt(at, len(f.accounts)).accountsPerTick; got != want {
			t.Errorf("%s: %d accounts in each tick, want %d", when, got, want)
		}
	}

	f.observeDifference(f.now, f.accounts[0], cats.Group{Type: cats.Applications}, true)
	expectTurns("after an eviction", f.now, 1)
	f.observeDifference(f.now, f.accounts[0], pods, true)
	expectTurns("after a loss", f.now, maxTurns)
	expectTurns("a minute later", f.now.Add(lossAlertPeriod), 1)
}

// On PostgreSQL, a scan for polled rows reads the row groups of the whole fleet.
func TestPlanner_ScansOftenOnlyUntilLastPollHasEnded(t *testing.T) {
	f := newPlannedFleet(defaultIntervals, 0)
	f.observePolledRows(f.now, "adopted", f.now.Add(2*time.Minute))
	f.observePolledRows(f.now, "adopted-long-ago", time.Time{})

	scans := map[string]int{}
	for range 60 {
		f.nextTick()
		for _, account := range f.queues[depthPolledRows].takeAll() {
			scans[account]++
		}
	}
	if want := map[string]int{"adopted": 4}; !maps.Equal(scans, want) {
		t.Errorf("got the scans %v, want %v", scans, want)
	}
}

func TestQueue_MergesEntriesOfOneAccount(t *testing.T) {
	early := time.Unix(1, 0)
	shared := groupSet{pods: true}
	q := queue{}
	q.push(entry{account: "partial", onlyGroups: shared, dueAt: early, hasEvidence: true})
	q.push(entry{account: "partial", onlyGroups: groupSet{jobs: true}, dueAt: early.Add(time.Hour)})
	q.push(entry{account: "whole"})
	q.push(entry{account: "whole", onlyGroups: shared})

	if e := q["partial"]; len(e.onlyGroups) != 2 || !e.dueAt.Equal(early) || !e.hasEvidence {
		t.Errorf("got %+v, want both row groups, the earlier time and the evidence", e)
	}
	if q["whole"].onlyGroups != nil || len(shared) != 1 {
		t.Errorf("got %v for a whole account, and the shared set is %v", q["whole"].onlyGroups, shared)
	}
}
