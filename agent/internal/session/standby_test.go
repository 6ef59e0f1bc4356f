package session

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func standbyFrame(account string) *linkv1.SessionDown {
	return &linkv1.SessionDown{Frame: &linkv1.SessionDown_Detached{Detached: &linkv1.Detached{Account: account,
		Reason: "agent other has it"}}}
}

func TestStandby_StopsWatchesWithinRelistBudget(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, func(_ *Config, s *fakeBackend) {
		s.standbyCalls, s.listDuration = make(chan bool, 10), maxStandbyRelistTime
	})
	second, cluster := newTestAccount("b", "")
	cluster.standbyCalls, cluster.listDuration = make(chan bool, 10), maxStandbyRelistTime
	accounts := []Account{second}
	for _, served := range a.listAccounts() {
		accounts = append(accounts, served.Account)
	}
	must.NoError(t, a.SetAccounts(accounts, nil))
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.send(standbyFrame("a"), standbyFrame("b"))
	onStandby := func(account string) bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return !a.accounts[account].standby.since.IsZero()
	}
	must.Eventually(t, waitTimeout, "both accounts stand by", func() bool { return onStandby("a") && onStandby("b") })
	a.stopStandbyWatches(time.Now())
	if len(a.standbyCalls)+len(cluster.standbyCalls) > 0 {
		t.Error("watches stopped before the standby delay")
	}
	a.stopStandbyWatches(time.Now().Add(standbyDelay))
	a.stopStandbyWatches(time.Now().Add(standbyDelay))
	if len(a.standbyCalls)+len(cluster.standbyCalls) != 1 {
		t.Errorf("%d clusters stopped their watches, want 1", len(a.standbyCalls)+len(cluster.standbyCalls))
	}
	calls, account := a.standbyCalls, "a"
	if len(a.standbyCalls) == 0 {
		calls, account = cluster.standbyCalls, "b"
	}
	if !<-calls {
		t.Error("the first call was SetStandby(false)")
	}
	p.send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{Attached: &linkv1.Attached{Account: account,
		Epoch: 1}}})
	if must.Receive(t, waitTimeout, "the end of standby", calls) {
		t.Error("the cluster is still on standby")
	}
}
