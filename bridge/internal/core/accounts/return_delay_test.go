package accounts

import (
	"reflect"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

func TestDelayedReturns_ListsOverdueVisibleAccounts(t *testing.T) {
	now := time.Now()
	minuteAgo := now.Add(-time.Minute).UnixMilli()
	r := &Registry{returns: map[string]store.AccountReturn{
		"stuck":    {Phase: store.PhaseSwitching, Since: minuteAgo},
		"hidden":   {Phase: store.PhaseSwitching, Since: minuteAgo},
		"new":      {Phase: store.PhaseSwitching, Since: now.UnixMilli()},
		"draining": {Phase: store.PhaseDraining, Since: minuteAgo},
		"polling":  {Phase: store.PhaseSweeping, Outcome: store.ReturnConfirmed, Since: minuteAgo},
		"lost":     {Phase: store.PhaseSweeping, Outcome: store.ReturnConfirmed},
		"failing":  {Phase: store.PhaseSweeping, Outcome: store.ReturnPollFailed},
		"unknown":  {Phase: store.PhaseSweeping, Outcome: store.ReturnPollUnknown},
		"polled":   {Phase: store.PhaseSweeping, Outcome: store.ReturnPolled},
		"uncached": {Phase: store.PhaseSweeping, Outcome: store.ReturnPollDisabled},
		"removed":  {Phase: store.PhaseSweeping, Outcome: store.ReturnWithoutBuiltIn},
	}}

	got := r.DelayedReturns(now, func(name string) bool { return name != "hidden" })
	want := map[store.ReturnPhase][]string{
		store.PhaseSwitching: {"stuck"},
		store.PhaseSweeping:  {"failing", "lost", "unknown"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
