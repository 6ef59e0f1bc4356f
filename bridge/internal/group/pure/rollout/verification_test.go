package rollout

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestPolicy_StopsBridgeWithoutVerification(t *testing.T) {
	state := State{Outcome: Running, StartedWaveCount: 1, Policy: &Policy{MaxFailures: 2, Verifies: true},
		Members: []Member{{Name: "a", Wave: 1, Phase: Healthy, Changed: true}}}
	content, err := json.Marshal(state)
	must.NoError(t, err)
	var current State
	if must.NoError(t, json.Unmarshal(content, &current)); *current.Policy != *state.Policy {
		t.Errorf("got %+v from %s", current.Policy, content)
	}

	var older struct{ Policy struct{ MaxFailures int } }
	must.NoError(t, json.Unmarshal(content, &older))
	state.Policy = &Policy{MaxFailures: older.Policy.MaxFailures}
	m := Resume(time.Unix(1, 0), Config{}, state)
	if m.Next(time.Unix(1, 0)); m.State().Outcome != Stopped {
		t.Errorf("an older bridge continues from %s", content)
	}
}
