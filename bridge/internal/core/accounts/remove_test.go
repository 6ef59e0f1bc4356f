package accounts_test

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func expectNames(t *testing.T, description string, got []string, want ...string) {
	t.Helper()
	if got = slices.Sorted(slices.Values(got)); !slices.Equal(got, want) {
		t.Errorf("%s: got %q, want %q", description, got, want)
	}
}

func testExpiryKeepsSharedNames(t *testing.T, f *returnFixture) {
	groups := map[string]string{}
	r := newIdleRegistry(t, f.DB, "b", accounts.Options{
		DisconnectedRetention: time.Hour,
		IsRejected:            func(name string) bool { return name == "awaited" },
		FindGroup:             func(_ context.Context, name string) (string, error) { return groups[name], nil },
	})
	f.replaceBuiltIn(t, r, "built-in")
	declare(t, r, operatorAgent, "awaited", "expired", "group", "served")
	groups["group"] = "group"
	mustDeclare(t, r, operatorAgent, &linkv1.Account{Name: "group"}) // A later group does not displace the account.
	addSession(r, "s", "served")
	for i, name := range accountNames(r) { // The accounts disconnected on different days, which is not an outage.
		f.ExecAndLog(t, "UPDATE fairlead_account SET last_seen = ? WHERE name = ?",
			time.Now().AddDate(0, 0, -i-1).UnixMilli(), name)
	}
	r.SkipExpiryWarmup()

	must.NoError(t, r.RemoveExpired(t.Context()))
	expectNames(t, "accounts", accountNames(r), "awaited", "built-in", "group", "served")
	expectNames(t, "audited removals",
		f.QueryStrings(t, "SELECT target FROM fairlead_audit WHERE action = 'account.expire'"), "expired")
}

func testContestedName(t *testing.T, f *returnFixture) {
	r := newIdleRegistry(t, f.DB, "b", accounts.Options{GroupNames: func() []string { return nil }})
	f.replaceBuiltIn(t, r, "reserved")
	declare(t, r, operatorAgent, "contested", "free")
	must.NoError(t, r.RemoveContested(t.Context()))
	_, err := r.BuiltIn().Record(t.Context(), "clouddriver", builtin.Report{Accounts: []builtin.Account{
		{Name: "reserved", Provider: "kubernetes"}, {Name: "contested", Provider: "kubernetes"}}}, nil)
	must.NoError(t, err)

	must.NoError(t, r.RemoveContested(t.Context()))
	expectNames(t, "accounts", accountNames(r), "free", "reserved")
	agents, err := r.HandoverCachingAgents(t.Context())
	must.NoError(t, err)
	expectNames(t, "accounts with rows of two owners", slices.Collect(maps.Keys(agents)), "reserved")
}

func testRemovalsWithoutReturn(t *testing.T, f *returnFixture) {
	ctx, cached := must.Context(t, time.Minute), &fakeCache{}
	r := newIdleRegistry(t, f.DB, "b", accounts.Options{Cache: cached,
		IsSealed: func(context.Context, string) (bool, error) { return true, nil }})
	if _, found, err := r.Return(ctx, "unknown"); found || err != nil || r.IsReturned("unknown") {
		t.Errorf("the return of an unknown account returned %t, %v", found, err)
	}
	mustDeclare(t, r, operatorAgent, &linkv1.Account{Name: "dynamic", Dynamic: 1})
	must.NoError(t, r.RemoveDynamic(ctx, "dynamic"))
	declare(t, r, operatorAgent, "configured")
	must.NoError(t, r.RemoveDynamic(ctx, "configured"))
	f.replaceBuiltIn(t, r, "sealed") // Clouddriver cannot load this built-in account.
	_, _, err := r.Remove(ctx, "sealed")
	must.NoError(t, err)
	expectNames(t, "accounts whose rows were deleted", cached.removed, "dynamic", "sealed")
}

func testReturnByOlderBridge(t *testing.T, f *returnFixture) {
	cached := &fakeCache{}
	r := newIdleRegistry(t, f.DB, "b", accounts.Options{Cache: cached})
	f.replaceBuiltIn(t, r, "prod")
	must.NoError(t, f.Open(t).MarkReturned(t.Context(), "prod"))
	must.NoError(t, r.ResumeRemovals(t.Context()))
	expectNames(t, "accounts whose rows were deleted", cached.removed)
	expectNames(t, "returns", f.QueryStrings(t, "SELECT account FROM fairlead_return"), "prod")
}
