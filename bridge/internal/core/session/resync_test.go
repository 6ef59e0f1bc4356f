package session_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/resync"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// runningResync is a resync of an account that caches only pods. The agent has been asked to list them.
type runningResync struct {
	*fakeAgent

	relist *linkv1.Relist
	expire func()
	done   chan error
	report *adminv1.ResyncAccountResponse
}

func (w *fixture) startResync(account string) *runningResync {
	w.t.Helper()
	ctx, expire := must.WithManualDeadline(w.t.Context())
	r := &runningResync{fakeAgent: w.connect(account, account), expire: expire, done: make(chan error, 1)}
	r.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Compared{Compared: &linkv1.Compared{Account: account,
		Epoch: r.awaitAttached(account).GetEpoch(), Agreed: []*linkv1.Group{{Type: "pod"}}}}})
	r.awaitHeartbeatReply()

	go func() {
		var err error
		r.report, err = w.service.Resyncs.ResyncIfAttached(ctx, account, "")
		r.done <- err
	}()
	r.relist = r.awaitFrame("the relist", func(f *linkv1.SessionDown) bool { return f.GetRelist() != nil }).GetRelist()
	return r
}

// sendRelisted responds to the request, unless response has an ID of its own.
func (r *runningResync) sendRelisted(response *linkv1.Relisted) {
	r.t.Helper()
	complete := &linkv1.Relisted{Account: r.relist.GetAccount(), Id: r.relist.GetId()}
	proto.Merge(complete, response)
	r.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Relisted{Relisted: complete}})
	r.awaitHeartbeatReply()
}

func (r *runningResync) wait() error {
	r.t.Helper()
	return must.Receive(r.t, waitTimeout, "the end of the resync", r.done)
}

func TestResync_FailsIfInterrupted(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})

	r := w.startResync("disconnected")
	r.disconnect()
	if err := r.wait(); !errors.Is(err, resync.ErrDetached) {
		t.Errorf("after a disconnect: %v", err)
	}

	r = w.startResync("withdrawn")
	r.mustSend(declarationFrame())
	if err := r.wait(); !errors.Is(err, resync.ErrDetached) {
		t.Errorf("after a withdrawal: %v", err)
	}

	r = w.startResync("slow")
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := w.service.Resyncs.ResyncIfAttached(canceled, "slow", ""); !errors.Is(err, resync.ErrInProgress) {
		t.Errorf("a second resync: %v", err)
	}
	r.sendRelisted(&linkv1.Relisted{Id: r.relist.GetId() + 1, IncompleteTypes: []string{"pod"}})
	r.expire()
	if err := r.wait(); !errors.Is(err, resync.ErrTimeout) {
		t.Errorf("after a response to another request: %v", err)
	}
}

func TestResync_RequiresAttachedAccount(t *testing.T) {
	t.Parallel()
	w, storage := newFaultyFixture(t, func(*session.Config) {})
	storage.fail("AttachUnlessHeld", "attaching", errInjected)
	w.connect("i", "attaching")
	storage.awaitFailures(t, "AttachUnlessHeld", "attaching", 1)

	for _, account := range []string{"attaching", "unknown"} {
		if report, err := w.service.Resyncs.ResyncIfAttached(t.Context(), account, ""); report != nil || err != nil {
			t.Errorf("%s: got %v and %v, want neither", account, report, err)
		}
		if synced, pending := w.service.KindStatus(account); len(synced)+len(pending) > 0 {
			t.Errorf("%s: got the kinds %v and %v", account, synced, pending)
		}
	}
}

func TestResync_ReportsListsAndComparisons(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	long := strings.Repeat("x", 5000)
	for account, c := range map[string]struct {
		relisted *linkv1.Relisted
		// podCount is the number of pods in the agent's digests. The table stays empty.
		podCount     uint64
		wantPods     *adminv1.ResyncedGroup
		wantFailures int
	}{
		"changed": {relisted: &linkv1.Relisted{ChangedTypes: []string{"pod"}},
			wantPods: &adminv1.ResyncedGroup{Kind: "pod", Differed: true}},
		"unrepaired": {relisted: &linkv1.Relisted{}, podCount: 1,
			wantPods: &adminv1.ResyncedGroup{Kind: "pod", Differed: true, GaveUp: true}},
		"incomplete": {relisted: &linkv1.Relisted{IncompleteTypes: []string{"pod"}}},
		"unlisted":   {relisted: &linkv1.Relisted{Failures: []*linkv1.ListFailure{{Type: "pod"}}}, wantFailures: 1},
		"partly-listed": {relisted: &linkv1.Relisted{Failures: []*linkv1.ListFailure{{Type: "pod", Namespace: "n"}}},
			wantPods: &adminv1.ResyncedGroup{Kind: "pod"}, wantFailures: 1},
		"long-failure": {wantPods: &adminv1.ResyncedGroup{Kind: "pod"}, wantFailures: 1,
			relisted: &linkv1.Relisted{Failures: []*linkv1.ListFailure{{Type: long, Namespace: long, Reason: long}}}},
		"many-failures": {wantFailures: 1000,
			relisted: &linkv1.Relisted{Failures: slices.Repeat([]*linkv1.ListFailure{{Type: "pod"}}, 1001)}},
	} {
		r := w.startResync(account)
		r.sendRelisted(c.relisted)
		inventory, epoch := r.openInventory(), r.epochs[account]
		for seq := uint64(1); seq <= 5; seq += 2 { // The bridge gives up after two snapshots.
			inventory.mustSend(podDigest(account, epoch, seq, c.podCount))
			inventory.mustSend(emptyPodSnapshot(account, epoch, seq+1))
		}
		must.NoError(t, r.wait())

		want := &adminv1.ResyncAccountResponse{Listed: true, ListFailures: r.report.GetListFailures()}
		if c.wantPods != nil {
			want.Groups = append(want.Groups, c.wantPods)
		}
		if !proto.Equal(r.report, want) || len(r.report.GetListFailures()) != c.wantFailures {
			t.Errorf("%s: got %v and %d failures, want %v and %d", account, r.report.GetGroups(),
				len(r.report.GetListFailures()), c.wantPods, c.wantFailures)
		}
		if slices.ContainsFunc(want.GetListFailures(), func(f *adminv1.ListFailure) bool {
			return proto.Size(f) > len(long)
		}) {
			t.Errorf("%s: a failure was not truncated", account)
		}
	}
}
