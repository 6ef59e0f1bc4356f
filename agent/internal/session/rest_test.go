package session

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func standsBy(account string) *linkv1.SessionDown {
	return &linkv1.SessionDown{Frame: &linkv1.SessionDown_Detached{Detached: &linkv1.Detached{Account: account,
		Reason: "agent other has it"}}}
}

func TestAReplicaThatStandsByWatchesOnlyWhatItCannotListInTime(t *testing.T) {
	b := newBridge(t)
	a := start(t, b.address, func(_ *Config, s *scripted) {
		s.rests, s.listing = make(chan bool, 10), maxStandbyRelistTime
	})
	second, cluster := another("b", "")
	cluster.rests, cluster.listing = make(chan bool, 10), maxStandbyRelistTime
	accounts := []Account{second}
	for _, served := range a.listAccounts() {
		accounts = append(accounts, served.Account)
	}
	must.NoError(t, a.SetAccounts(accounts, nil))
	p := b.session()
	p.welcome(1 << 20)
	p.say(standsBy("a"), standsBy("b"))
	stands := func(account string) bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return !a.accounts[account].standby.since.IsZero()
	}
	must.Eventually(t, patience, "both accounts stand by", func() bool { return stands("a") && stands("b") })
	a.stopStandbyWatches(time.Now())
	if len(a.rests)+len(cluster.rests) > 0 {
		t.Error("watches stopped before the standby delay")
	}
	a.stopStandbyWatches(time.Now().Add(standbyDelay))
	a.stopStandbyWatches(time.Now().Add(standbyDelay))
	if len(a.rests)+len(cluster.rests) != 1 {
		t.Errorf("%d clusters stopped their watches, want 1", len(a.rests)+len(cluster.rests))
	}
	resting, account := a.rests, "a"
	if len(a.rests) == 0 {
		resting, account = cluster.rests, "b"
	}
	if !<-resting {
		t.Error("the first call was SetStandby(false)")
	}
	p.say(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{Attached: &linkv1.Attached{Account: account,
		Epoch: 1}}})
	if must.Receive(t, patience, "the end of standby", resting) {
		t.Error("the cluster is still on standby")
	}
}
