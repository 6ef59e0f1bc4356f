package inventory

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/workloads"
)

func startIndex(t *testing.T, cache *fakeCache, maxBytes int) *Index {
	x := New(Options{Cache: cache, Writer: cache, MaxBytes: maxBytes, Log: slog.New(slog.DiscardHandler)})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- x.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		must.NoError(t, <-done)
	})
	return x
}

func web(version string, pods, crashing int) []string {
	return workloads.Deployment{Name: "web", Images: []string{"web:" + version}, Pods: pods, Crashing: crashing}.
		Manifests()
}

// describeView returns the state of the application "web" after some time has passed.
func describeView(t *testing.T, x *Index) string {
	time.Sleep(time.Millisecond)
	view, s := x.View(t.Context(), Selection{}), Assessor{Now: time.Now()}
	versions, groups := s.Versions(view.Accounts, "web")
	if len(groups) == 0 {
		return "nothing"
	}
	return fmt.Sprintf("%s, %s, %d pods", Summarize(versions), groups[0].Health,
		s.Search(view.Accounts, "web", 1).Pods.Total)
}

func TestIndex_ReadsOnlyChangedRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := &fakeCache{}
		x := startIndex(t, cache, 0)
		for _, step := range []struct {
			account   string
			manifests []string
			want      string
			wantReads int
		}{
			{"a", web("1", 3, 0), "1 in 1 cluster, healthy, 3 pods", 5},
			{"b", web("2", 1, 0), "1 in 1 cluster, 2 in 1, healthy, 4 pods", 3},
			{"a", web("1", 3, 1), "1 in 1 cluster, 2 in 1, degraded, 4 pods", 3},
			{"a", web("1", 3, 1)[:5], "1 in 1 cluster, 2 in 1, progressing, 3 pods", 0},
			{"a", nil, "2 in 1 cluster, healthy, 1 pods", 0},
		} {
			_, before := cache.counts()
			cache.put(t, step.account, step.manifests...)
			got := describeView(t, x)
			if _, after := cache.counts(); got != step.want || after-before != step.wantReads {
				t.Errorf("got %q after %d reads, want %q after %d", got, after-before, step.want, step.wantReads)
			}
		}
	})
}

func TestIndex_DetectsChangeThatIsRevertedDuringLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := &fakeCache{}
		cache.put(t, "a", web("1", 2, 0)...)
		cache.beforeScan = func() { cache.put(t, "a", web("1", 2, 1)...) }
		x := startIndex(t, cache, 0)
		if got := describeView(t, x); got != "1 in 1 cluster, degraded, 2 pods" {
			t.Errorf("during the change: %s", got)
		}
		cache.put(t, "a", web("1", 2, 0)...)
		if got := describeView(t, x); got != "1 in 1 cluster, healthy, 2 pods" {
			t.Errorf("after the change: %s", got)
		}
	})
}

// newSlowCache returns a cache with 200 accounts and 600 rows, which take 6 seconds to read.
func newSlowCache(t *testing.T, writeAge time.Duration) *fakeCache {
	cache := &fakeCache{bodyDelay: 10 * time.Millisecond, writeAge: writeAge}
	for i := range 200 {
		cache.put(t, fmt.Sprintf("account-%03d", i), web("1", 1, 0)...)
	}
	return cache
}

func TestIndex_YieldsToWriter(t *testing.T) {
	for writeAge, share := range map[time.Duration]float64{0: idleShare, time.Second: busyShare} {
		synctest.Test(t, func(t *testing.T) {
			cache := newSlowCache(t, writeAge)
			x, start := startIndex(t, cache, 0), time.Now()
			view := x.View(t.Context(), Selection{})
			if time.Since(start) > emptyViewTimeout || share == idleShare && len(view.Accounts) == 0 ||
				!view.IsLoading() || view.Pending+len(view.Accounts) != 200 {
				t.Fatalf("the first view took %s, and has %d accounts and %d pending", time.Since(start),
					len(view.Accounts), view.Pending)
			}
			for !view.IsComplete() {
				view = x.View(t.Context(), Selection{})
			}
			credit := maxCredit
			if share == busyShare {
				credit = maxBusyCredit
			}
			if got := (6*time.Second - credit).Seconds() / time.Since(start).Seconds(); got > 1.1*share ||
				got < 0.9*share {
				t.Errorf("the index worked for %.3f of the time, want %.3f", got, share)
			}
		})
	}
}

