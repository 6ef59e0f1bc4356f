package session

import (
	"maps"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestReplicaChecks_AskOldestSessionOfEachKey(t *testing.T) {
	keys := map[string]string{"unstored": "", "original": "a", "other": "b", "copy": "a", "replica": "a", "new": ""}
	describe := func(a *store.Agent) *linkv1.Agent {
		return &linkv1.Agent{Instance: a.SessionID, KeyId: keys[a.SessionID], ClusterMark: "mark-" + a.SessionID}
	}
	checks := replicaChecks{}
	checks.add([]*store.Agent{
		{SessionID: "copy", ConnectedAt: 4}, {SessionID: "unstored", ConnectedAt: 1},
		{SessionID: "other", ConnectedAt: 2}, {SessionID: "original", ConnectedAt: 3},
		{SessionID: "replica", ConnectedAt: 5}, {SessionID: "new", ConnectedAt: 6},
	}, describe)

	want := map[string]string{"copy": "mark-copy", "replica": "mark-replica"}
	if len(checks) != 1 || !maps.Equal(checks["original"].GetClusterMarks(), want) {
		t.Errorf("got %v, want only a check of %v by the original", checks, want)
	}
}
