package session

import (
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestBackoff_UsesAdmissionDelayAfterWelcome(t *testing.T) {
	c := &connection{accepted: true, closing: true, startedAt: time.Now(),
		disconnectAction: link.Disconnect{Code: linkv1.Close_CODE_RETRY, RetryAfter: time.Second}}
	b := Backoff{BaseDelay: time.Second, MaxDelay: time.Minute, Multiplier: 2}

	delay, _ := b.nextDelay(10, c.result(t.Context()))
	if limit := (1 + maxAdmissionSpread) * time.Second; delay > limit {
		t.Errorf("the delay is %s, want at most %s", delay, limit)
	}
}
