package session

import (
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestBackoff_FullBridgeOverridesBackoffOfOutage(t *testing.T) {
	c := &connection{closing: true,
		disconnectAction: link.Disconnect{Code: linkv1.Close_CODE_RETRY, RetryAfter: time.Second}}
	b := Backoff{BaseDelay: time.Second, MaxDelay: 2 * time.Minute, Multiplier: 2}
	for failures := range 20 {
		if delay, _ := b.nextDelay(failures, c.result(t.Context())); delay < time.Second || delay > 5*time.Second {
			t.Errorf("after %d failures, the agent waits %s", failures, delay)
		}
	}
}
