package builtin

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRefresh_FollowsTheClaimsOfOtherBridges(t *testing.T) {
	s := storetest.Migrated(t).Open(t)
	hasChanged := false
	x := New(Options{Store: s, OnChange: func(bool) { hasChanged = true }})
	ctx := t.Context()
	must.NoError(t, x.Refresh(ctx))
	key := store.ClaimKey{Name: "prod"}
	expectReason := func(want string) {
		t.Helper()
		hasChanged = false
		must.NoError(t, x.Refresh(ctx))
		if got := x.claims[key]; got != want || !hasChanged {
			t.Errorf("got reason %q and a change: %t; want %q and a change", got, hasChanged, want)
		}
	}

	must.NoError(t, s.AddClaims(ctx, []store.ClaimKey{key}, ReasonFirst))
	expectReason(ReasonFirst)
	approval := store.Claim{ClaimKey: key, Reason: ReasonApproved}
	must.NoError(t, s.PutClaim(ctx, approval))
	expectReason(ReasonApproved)
	_, err := s.UpdateHandover(ctx, approval, "{}")
	must.NoError(t, err)
	expectReason(ReasonApproved)
	_, err = s.DeleteClaim(ctx, key)
	must.NoError(t, err)
	expectReason("")

	// This bridge's own write returns after a refresh has already seen a later one.
	must.NoError(t, x.cacheClaim(ctx, key, ReasonApproved))
	expectReason("")
}
