package metrics

import (
	"fmt"
	"testing"
	"time"
)

func TestLongestUnhealthy_RejectedAccountsDoNotHideOthers(t *testing.T) {
	for _, c := range []struct{ rejected, disconnected, wantRejected, wantDisconnected int }{
		{500, 10, 90, 10}, {500, 500, 50, 50}, {10, 500, 10, 90}, {3, 4, 3, 4}, {0, 500, 0, 100}, {500, 0, 100, 0},
	} {
		var list []unhealthyAccount
		for n := range c.rejected {
			list = append(list, unhealthyAccount{fmt.Sprint("declared-", n), "refused", time.Unix(int64(n), 0)})
		}
		for n := range c.disconnected {
			list = append(list, unhealthyAccount{fmt.Sprint("account-", n), "agent_away", time.Unix(int64(10_000+n),
				0)})
		}
		got := map[string]int{}
		for _, u := range longestUnhealthy(list) {
			got[u.reason]++
		}
		if got["refused"] != c.wantRejected || got["agent_away"] != c.wantDisconnected {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
