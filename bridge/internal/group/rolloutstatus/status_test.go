package rolloutstatus

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// In the journal, a rollout that waits for Fiat looks like a rollout whose bridge or Clouddriver has stopped.
func TestStatusReason_NamesFiatAsPossibleCauseOfStall(t *testing.T) {
	for _, state := range []string{string(rollout.Running), journal.StateInterrupted} {
		r := journal.Record{Row: store.Rollout{State: state, Bridge: "one", HeartbeatAge: time.Minute}}
		if _, reason := statusReason(&r); !strings.Contains(reason, "Fiat") {
			t.Errorf("%s: reason %q does not mention Fiat", state, reason)
		}
	}
}
