package console

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestSession_KeepsTeamLimits(t *testing.T) {
	user := identity.Identity{Role: identity.RoleAccountManager, Patterns: []string{"team-a-*"}, HasTeamLimits: true}
	cookie, err := json.Marshal(newSession(user, time.Time{}))
	must.NoError(t, err)
	var s session
	must.NoError(t, json.Unmarshal(cookie, &s))
	if !s.identity().ActsForTeam() {
		t.Errorf("the session %s has lost the limits of the user's team", cookie)
	}
}
