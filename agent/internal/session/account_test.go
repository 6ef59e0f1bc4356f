package session

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// newAttachedAccount returns the attached account "a" of a session that does not run. The test reads the frames and
// handles the actions itself, so it can check that something does not happen.
func newAttachedAccount(t *testing.T) (*accountSink, *fakeBackend) {
	t.Helper()
	account, cluster := newTestAccount("a", "")
	s, err := New(leaveConfig(unreachable.Address(t)), []Account{account})
	must.NoError(t, err)
	a := s.lookupAccount("a")
	a.watchCtx = t.Context()

	s.feedStateMachine(s.stateMachine.Connected)
	nextFrame(s, s.nextSessionFrame)
	s.receiveFrame(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Welcome{Welcome: &linkv1.Welcome{
		Capability: uint32(link.Current), MaximumFrameBytes: link.MaxFrameBytes,
		CatsFormat: cats.Format, InventoryCredit: 1 << 20}}})
	s.receiveFrame(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{
		Attached: &linkv1.Attached{Account: "a", Epoch: 1}}})
	return a, cluster.fakeBackend
}

func (s *Session) receiveFrame(frame *linkv1.SessionDown) {
	s.feedStateMachine(func(now time.Time) { s.stateMachine.ReceivedSession(now, frame) })
}

// handlePendingActions handles the queued actions, and waits for the goroutines that they start.
func (s *Session) handlePendingActions(ctx context.Context) {
	var wg sync.WaitGroup
	for action := s.nextAction(); action != nil; action = s.nextAction() {
		s.handleAction(ctx, &wg, action)
	}
	wg.Wait()
}

// respondToDigests responds to every digest, and returns the types of the snapshots that the agent then sends.
func (s *Session) respondToDigests(ctx context.Context, isEqual func(typ string) bool) (snapshots []string) {
	for f := s.nextInventoryFrame(); f != nil; f = s.nextInventoryFrame() {
		if page := f.GetPage(); page != nil {
			snapshots = append(snapshots, page.GetGroup().GetType())
		}
		if d := f.GetDigest(); d != nil {
			verdict := &linkv1.Verdict{Account: "a", Epoch: 1, Seq: f.GetSeq(), Equal: isEqual(d.GetGroup().GetType())}
			s.feedStateMachine(func(now time.Time) {
				s.stateMachine.ReceivedInventory(now,
					&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{Verdict: verdict}})
			})
			s.handlePendingActions(ctx)
		}
	}
	return snapshots
}

// A snapshot deletes every row that it does not list.
func TestAccount_SendsSnapshotOnlyOfCompleteAndCurrentList(t *testing.T) {
	for name, c := range map[string]struct {
		differingType string
		prepare       func(*accountSink, *fakeBackend)
		isSent        bool
	}{
		"complete kind":         {"pod", func(*accountSink, *fakeBackend) {}, true},
		"complete applications": {"applications", func(*accountSink, *fakeBackend) {}, true},
		"failed catch-up":       {"pod", func(_ *accountSink, b *fakeBackend) { b.catchUpErr = errBroken }, false},
		"kind during a relist":  {"pod", func(a *accountSink, _ *fakeBackend) { a.Begin("pod") }, false},
		"dropped kind":          {"pod", func(a *accountSink, _ *fakeBackend) { a.Drop("pod", "forbidden") }, true},
		"applications during a relist": {"applications",
			func(a *accountSink, _ *fakeBackend) { a.Begin("pod") }, false},
		"applications with an unlisted kind": {"applications",
			func(a *accountSink, _ *fakeBackend) { a.SetWatchedKinds([]cats.Type{"pod", "service"}) }, false},
	} {
		a, backend := newAttachedAccount(t)
		a.SetWatchedKinds([]cats.Type{"pod"})
		a.Begin("pod")
		a.MarkSynced("pod")
		c.prepare(a, backend)

		snapshots := a.session.respondToDigests(t.Context(), func(typ string) bool { return typ != c.differingType })
		if slices.Contains(snapshots, c.differingType) != c.isSent {
			t.Errorf("%s: sent snapshots of %q", name, snapshots)
		}
	}
}

func TestAccount_RefetchesCollidingObjectWithBackoff(t *testing.T) {
	a, backend := newAttachedAccount(t)
	must.NoError(t, a.Put(t.Context(), newPod("web", "")))
	must.NoError(t, a.Put(t.Context(), newPod("WEB", "")))
	var fetches int
	backend.fetch = func(context.Context, cats.Type, []cats.Key, func(cats.Key, map[string]any, error) error) error {
		fetches++
		return errBroken
	}
	start := time.Now()
	expectFetches := func(after time.Duration, want int) {
		t.Helper()
		var wg sync.WaitGroup
		a.session.startRefetches(t.Context(), start.Add(after), &wg)
		wg.Wait()
		if fetches != want {
			t.Errorf("%d fetches after %s, want %d", fetches, after, want)
		}
	}
	expectFetches(0, 0)

	must.NoError(t, a.Delete(t.Context(), cats.Key{Type: "pod", Scope: "n", Name: "WEB"}))
	expectFetches(0, 1)
	expectFetches(time.Second-1, 1)
	expectFetches(time.Second, 2)
}

func TestAccount_RunsNoOperationAfterRejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := newAttachedAccount(t)
		for _, isAccepted := range []bool{true, false} {
			a.session.receiveFrame(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{
				Verdict: &linkv1.AccountVerdict{Account: "a", Accepted: isAccepted}}})
			a.session.handlePendingActions(t.Context())
			if executor := a.session.awaitExecutor(t.Context(), "a"); (executor != nil) != isAccepted {
				t.Errorf("accepted %t: got the executor %v", isAccepted, executor)
			}
		}
	})
}

func TestSession_IgnoresQueuedActionsAfterRemovalOrDisconnect(t *testing.T) {
	a, _ := newAttachedAccount(t)
	s := a.session
	must.NoError(t, s.SetAccounts(nil, nil))
	s.pendingActions = []link.Action{
		link.Configure{Account: "a"},
		link.CacheBy{Account: "a"},
		link.CatchUp{Account: "a", Type: "pod"},
		link.Fetch{Account: "a", Type: "pod", Keys: []string{"n/web"}},
		link.StartRelist{Request: &linkv1.Relist{Account: "a"}},
		link.StartHandoverCheck{Check: &linkv1.HandoverCheck{}},
	}

	s.handlePendingActions(t.Context())
	for f := nextFrame(s, s.nextSessionFrame); f != nil; f = nextFrame(s, s.nextSessionFrame) {
		if f.GetAccounts() == nil {
			t.Errorf("sent %v", f)
		}
	}
}

func TestFetch_SkipsInvalidKey(t *testing.T) {
	a, backend := newAttachedAccount(t)
	var got []cats.Key
	backend.fetch = func(_ context.Context, _ cats.Type, keys []cats.Key,
		_ func(cats.Key, map[string]any, error) error) error {
		got = keys
		return nil
	}

	a.session.fetch(t.Context(), link.Fetch{Account: "a", Type: "pod", Keys: []string{"no-scope", "n/web"}})
	if want := []cats.Key{{Type: "pod", Scope: "n", Name: "web"}}; !slices.Equal(got, want) {
		t.Errorf("fetched %v, want %v", got, want)
	}
}
