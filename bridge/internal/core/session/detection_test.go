//go:build !race

package session

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
)

// These tests pin the figures in docs/reference/caching.md. Run them with -v to print the measured values.
// They simulate days of a large fleet, which would take minutes with the race detector.

const defaultTickInterval = 10 * time.Second

// limitBySize holds a limit for each size of the fleet.
type limitBySize map[int]time.Duration

// forEachSize runs test in a bubble for each size.
func forEachSize[Limit any](t *testing.T, limits map[int]Limit, test func(t *testing.T, size int, limit Limit)) {
	for size, limit := range limits {
		t.Run(fmt.Sprint(size, " accounts"), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, size, limit) })
		})
	}
}

// expectRepair damages the cache just after a check, and requires comparisons of all damaged row groups within limit.
func (f *fakeFleet) expectRepair(limit time.Duration, damaged map[accountGroup]damage) {
	f.t.Helper()
	d := f.database
	f.wait(time.Millisecond)
	damagedAt := time.Now()
	d.mu.Lock()
	maps.Copy(d.damaged, damaged)
	d.mu.Unlock()

	for time.Since(damagedAt) < limit && d.isDamaged() {
		f.wait(min(time.Minute, limit-time.Since(damagedAt)))
	}
	defer d.lock()()
	if len(d.damaged) > 0 {
		f.t.Fatalf("%d of %d row groups are still damaged after %s", len(d.damaged), len(damaged), limit)
	}
	f.t.Logf("repaired after %s", d.repairedAt.Sub(damagedAt).Round(time.Second))
}

// loseRows returns the loss of all rows that the accounts have in the row groups.
func loseRows(accounts []string, groups ...cats.Group) map[accountGroup]damage {
	damaged := map[accountGroup]damage{}
	for _, account := range accounts {
		for _, group := range groups {
			if count := fakeRecords(account).count(group); count > 0 {
				damaged[accountGroup{account, group}] = damage{lostRows: count}
			}
		}
	}
	return damaged
}

func (f *fakeFleet) damageAll(group cats.Group, each damage) map[accountGroup]damage {
	damaged := map[accountGroup]damage{}
	for _, account := range f.accounts {
		damaged[accountGroup{account, group}] = each
	}
	return damaged
}

func TestCacheCheck_FindsLostRow(t *testing.T) {
	t.Parallel()
	limits := limitBySize{50: 10 * time.Second, 51: 11 * time.Minute, 2000: time.Hour}
	forEachSize(t, limits, func(t *testing.T, size int, limit time.Duration) {
		f := startFakeFleet(t, size, defaultTickInterval)
		f.expectRepair(limit, map[accountGroup]damage{{f.accounts[7], podRows}: {lostRows: 1}})
	})
}

func TestCacheCheck_FindsLostAccount(t *testing.T) {
	t.Parallel()
	limits := limitBySize{50: 15 * time.Second, 51: 325 * time.Second, 2000: 325 * time.Second}
	forEachSize(t, limits, func(t *testing.T, size int, limit time.Duration) {
		f := startFakeFleet(t, size, defaultTickInterval)
		damaged := map[accountGroup]damage{}
		for group := range fakeGroupSizes {
			maps.Copy(damaged, loseRows(f.accounts[7:8], group))
		}
		f.expectRepair(limit, damaged)
	})
}

func TestCacheCheck_FindsEmptiedTable(t *testing.T) {
	t.Parallel()
	limits := limitBySize{50: 10 * time.Second, 51: 25 * time.Second, 2000: 85 * time.Second}
	forEachSize(t, limits, func(t *testing.T, size int, limit time.Duration) {
		f := startFakeFleet(t, size, defaultTickInterval)
		f.expectRepair(limit, loseRows(f.accounts, podRows))
	})
}

