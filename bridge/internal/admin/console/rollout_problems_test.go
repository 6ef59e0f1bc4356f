package console_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestProblems_ListRolloutsThatLeftChangesBehind(t *testing.T) {
	t.Parallel()
	f := newTeamsFixture(t)
	f.connectTeamAgent("agent", "*", teamAccounts("mine-1"))
	f.saveGroup(`{"name":"shops","accounts":["mine-*"]}`)
	isListed := map[string]bool{"undone": false, "still-crashing": true, "days-old": true, "orphaned": true,
		"resumable": false}
	for id := range isListed {
		f.addStoppedRollout(id, "shops", "mine-1")
	}
	f.addCompleteRollback("undone", rollback.MemberRestored)
	f.addCompleteRollback("still-crashing", rollback.MemberUnhealthy)
	const update = `UPDATE fairlead_group_change SET state = ?, task = ?, seen = seen - ? WHERE id = ?`
	silence := (rollout.OwnerHeartbeatTimeout + time.Second).Milliseconds()
	f.db.Exec(t, update, "stopped", "", (72 * time.Hour).Milliseconds(), "days-old")
	f.db.Exec(t, update, "running", "", silence, "orphaned")
	f.db.Exec(t, update, "running", "task", silence, "resumable")

	for _, procedure := range []string{"GetStatus", "Diagnose", "ListGroupProblems"} {
		f.awaitResponse(procedure, "still-crashing")
		response := f.callAdmin(procedure, map[string]any{})
		for id, want := range isListed {
			if got := strings.Contains(response, "--rollout "+id); got != want {
				t.Errorf("%s lists the rollout %s: %t, want %t", procedure, id, got, want)
			}
		}
	}
	f.logIn(f.adminToken()).expectGet("/console/", http.StatusOK, "3 unresolved rollouts")
}

func (f teamsFixture) addCompleteRollback(rolloutID string, result rollback.MemberState) {
	f.t.Helper()
	report := &rollback.Report{RolloutID: rolloutID, State: rollback.Complete,
		Members: []rollback.MemberResult{{Name: "mine-1", State: result}}}
	plan, err := json.Marshal(journal.Summary{State: &rollout.State{Outcome: rollout.Complete}, Rollback: report})
	must.NoError(f.t, err)
	must.NoError(f.t, f.db.Open(f.t).CreateRollout(f.t.Context(), store.Rollout{ID: journal.RollbackID(rolloutID),
		Group: "shops", Verb: store.RollbackVerb, State: "complete", Plan: string(plan), EncryptedCommand: []byte{0}}))
}
