package session_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var errInjected = errors.New("injected failure")

// faultyStorage passes calls to the real cache and fence store, except for the calls that a test makes fail.
type faultyStorage struct {
	session.Cache
	session.FenceStore

	mu     sync.Mutex
	faults map[storageCall]*storageFault
}

type storageCall struct{ method, account string }

type storageFault struct {
	err   error
	count int
}

// newFaultyFixture starts a bridge that uses a faultyStorage.
func newFaultyFixture(t *testing.T, configure func(*session.Config)) (*fixture, *faultyStorage) {
	t.Helper()
	f := &faultyStorage{faults: map[storageCall]*storageFault{}}
	return newFixtureWith(t, storetest.Migrated(t), "b", cache.Options{}, func(c *session.Config) {
		f.Cache, f.FenceStore = c.Cache, c.Fences
		c.Cache, c.Fences = f, f
		configure(c)
	}), f
}

// fail makes a method return err for an account. A nil error ends the fault.
func (f *faultyStorage) fail(method, account string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.faults[storageCall{method, account}] = &storageFault{err: err}
}

func (f *faultyStorage) awaitFailures(t *testing.T, method, account string, count int) {
	t.Helper()
	must.Eventually(t, waitTimeout, method+" has failed", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.faults[storageCall{method, account}].count >= count
	})
}

func (f *faultyStorage) check(method string, accounts ...string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, account := range accounts {
		if fault := f.faults[storageCall{method, account}]; fault != nil && fault.err != nil {
			fault.count++
			return fault.err
		}
	}
	return nil
}

func (f *faultyStorage) Submit(ctx context.Context, write cache.Write, done func(cache.Result)) error {
	if err := f.check("Submit", write.Account); err != nil {
		return err
	}
	if err := f.check("commit", write.Account); err != nil {
		done(cache.Result{Err: err})
		return nil //nolint:nilerr // The result has the error.
	}
	return f.Cache.Submit(ctx, write, done)
}

func (f *faultyStorage) Digest(ctx context.Context, account string, g *linkv1.Group,
	mode cache.VerifyMode) (count, xor uint64, err error) {
	if err := f.check("Digest", account); err != nil {
		return 0, 0, err
	}
	return f.Cache.Digest(ctx, account, g, mode)
}

func (f *faultyStorage) Entries(ctx context.Context, account string, g *linkv1.Group) ([]*linkv1.Entry, error) {
	if err := f.check("Entries", account); err != nil {
		return nil, err
	}
	return f.Cache.Entries(ctx, account, g)
}

func (f *faultyStorage) Sweep(ctx context.Context, fence store.Fence, g *linkv1.Group, keys []string) (int, error) {
	if err := f.check("Sweep", fence.Account); err != nil {
		return 0, err
	}
	return f.Cache.Sweep(ctx, fence, g, keys)
}

func (f *faultyStorage) StoredGroups(ctx context.Context, account string) ([]*linkv1.Group, error) {
	if err := f.check("StoredGroups", account); err != nil {
		return nil, err
	}
	return f.Cache.StoredGroups(ctx, account)
}

func (f *faultyStorage) AttachUnlessHeld(ctx context.Context, r store.AttachRequest) (store.AttachResult, error) {
	if err := f.check("AttachUnlessHeld", r.Account); err != nil {
		return store.AttachResult{}, err
	}
	return f.FenceStore.AttachUnlessHeld(ctx, r)
}

func (f *faultyStorage) ChangedFences(ctx context.Context, c store.Changes) (map[string]store.Fence, error) {
	fences, err := f.FenceStore.ChangedFences(ctx, c)
	if err := f.check("ChangedFences", c.Keys...); err != nil { // A fault also fails the reads in progress.
		return nil, err
	}
	return fences, err
}

func (f *faultyStorage) CompleteRepair(ctx context.Context, fence store.Fence, restore int64) error {
	if err := f.check("CompleteRepair", fence.Account); err != nil {
		return err
	}
	return f.FenceStore.CompleteRepair(ctx, fence, restore)
}

// podDigest returns a digest without hashes, which matches only an empty table, and only if count is 0.
func podDigest(account string, epoch, seq, count uint64) *linkv1.InventoryUp {
	return &linkv1.InventoryUp{Account: account, Epoch: epoch, Seq: seq,
		Step: &linkv1.InventoryUp_Digest{Digest: &linkv1.Digest{Group: &linkv1.Group{Type: "pod"}, Count: count}}}
}

func emptyPodSnapshot(account string, epoch, seq uint64) *linkv1.InventoryUp {
	return &linkv1.InventoryUp{Account: account, Epoch: epoch, Seq: seq,
		Step: &linkv1.InventoryUp_Page{Page: &linkv1.Page{Group: &linkv1.Group{Type: "pod"}, Begin: true, End: true}}}
}

