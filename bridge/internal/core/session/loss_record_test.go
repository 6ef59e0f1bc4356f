package session

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

func TestLoss_OfOneAgentRepairsOnlyItsAccounts(t *testing.T) {
	c := &lossRecorder{recentLosses: map[string]recentLoss{"other": {processID: "small"}},
		agentMarkedAt: map[string]time.Time{}}
	for i := range 100 {
		c.recentLosses[fmt.Sprint(i)] = recentLoss{processID: "large"}
	}
	for _, want := range []int{1, 0} {
		if got := c.escalateLosses(); len(got) != want || c.needsFleetRepair.Load() {
			t.Errorf("agents = %v, fleet = %t, want only %d agents", got, c.needsFleetRepair.Load(), want)
		}
	}
}

func TestLoss_HandoverPeriodSurvivesReconnect(t *testing.T) {
	var h recentHandovers
	h.recordAttach("a", store.AttachResult{})
	h.recordAttach("a", store.AttachResult{Resumed: true})
	if !h.contains("a") {
		t.Error("a reconnect ended the period")
	}
	h.expire(time.Now().Add(lastPollPeriod))
	h.recordAttach("a", store.AttachResult{Resumed: true})
	if h.contains("a") {
		t.Error("a reconnect extended the period")
	}
}
