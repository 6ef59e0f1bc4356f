package session

import (
	"maps"
	"testing"
	"time"
)

func TestSessionTicker_VisitsOnlyAfterChangeOrDeadline(t *testing.T) {
	now := time.Now()
	deadline := now.Add(time.Minute)
	var revision uint64
	ticker := sessionTicker{
		tokenRevision: func() uint64 { return revision },
		schedules: map[*session]tickSchedule{
			{id: "token"}:    {dueAt: deadline},
			{id: "external"}: {dueAt: deadline, needsRevalidation: true},
		},
	}
	expectVisits := func(at time.Time, want map[string]bool) {
		t.Helper()
		needsTick := map[string]bool{}
		for _, v := range ticker.planRound(at) {
			needsTick[v.session.id] = v.needsTick
		}
		if !maps.Equal(needsTick, want) {
			t.Errorf("got %v, want %v", needsTick, want)
		}
	}

	revision++
	expectVisits(now, map[string]bool{"token": false, "external": false})
	expectVisits(now, map[string]bool{"external": false})
	expectVisits(deadline, map[string]bool{"token": true, "external": true})
}