func TestCacheCheck_FindsEmptiedTableOfRareKind(t *testing.T) {
	t.Parallel()
	limits := limitBySize{50: 10 * time.Second, 51: 10 * time.Second, 2000: 10 * time.Second}
	forEachSize(t, limits, func(t *testing.T, size int, limit time.Duration) {
		f := startFakeFleet(t, size, defaultTickInterval)
		f.expectRepair(limit, loseRows(f.accounts, rareRows))
	})
}

func TestCacheCheck_FindsEvictedApplication(t *testing.T) {
	t.Parallel()
	limits := limitBySize{50: 10 * time.Second, 51: 10 * time.Second, 2000: 10 * time.Second}
	forEachSize(t, limits, func(t *testing.T, size int, limit time.Duration) {
		f := startFakeFleet(t, size, defaultTickInterval)
		f.expectRepair(limit, f.damageAll(applicationRows, damage{lostRows: 1}))
	})
}

// An edit in one account is no evidence for the others, so editing all accounts measures the slowest.
func TestCacheCheck_FindsEditedBody(t *testing.T) {
	t.Parallel()
	limits := limitBySize{50: 31 * time.Second, 51: 12 * time.Hour, 2000: 23*time.Hour + time.Minute}
	forEachSize(t, limits, func(t *testing.T, size int, limit time.Duration) {
		tickInterval := defaultTickInterval
		if limit > time.Hour {
			tickInterval = 5 * time.Minute // Simulating a day of default ticks would take too long.
		}
		f := startFakeFleet(t, size, tickInterval)
		f.expectRepair(limit, f.damageAll(podRows, damage{hasEditedBody: true}))
	})
}

func TestCacheCheck_FindsPolledRows(t *testing.T) {
	t.Parallel()
	limits := limitBySize{50: 5 * time.Minute, 51: time.Hour, 2000: time.Hour}
	forEachSize(t, limits, func(t *testing.T, size int, limit time.Duration) {
		f := startFakeFleet(t, size, defaultTickInterval)
		polled := map[accountGroup]damage{{f.accounts[7], podRows}: {hasPolledRows: true}}
		f.expectRepair(limit, polled)
		f.expectRepair(5*time.Minute, polled) // The polling continues.
	})
}

func TestCacheCheck_IdleCost(t *testing.T) {
	t.Parallel()
	type limit struct {
		statementsPerHour, rowsPerHour int
		// unreadPeriod limits the time between two reads of any account's pods, and so the delay for any lost row.
		unreadPeriod time.Duration
	}
	limits := map[int]limit{
		1:    {statementsPerHour: 3900, rowsPerHour: 158_000, unreadPeriod: 10 * time.Second},
		50:   {statementsPerHour: 53_200, rowsPerHour: 7_720_000, unreadPeriod: 10 * time.Second},
		51:   {statementsPerHour: 1800, rowsPerHour: 126_000, unreadPeriod: 11 * time.Minute},
		100:  {statementsPerHour: 1800, rowsPerHour: 132_000, unreadPeriod: 25 * time.Minute},
		2000: {statementsPerHour: 3120, rowsPerHour: 775_000, unreadPeriod: time.Hour},
	}
	forEachSize(t, limits, func(t *testing.T, size int, limit limit) {
		const hours = 2
		f := startFakeFleet(t, size, defaultTickInterval)
		d := f.database
		d.mu.Lock()
		d.cost = databaseCost{}
		d.mu.Unlock()

		f.wait(hours * time.Hour)
		defer d.lock()()
		statements := d.cost.statements / hours
		rows := d.cost.rows() / hours
		for _, account := range f.accounts {
			d.readIndex(account, podRows) // This includes an account that was never read again.
		}

		t.Logf("each hour: %d statements and %d rows, of which %d with bodies; pods were unread for up to %s",
			statements, rows, d.cost.wholeRows/hours, d.longestUnread)
		if statements > limit.statementsPerHour || rows > limit.rowsPerHour || d.longestUnread > limit.unreadPeriod {
			t.Errorf("the limits are %+v", limit)
		}
		if d.cost.comparisons > 0 {
			t.Errorf("the checks of an undamaged cache started %d comparisons", d.cost.comparisons)
		}
	})
}
