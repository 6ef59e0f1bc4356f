package cacherepair

import (
	"fmt"
	"testing"
	"time"
	"unique"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestLoss_OfOneAgentRepairsOnlyItsAccounts(t *testing.T) {
	now := time.Now()
	c := &escalation{recentLosses: map[string]recentLoss{"other": {processID: "small", at: now}},
		agentMarkedAt: map[string]time.Time{}}
	for i := range 100 {
		c.recentLosses[fmt.Sprint(i)] = recentLoss{processID: "large", at: now}
	}
	for _, want := range []int{1, 0} {
		if got := c.decide(now); len(got) != want || c.needsFleetRepair.Load() {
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

// The bridge reports a repaired account as complete, so no row group may be left to compare.
func TestRepair_EndsOnlyAfterEveryRowGroupMatches(t *testing.T) {
	const applications = string(cats.Applications)
	for name, c := range map[string]struct {
		inSync map[string]bool
		want   bool
	}{
		"all match":                     {map[string]bool{applications: true, "pod": true}, true},
		"the agent's group differs":     {map[string]bool{applications: true, "pod": true, "service": false}, false},
		"a stored group is not checked": {map[string]bool{applications: true}, false},
		"applications are not checked":  {map[string]bool{"pod": true}, false},
	} {
		progress := Progress{InSync: map[unique.Handle[cats.Group]]bool{}}
		for kind, matches := range c.inSync {
			progress.InSync[unique.Make(cats.Group{Type: cats.Type(kind)})] = matches
		}
		r := &Attach{confirmations: repairConfirmations, storedGroups: []*linkv1.Group{{Type: "pod"}}}
		if r.confirm(time.Now(), nil, progress) {
			t.Errorf("%s: the repair ended before the stored row groups were read", name)
		}
		r.hasStoredGroups = true
		if got := r.confirm(time.Now(), nil, progress); got != c.want {
			t.Errorf("%s: the repair ended: %t", name, got)
		}
	}
}
