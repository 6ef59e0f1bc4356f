package accounts

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

func TestJudgeFirstPoll(t *testing.T) {
	agentRows := cache.RetainedSweep{}
	polledRows := cache.RetainedSweep{PolledRows: 3}
	noRows := cache.RetainedSweep{IsComplete: true} // An empty account, or polling mode.

	for name, c := range map[string]struct {
		reported builtin.PollStatus
		rows     cache.RetainedSweep
		waited   time.Duration
		want     store.ReturnOutcome
	}{
		"polled":                    {builtin.PollSucceeded, polledRows, 0, store.ReturnPolled},
		"polled without rows":       {builtin.PollSucceeded, noRows, 0, store.ReturnPolled},
		"every kind is unreadable":  {builtin.PollSucceeded, agentRows, 0, store.ReturnPollFailed},
		"failed":                    {builtin.PollFailed, noRows, 0, store.ReturnPollFailed},
		"lost caching agent":        {builtin.PollPending, polledRows, time.Hour, store.ReturnConfirmed},
		"pending without rows":      {builtin.PollPending, noRows, time.Hour, store.ReturnConfirmed},
		"caching is disabled":       {builtin.PollDisabled, agentRows, 0, store.ReturnPollDisabled},
		"replica without a plugin":  {builtin.PollDisabled, polledRows, 0, store.ReturnPolled},
		"old plugin with rows":      {builtin.PollUnknown, polledRows, 0, store.ReturnPolled},
		"old plugin may write rows": {builtin.PollUnknown, agentRows, time.Second, store.ReturnConfirmed},
		"old plugin wrote no rows":  {builtin.PollUnknown, agentRows, time.Minute, store.ReturnPollUnknown},
		"old plugin without rows":   {builtin.PollUnknown, noRows, 0, store.ReturnPollUnknown},
	} {
		if got := judgeFirstPoll(store.ReturnConfirmed, c.reported, c.rows, c.waited); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if got := judgeFirstPoll(store.ReturnPolled, c.reported, c.rows, c.waited); got != store.ReturnPolled {
			t.Errorf("%s: a polled account became %q", name, got)
		}
	}
}