func TestIndex_LoadsRequestedAccountsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startIndex(t, newSlowCache(t, 0), 0)
		view := x.View(t.Context(), Selection{Accounts: []string{"account-150", "account-199"}})
		if !view.IsComplete() || len(view.Accounts) != 2 {
			t.Errorf("got %d accounts and %d pending", len(view.Accounts), view.Pending)
		}
	})
}

func TestIndex_ReportsAccountsBeyondMemoryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := &fakeCache{}
		cache.put(t, "a", web("1", 1, 0)...)
		cache.put(t, "b", web("1", 50, 0)...)
		cache.put(t, "c", web("1", 1, 0)...)
		x := startIndex(t, cache, 2000)
		if view := x.View(t.Context(), Selection{}); view.Omitted != 1 || len(view.Accounts) != 2 ||
			view.IsComplete() || view.IsLoading() {
			t.Errorf("got %+v", view)
		}
		_, before := cache.counts()
		describeView(t, x)
		if _, after := cache.counts(); after != before {
			t.Errorf("%d rows of the omitted account were read again", after-before)
		}
		cache.put(t, "b", web("1", 1, 0)...)
		if got := describeView(t, x); got != "1 in 3 clusters, healthy, 3 pods" {
			t.Errorf("after the account shrank: %s", got)
		}
	})
}

func TestIndex_ExistsOnlyWhileInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := &fakeCache{}
		cache.put(t, "a", web("1", 1, 0)...)
		x := startIndex(t, cache, 0)
		for range 2 {
			before, _ := cache.counts()
			time.Sleep(time.Hour)
			if after, _ := cache.counts(); after != before || x.snapshot(Selection{}).IsListed {
				t.Fatalf("an unused index is loaded, or ran %d queries", after-before)
			}
			if got := describeView(t, x); got != "1 in 1 cluster, healthy, 1 pods" {
				t.Fatal(got)
			}
			time.Sleep(idleTTL + 2*refreshInterval)
		}
	})
}

func TestIndex_ReportsDatabaseOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := &fakeCache{}
		cache.put(t, "a", web("1", 1, 0)...)
		x := startIndex(t, cache, 0)
		describeView(t, x)
		cache.with(func() { cache.isDown = true })
		time.Sleep(accountTTL)
		if got := describeView(t, x); got != "1 in 1 cluster, stale, 1 pods" || x.snapshot(Selection{}).IsComplete() {
			t.Errorf("during the outage: %s, %+v", got, x.snapshot(Selection{}))
		}
		cache.with(func() { cache.isDown = false })
		time.Sleep(2 * refreshInterval)
		if got := describeView(t, x); got != "1 in 1 cluster, healthy, 1 pods" ||
			!x.snapshot(Selection{}).IsComplete() {
			t.Errorf("after the outage: %s, %+v", got, x.snapshot(Selection{}))
		}
	})
}

func TestIndex_FindsAccountsWithOnlyPodsOfAnApplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := &fakeCache{}
		cache.put(t, "a", crashingPod("Running", customOwner))
		cache.put(t, "b", crashingPod("Succeeded", customOwner))
		x := startIndex(t, cache, 0)
		describeView(t, x)
		if got := x.AccountsWith("web"); len(got) != 1 || got[0] != "a" {
			t.Errorf("got %q, want only a", got)
		}
	})
}
