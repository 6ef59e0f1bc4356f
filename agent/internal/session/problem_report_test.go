package session

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestProblemReport_IsRepeatedOnlyWhileStartupGateIsClosed(t *testing.T) {
	cfg := leaveConfig(unreachable.Address(t))
	cfg.ListProblems = func() []*linkv1.Problem {
		return []*linkv1.Problem{{Type: linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED, Account: "a"}}
	}
	for isGateClosed, want := range map[bool]int{false: 1, true: 3} {
		synctest.Test(t, func(t *testing.T) {
			s, err := New(cfg, nil)
			must.NoError(t, err)
			s.startupGate.reset(isGateClosed)
			ctx, cancel := context.WithTimeout(t.Context(), 2*problemPollInterval+time.Second)
			defer cancel()
			c := &connection{session: s, ctx: ctx, reportFrames: make(chan *linkv1.SessionUp, 10)}

			c.sendProblemReports()
			if got := len(c.reportFrames); got != want {
				t.Errorf("closed gate %t: sent %d reports, want %d", isGateClosed, got, want)
			}
		})
	}
}
