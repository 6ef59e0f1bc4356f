package operations

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
)

// readWaitTimeout returns how long a read may wait for an account's agent, which is at most limit.
func readWaitTimeout(caller call.Caller, account accounts.Account, limit time.Duration) time.Duration {
	if account.IsConnected() {
		return limit
	}
	absence := time.Since(account.LastSeen)
	if caller.IsDeck && account.IsReconnecting {
		return min(limit, max(accounts.ReconnectTimeout-absence, 0))
	}
	if caller.IsDeck || absence > recentDisconnectPeriod {
		return 0
	}
	return limit
}
