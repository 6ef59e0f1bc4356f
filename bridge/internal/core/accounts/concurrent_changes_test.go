package accounts_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// hookedDirectory is the directory of the only bridge. Its hooks change accounts in the middle of a registry's task.
type hookedDirectory struct {
	accounts.Directory

	onRefresh, onOtherBridges func()
}

func runAndClear(hook *func()) {
	if run := *hook; run != nil {
		*hook = nil
		run()
	}
}

func (h *hookedDirectory) Refresh(ctx context.Context) error {
	runAndClear(&h.onRefresh)
	return h.Directory.Refresh(ctx)
}

func (h *hookedDirectory) OtherBridges() []store.Bridge {
	runAndClear(&h.onOtherBridges)
	return nil
}

func newHookedRegistry(t *testing.T, d *storetest.DB) (*accounts.Registry, *hookedDirectory) {
	hooks := &hookedDirectory{Directory: newDirectory(t, d, "b")}
	return accounts.New(accounts.Options{Store: d.Open(t), Directory: hooks, Cache: &fakeCache{},
		ApplicationsTable: "cats_v1_applications", ClustersTable: "cats_v1_clusters",
		Log: slog.New(slog.DiscardHandler)}), hooks
}

func markRemoving(t *testing.T, d *storetest.DB, name string) {
	t.Helper()
	_, err := d.Open(t).MarkAccountRemoving(t.Context(), name)
	must.NoError(t, err)
}

func testDeclarationDuringPoll(t *testing.T, d *storetest.DB) {
	r, hooks := newHookedRegistry(t, d)
	declare(t, r, operatorAgent, "declared", "removed")
	markRemoving(t, d, "declared")
	markRemoving(t, d, "removed")

	// The first poll refreshes the directory after it has read the accounts.
	hooks.onRefresh = func() { mustDeclare(t, r, operatorAgent, &linkv1.Account{Name: "declared", Environment: "new"}) }
	must.NoError(t, r.Refresh(t.Context()))
	expectNames(t, "accounts", accountNames(r), "declared")
}

func testDeclarationDuringResumedRemoval(t *testing.T, d *storetest.DB) {
	r, hooks := newHookedRegistry(t, d)
	declare(t, r, operatorAgent, "declared", "removed")
	markRemoving(t, d, "declared")
	markRemoving(t, d, "removed")

	other := newIdleRegistry(t, d, "other", accounts.Options{})
	hooks.onOtherBridges = func() { declare(t, other, operatorAgent, "declared") }
	must.NoError(t, r.ResumeRemovals(t.Context()))
	expectNames(t, "stored accounts", d.QueryStrings(t, "SELECT name FROM fairlead_account"), "declared")
}

func testContestedNameInRemoval(t *testing.T, d *storetest.DB) {
	cached := &fakeCache{}
	r := newIdleRegistry(t, d, "b", accounts.Options{Cache: cached, GroupNames: func() []string { return nil }})
	declareContested(t, r, "prod")
	markRemoving(t, d, "prod")
	must.NoError(t, r.RemoveContested(t.Context()))
	expectNames(t, "accounts whose rows were deleted", cached.removed)
}

func testChangesDuringExpiry(t *testing.T, d *storetest.DB) {
	var afterSelection func()
	r := newIdleRegistry(t, d, "b", accounts.Options{DisconnectedRetention: time.Hour,
		IsRejected: func(string) bool {
			runAndClear(&afterSelection)
			return false
		}})
	declare(t, r, operatorAgent, "expired", "reconnected", "removed", "served")
	addSession(r, "s1", "served")
	for i, name := range accountNames(r) { // The accounts disconnected on different days, which is not an outage.
		d.ExecAndLog(t, "UPDATE fairlead_account SET last_seen = ? WHERE name = ?",
			time.Now().AddDate(0, 0, -i-1).UnixMilli(), name)
	}
	sessions := r.Directory()
	r.SkipExpiryWarmup()

	afterSelection = func() {
		sessions.AddSessionAccount("s1", "reconnected")
		markRemoving(t, d, "removed")
		must.NoError(t, r.Refresh(t.Context()))
	}
	must.NoError(t, r.RemoveExpired(t.Context()))
	expectNames(t, "accounts", accountNames(r), "reconnected", "served")
	expectNames(t, "audited removals",
		d.QueryStrings(t, "SELECT target FROM fairlead_audit WHERE action = 'account.expire'"), "expired")
}
