package plugin

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestCommandResult_WaitsOnlyForAnExpectedAgent(t *testing.T) {
	expected := commandResult{err: &operations.DisconnectedError{IsAgentExpected: true}}
	notStarted := func(isLeaving bool) commandResult {
		return commandResult{outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_NOT_STARTED, Leaving: isLeaving}}
	}
	for name, c := range map[string]struct {
		args   string
		result commandResult
		want   bool
	}{
		"change":             {"delete deployment/web", expected, true},
		"read":               {"-o json get replicaSet", expected, true},
		"custom kinds":       {"-o json get customResourceDefinition", expected, false},
		"dead agent":         {"delete deployment/web", commandResult{err: &operations.DisconnectedError{}}, false},
		"member of a group":  {"-o json get replicaSet", notStarted(true), true},
		"agent that is busy": {"-o json get replicaSet", notStarted(false), false},
	} {
		var err error
		c.result.op, _, err = kubectl.Parse(strings.Fields(c.args), nil)
		must.NoError(t, err)
		if got := c.result.mayWaitForAgent(); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
