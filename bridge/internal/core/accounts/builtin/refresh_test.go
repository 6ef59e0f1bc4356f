package builtin

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRefresh_FollowsTheReservationsOfOtherBridges(t *testing.T) {
	s := storetest.Migrated(t).Open(t)
	hasChanged := false
	x := New(Options{Store: s, OnChange: func() { hasChanged = true }})
	ctx := t.Context()
	must.NoError(t, x.Refresh(ctx))
	key := store.ReservationKey{Name: "prod"}
	expectReason := func(want string) {
		t.Helper()
		hasChanged = false
		must.NoError(t, x.Refresh(ctx))
		if got := x.reservations[key]; got != want || !hasChanged {
			t.Errorf("got reason %q and a change: %t; want %q and a change", got, hasChanged, want)
		}
	}

	must.NoError(t, s.AddReservations(ctx, []store.ReservationKey{key}, ReasonFirst))
	expectReason(ReasonFirst)
	approval := store.Reservation{ReservationKey: key, Reason: ReasonApproved}
	must.NoError(t, s.PutReservation(ctx, approval))
	expectReason(ReasonApproved)
	_, err := s.UpdateHandover(ctx, approval, "{}")
	must.NoError(t, err)
	expectReason(ReasonApproved)
	_, err = s.DeleteReservation(ctx, key)
	must.NoError(t, err)
	expectReason("")

	// This bridge's own write returns after a refresh has already seen a later one.
	must.NoError(t, x.cacheReservation(ctx, key, ReasonApproved))
	expectReason("")
}
