package operations

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeFreezeStore is an in-memory FreezeStore that a test can make unavailable.
type fakeFreezeStore struct {
	list        []store.Freeze
	unavailable bool
	// writeErr makes only the writes fail.
	writeErr error
}

func (f *fakeFreezeStore) Freezes(context.Context) ([]store.Freeze, error) {
	if f.unavailable {
		return nil, errors.New("away")
	}
	return f.list, nil
}

func (f *fakeFreezeStore) PutFreezes(_ context.Context, list []store.Freeze) error {
	f.list = append(f.list, list...)
	return f.writeErr
}

func (f *fakeFreezeStore) DeleteFreezes(context.Context, []string) error {
	f.list = nil
	return f.writeErr
}

func newFreeze(pattern string, remaining time.Duration) store.Freeze {
	return store.Freeze{Pattern: pattern, Reason: "migration", Actor: "ada", TimeRemaining: remaining,
		ExpiresAt: time.Now().Add(remaining).UnixMilli()}
}

func TestFreezes_SurviveDatabaseOutageAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := &fakeFreezeStore{}
		f := NewFreezes(database)
		database.unavailable = true
		if _, err := f.List(t.Context()); err == nil {
			t.Error("List succeeded although the database was never read")
		}
		if got := f.DescribeFreeze("prod-eu"); got != "" {
			t.Errorf("an account without a freeze is described as %q", got)
		}
		database.unavailable = false
		if err := f.Put(t.Context(), []store.Freeze{newFreeze("prod-*", time.Hour),
			newFreeze("prod-eu", 2*time.Hour)}); err != nil {
			t.Fatal(err)
		}
		expectFrozen := func(account string, want bool) {
			t.Helper()
			if err := f.Check(account); err != nil != want {
				t.Errorf("%s: %v", account, err)
			}
		}
		expectFrozen("prod-us", true)
		expectFrozen("prod-eu", true)
		expectFrozen("test", false)
		if freeze, _ := f.Lookup("prod-eu"); freeze.Pattern != "prod-eu" {
			t.Errorf("%+v ends before another one", freeze)
		}
		if got := f.DescribeFreeze("prod-eu"); !strings.HasSuffix(got, "by ada: migration") {
			t.Errorf("the freeze is described as %q", got)
		}
		database.unavailable, database.list = true, nil
		time.Sleep(time.Hour - time.Second)
		if list, err := f.List(t.Context()); err != nil || len(list) != 2 {
			t.Errorf("want the last known freezes during an outage, got: %v, %v", list, err)
		}
		expectFrozen("prod-us", true)
		time.Sleep(2 * time.Second)
		expectFrozen("prod-us", false)
		expectFrozen("prod-eu", true)
		database.unavailable = false
		if err := f.Delete(t.Context(), []string{"prod-eu"}); err != nil {
			t.Fatal(err)
		}
		expectFrozen("prod-eu", false)
		database.writeErr = errors.New("read-only")
		if f.Put(t.Context(), nil) == nil || f.Delete(t.Context(), nil) == nil {
			t.Error("a failed write was reported as successful")
		}
	})
}

// sharedFreezeStore is a FreezeStore that several bridges can use concurrently.
type sharedFreezeStore struct {
	fakeFreezeStore

	mu sync.Mutex
}

func (s *sharedFreezeStore) Freezes(ctx context.Context) ([]store.Freeze, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fakeFreezeStore.Freezes(ctx)
}

func (s *sharedFreezeStore) PutFreezes(ctx context.Context, list []store.Freeze) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fakeFreezeStore.PutFreezes(ctx, list)
}

func TestFreezes_ReachOtherBridgesWithinTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database, log := &sharedFreezeStore{}, (&logbuffer.Buffer{}).Logger()
		first, second := NewFreezes(database), NewFreezes(database)
		runInBackground(t, func(ctx context.Context) error {
			return directory.New(directory.Options{Log: log}).Poll(ctx, RefreshInterval, "freezes", second.Refresh)
		})
		synctest.Wait() // The worst case: the second bridge has just polled.
		must.NoError(t, first.Put(t.Context(), []store.Freeze{newFreeze("prod-*", time.Hour)}))
		time.Sleep(10 * time.Second)
		if second.Check("prod-eu") == nil {
			t.Error("the second bridge still allows changes")
		}
	})
}

