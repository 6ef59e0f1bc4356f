package metrics

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/session"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestCountOutdated_CountsEveryAgentOfABuild(t *testing.T) {
	current := session.Summary{Agent: &linkv1.Agent{Version: "v2.0.0", Capability: uint32(link.Current)}}
	oldVersion := session.Summary{Agent: &linkv1.Agent{Version: "v1.0.0", Capability: uint32(link.Current)}}

	sessions := []session.Summary{current, oldVersion, oldVersion, current}
	if got := countOutdated(sessions, "v2.0.0"); got != 2 {
		t.Errorf("got %d outdated agents, want 2", got)
	}
}
