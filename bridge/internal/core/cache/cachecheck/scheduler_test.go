package cachecheck

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// fakeBridge implements all dependencies of a Scheduler, for a large fleet in which every account has pods. Package
// session tests the Scheduler with real sessions.
type fakeBridge struct {
	Cache
	Session

	accounts []string

	mu sync.Mutex
	fakeState
}

type fakeState struct {
	populated                       map[cats.Group]bool
	relocated                       map[cats.Type]bool
	tablesErr, digestsErr, fenceErr error
	// checked holds the accounts whose digests were read.
	checked map[string]bool
}

func startFakeBridge(t *testing.T, state fakeState) (*fakeBridge, *Scheduler) {
	f := &fakeBridge{accounts: accountNames(1000), fakeState: state}
	s := New(Options{Intervals: defaultIntervals, Cache: f, Sessions: f, Repairs: f,
		FleetSize: func() int { return len(f.accounts) }, MayBePolled: func(string) bool { return false },
		Log: slog.New(slog.DiscardHandler)})
	f.checked = map[string]bool{}
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	return f, s
}

// run applies a change, and returns the number of accounts whose digests are read in the following period.
func (f *fakeBridge) run(period time.Duration, change func()) int {
	f.mu.Lock()
	change()
	clear(f.checked)
	f.mu.Unlock()

	time.Sleep(period)
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.checked)
}

func (f *fakeBridge) state() fakeState {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fakeState
}

func (f *fakeBridge) CachedAccounts() []string             { return slices.Clone(f.accounts) }
func (f *fakeBridge) CachingSession(string) Session        { return f }
func (f *fakeBridge) Update(func(time.Time, *link.Bridge)) {}
func (f *fakeBridge) StartRecorded(context.Context) error  { return f.state().fenceErr }
func (f *fakeBridge) RequestAll()                          {}

func (f *fakeBridge) LastComparedDigest(string, *linkv1.Group) *link.Rows { return nil }

func (f *fakeBridge) GroupsToCheck(string) []link.GroupSize {
	return []link.GroupSize{{Type: "pod", Count: 1, IsCounted: true}}
}

func (f *fakeBridge) TakeRelocatedTypes() map[cats.Type]bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	relocated := f.relocated
	f.relocated = nil
	return relocated
}

func (f *fakeBridge) PopulatedGroups(context.Context) (map[cats.Group]bool, error) {
	return f.state().populated, f.state().tablesErr
}

func (f *fakeBridge) Digests(context.Context, []string, cats.Type) (map[string]store.Digest, error) {
	return map[string]store.Digest{}, nil
}

func (f *fakeBridge) GroupDigests(_ context.Context, groups map[string][]*linkv1.Group,
	_ []cats.Type) (map[string][]*linkv1.Digest, []cats.Type, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for account := range groups {
		f.checked[account] = true
	}
	return nil, nil, f.digestsErr
}

func (f *fakeBridge) FindOrphanedRows(context.Context, []string) (map[string][]*linkv1.Group, error) {
	return map[string][]*linkv1.Group{}, nil
}

// FindEditedGroups never ends, which must not affect the other checks.
func (f *fakeBridge) FindEditedGroups(ctx context.Context, _ string) ([]*linkv1.Group, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestScheduler_ChecksEmptiedTableInAllAccounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := startFakeBridge(t, fakeState{populated: map[cats.Group]bool{pods: true}})
		f.run(time.Minute, func() {})

		got := f.run(defaultIntervals.Check, func() {
			f.populated = nil
			f.tablesErr = context.DeadlineExceeded
		})
		if got == len(f.accounts) {
			t.Error("a failed query counted as emptied tables")
		}
		if got := f.run(defaultIntervals.Check, func() { f.tablesErr = nil }); got != len(f.accounts) {
			t.Errorf("%d accounts were checked after their table was emptied", got)
		}
	})
}

func TestScheduler_ChecksRelocatedKindInAllAccounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := startFakeBridge(t, fakeState{})
		f.run(time.Minute, func() {})
		got := f.run(defaultIntervals.Tick, func() { f.relocated = map[cats.Type]bool{"pod": true} })
		if got != len(f.accounts) {
			t.Errorf("%d accounts were checked", got)
		}
	})
}

func TestScheduler_ReportsFailingCheckUntilItSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken := errors.New("unknown column body_hash")
		f, s := startFakeBridge(t, fakeState{})
		for _, step := range []struct {
			name                 string
			period               time.Duration
			digestsErr, fenceErr error
			wantsFinding         bool
		}{
			{name: "an outage", period: time.Minute, digestsErr: broken, fenceErr: broken},
			{name: "a short failure", period: failurePeriod, digestsErr: broken},
			{name: "a lasting failure", period: defaultIntervals.Tick, digestsErr: broken, wantsFinding: true},
			{name: "the fix", period: defaultIntervals.Tick},
		} {
			f.run(step.period, func() {
				f.digestsErr = step.digestsErr
				f.fenceErr = step.fenceErr
			})
			got := s.Findings()
			hasFinding := len(got) == 1 && strings.Contains(got[0].Text, "body_hash")
			if hasFinding != step.wantsFinding {
				t.Errorf("after %s: got the findings %v", step.name, got)
			}
		}
	})
}