func TestFrozenError_IncludesActorExpiryAndReason(t *testing.T) {
	end := time.Date(2026, 12, 24, 18, 0, 0, 0, time.FixedZone("CET", 3600))
	for until, want := range map[time.Time]string{end: "2026-12-24 17:00 UTC",
		end.Add(5 * time.Second): "2026-12-24 17:00:05 UTC"} {
		err := &FrozenError{Account: "prod", Freeze: store.Freeze{ExpiresAt: until.UnixMilli(), Actor: "ada",
			Reason: "<b>migration</b> 100%s"}}
		if want := `account "prod" is frozen until ` + want +
			` by ada; this command was not started. Reason: <b>migration</b> 100%s`; err.Error() != want {
			t.Errorf("%s\nwant %s", err, want)
		}
	}
}

func testFrozenAccount(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, time.Hour)
	freezes := NewFreezes(w.store)
	w.cfg.CheckFreeze = freezes.Check
	if err := freezes.Put(t.Context(), []store.Freeze{newFreeze("a", time.Hour)}); err != nil {
		t.Fatal(err)
	}
	a := w.connect("s", "i", "a", "b")
	apply := &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{
		Manifests: []byte(`{"kind":"Secret","metadata":{"name":"s"},"stringData":{"password":"hunter2"}}`)}}}
	outcome, err := w.Router.Run(must.Context(t, waitTimeout), "a", apply, asMutation, io.Discard)
	var retryable interface{ NotStarted() bool }
	if frozen := (*FrozenError)(nil); !errors.As(err, &frozen) || errors.As(err, &retryable) {
		t.Fatalf("%v, %#v: Clouddriver would try it again", outcome, err)
	}
	dryRun := &linkv1.Operation{Operation: &linkv1.Operation_Rehearsal{
		Rehearsal: &linkv1.Rehearsal{Operation: apply}}}
	if r := must.Receive(t, waitTimeout, "the dry run",
		w.runAsync(t.Context(), "a", dryRun, asRead, io.Discard)); r.err == nil {
		t.Error("the dry run was not rejected, so a group would change other accounts first")
	}
	for _, allowed := range []struct {
		account string
		op      *linkv1.Operation
		opts    call.Options
	}{
		{"a", newGet("x"), asRead},
		{"b", newGet("x"), asMutation},
		{"a", newGet("x"), call.Options{IsMutation: true, IgnoresFreeze: true}},
		{"a", dryRun, call.Options{IsPreview: true}},
	} {
		ended := w.runAsync(t.Context(), allowed.account, allowed.op, allowed.opts, io.Discard)
		id, _ := a.expectStart("an allowed operation")
		a.sendOutcome(id, doneOutcome())
		if r := must.Receive(t, waitTimeout, "an allowed operation", ended); r.err != nil {
			t.Error(allowed, r.err)
		}
	}
	must.Eventually(t, waitTimeout, "the operations are in the history", func() bool {
		return d.CountRows(t, "fairlead_operation", "TRUE") == 6
	})
	list, err := w.store.Operations(t.Context(), store.OperationFilter{Outcome: "refused", Verb: "apply", Limit: 10})
	if err != nil || len(list) != 1 || list[0].Target != "Secret s" || !list[0].Mutation ||
		list[0].Waited >= 0 ||
		!strings.HasSuffix(list[0].Reason, "by ada; this command was not started. Reason: migration") {
		t.Errorf("%+v, %v", list, err)
	}
	minutes, err := w.store.CountOperationsPerMinute(t.Context(), time.Hour, nil)
	if err != nil || len(minutes) == 0 || minutes[0].FailedCount != 0 {
		t.Errorf("a rejected operation counts as failed: %+v, %v", minutes, err)
	}
}
