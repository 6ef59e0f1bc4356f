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
		"returned": {Phase: store.PhaseSweeping},
	}}

	got := r.DelayedReturns(now, func(name string) bool { return name != "hidden" })
	if want := (map[store.ReturnPhase][]string{store.PhaseSwitching: {"stuck"}}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
