package operations

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
)

func TestReadWaitTimeout_WaitsOnlyForAnAgentThatMayRespond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = time.Minute
		ago := func(d time.Duration) time.Time { return time.Now().Add(-d) }
		for name, c := range map[string]struct {
			account        accounts.Account
			pipeline, deck time.Duration
		}{
			"on another bridge": {accounts.Account{OtherBridges: []string{"other"}}, limit, limit},
			"reconnecting": {accounts.Account{LastSeen: ago(time.Second), IsReconnecting: true}, limit,
				accounts.ReconnectTimeout - time.Second},
			"recently disconnected": {accounts.Account{LastSeen: ago(recentDisconnectPeriod)}, limit, 0},
			"long disconnected":     {accounts.Account{LastSeen: ago(2 * recentDisconnectPeriod)}, 0, 0},
		} {
			for isDeck, want := range map[bool]time.Duration{false: c.pipeline, true: c.deck} {
				if got := readWaitTimeout(call.Caller{IsDeck: isDeck}, c.account, limit); got != want {
					t.Errorf("%s, from Deck %t: got %s, want %s", name, isDeck, got, want)
				}
			}
		}
	})
}
