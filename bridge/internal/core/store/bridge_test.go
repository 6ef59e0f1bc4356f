package store_test

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestBridgeHeartbeat_CorrectsRestoredRow(t *testing.T) {
	t.Parallel()
	s, ctx := storetest.Migrated(t).Open(t), t.Context()
	restored := store.Bridge{Name: "b", Version: "old", Address: "10.0.0.1:9093", AgentAddress: "10.0.0.1:9091"}
	running := store.Bridge{Name: "b", Version: "new", Address: "10.0.0.2:9093", AgentAddress: "10.0.0.2:9091"}
	must.NoError(t, s.RegisterBridge(ctx, restored))
	must.NoError(t, s.RecordBridgeHeartbeat(ctx, running))

	list, err := s.Bridges(ctx)
	must.NoError(t, err)
	if len(list) != 1 {
		t.Fatalf("got the bridges %+v, want one", list)
	}
	got := list[0]
	got.StartedAt, got.HeartbeatAgeMillis = 0, 0
	if got != running {
		t.Errorf("got %+v, want %+v", got, running)
	}
}