// An agent forgets acknowledged changes, so a failed step must detach the account instead.
func TestInventory_FailedStepDetachesAccount(t *testing.T) {
	t.Parallel()
	invariant.Fencing(t)
	w, storage := newFaultyFixture(t, func(*session.Config) {})
	for account, c := range map[string]struct {
		method string
		err    error
		seq    uint64
	}{
		"submit":        {"Submit", errInjected, 1},
		"commit":        {"commit", errInjected, 1},
		"fenced-commit": {"commit", cache.ErrFenced, 1},
		"digest":        {"Digest", errInjected, 2},
		"entries":       {"Entries", errInjected, 3},
		"sweep":         {"Sweep", errInjected, 3},
		"fenced-sweep":  {"Sweep", cache.ErrFenced, 3},
	} {
		storage.fail(c.method, account, c.err)
		a := w.connect(account, account)
		epoch := a.awaitAttached(account).GetEpoch()
		inventory := a.openInventory()
		inventory.mustSend(podBatch(account, epoch, 1, "deleted", 10))
		inventory.mustSend(podDigest(account, epoch, 2, 0))
		inventory.mustSend(emptyPodSnapshot(account, epoch, 3))

		w.waitFor("account "+account+" is detached", func() bool {
			for len(inventory.down) > 0 {
				if f := <-inventory.down; max(f.GetAck().GetSeq(), f.GetVerdict().GetSeq()) >= c.seq {
					t.Fatalf("%s: the failed step was acknowledged: %v", account, f)
				}
			}
			return a.attachedAccounts()[account] != epoch
		})
		a.awaitHeartbeatReply() // The session continues.
	}
}

// Without the stored row groups, the agent would keep the rows of a kind that it no longer watches.
func TestAttach_RetriesFailedSteps(t *testing.T) {
	t.Parallel()
	w, storage := newFaultyFixture(t, func(*session.Config) {})
	previous := w.connect("previous", "a")
	epoch := previous.awaitAttached("a").GetEpoch()
	inventory := previous.openInventory()
	inventory.mustSend(podBatch("a", epoch, 1, "p", 10))
	must.ReceiveFirst(t, waitTimeout, "the acknowledgment", inventory.down, isAckFor(1))
	previous.disconnect()
	w.waitFor("the session has ended", func() bool { return len(w.service.Sessions()) == 0 })

	methods := []string{"AttachUnlessHeld", "StoredGroups"}
	for _, method := range methods {
		storage.fail(method, "a", errInjected)
	}
	a := w.connect("next", "a")
	for _, method := range methods {
		storage.awaitFailures(t, method, "a", 1)
		storage.fail(method, "a", nil)
	}

	survey := a.awaitFrame("the survey", func(f *linkv1.SessionDown) bool { return f.GetSurvey() != nil }).GetSurvey()
	hasPods := slices.ContainsFunc(survey.GetGroups(), func(g *linkv1.Group) bool { return g.GetType() == "pod" })
	if !hasPods || survey.GetEpoch() <= epoch {
		t.Errorf("got %v, want the pods at an epoch after %d", survey, epoch)
	}
}

func TestFenceCheck_DetachesOnlyAfterSuccessfulRead(t *testing.T) {
	t.Parallel()
	invariant.Fencing(t)
	w, storage := newFaultyFixture(t, func(*session.Config) {})
	a := w.connect("i", "a")
	epoch := a.awaitAttached("a").GetEpoch()

	storage.fail("ChangedFences", "a", errInjected)
	_, _, err := w.store.Attach(t.Context(), "a", "other", 0)
	must.NoError(t, err)
	storage.awaitFailures(t, "ChangedFences", "a", 2)
	a.awaitHeartbeatReply()
	if a.attachedAccounts()["a"] != epoch {
		t.Fatal("a failed read of the fence detached the account")
	}

	storage.fail("ChangedFences", "a", nil)
	a.awaitFrame("the detach", func(f *linkv1.SessionDown) bool { return f.GetDetached().GetEpoch() == epoch })
}

func TestStandby_TakesOverAfterFailedFenceRead(t *testing.T) {
	t.Parallel()
	w, storage := newFaultyFixture(t, func(c *session.Config) { c.CacheCheckInterval = checkInterval / 4 })
	holder := w.connect("holder", "a")
	holder.awaitAttached("a")
	next := w.connect("next", "a")
	next.awaitStandby("a")

	storage.fail("ChangedFences", "a", errInjected)
	holder.disconnect()
	storage.awaitFailures(t, "ChangedFences", "a", 10)
	if held := accountsPerHolder(t, w.db); held["holder"] != 1 {
		t.Fatalf("the account was reassigned without its fence: %v", held)
	}

	storage.fail("ChangedFences", "a", nil)
	next.awaitAttached("a")
}

func TestStandby_SkipsGracePeriodAfterGoodbye(t *testing.T) {
	t.Parallel()
	w := newFixtureWith(t, storetest.Migrated(t), "b", cache.Options{},
		func(c *session.Config) { c.ReconnectGracePeriod = time.Hour })
	holder := w.connect("holder", "a")
	holder.awaitAttached("a")
	next := w.connect("next", "a")
	next.awaitStandby("a")

	holder.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{}}})
	next.awaitAttached("a")
}
