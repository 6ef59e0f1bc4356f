package operations

import (
	"context"
	"errors"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// fakeModeStore is an in-memory ModeStore that a test can make unavailable.
type fakeModeStore struct {
	list        []store.OperationMode
	unavailable bool
}

func (r *fakeModeStore) OperationModes(context.Context) ([]store.OperationMode, error) {
	if r.unavailable {
		return nil, errors.New("away")
	}
	return append([]store.OperationMode(nil), r.list...), nil
}

func (r *fakeModeStore) SetOperationMode(_ context.Context, pattern, mode string) error {
	if r.unavailable {
		return errUnavailable
	}
	r.list = append(r.list, store.OperationMode{Pattern: pattern, Mode: mode})
	return nil
}

func TestModes_LongestPatternWins(t *testing.T) {
	database := &fakeModeStore{list: []store.OperationMode{{Pattern: "*", Mode: ModeFailover},
		{Pattern: "prod-*", Mode: ModeDistributed}, {Pattern: "prod-eu", Mode: ModeFailover}}}
	m := NewModes(database, ModeDistributed)
	if !m.IsDistributed("test") {
		t.Error("want the default mode before the first refresh")
	}
	if err := m.Refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	for account, want := range map[string]bool{"test": false, "prod-us": true, "prod-eu": false} {
		if m.IsDistributed(account) != want {
			t.Errorf("%s: distributed is %v", account, !want)
		}
	}
	if err := m.Set(t.Context(), "test", ModeDistributed); err != nil || !m.IsDistributed("test") {
		t.Errorf("Set did not take effect immediately: %v", err)
	}
	database.unavailable, database.list = true, nil
	if err := m.Set(t.Context(), "test", ModeFailover); !errors.Is(err, errUnavailable) {
		t.Errorf("got %v, want the error of the write", err)
	}
	if err := m.Refresh(t.Context()); err == nil || !m.IsDistributed("prod-us") {
		t.Errorf("want the last known modes during an outage: %v", err)
	}
}
