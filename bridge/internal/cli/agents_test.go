package cli

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestTheListOfAgentsWarnsWhileTheDatabaseCannotBeRead(t *testing.T) {
	b, d := begin(t, "v1.0.0")
	b.Agent(bridgetest.Hello("agent-1", "prod"))
	current := func() bool {
		out, _ := typed(t, "agent list")
		return strings.Contains(out, "agent-1") && !strings.Contains(out, "warning")
	}
	b.Until("the agent is listed", current)
	d.Exec(t, "RENAME TABLE fairlead_agent TO away")
	out, code := typed(t, "agent list")
	if code != 0 || !strings.Contains(out, "agent-1") ||
		!strings.Contains(out, "warning: cannot read the database") {
		t.Errorf("exit code %d\n%s", code, out)
	}
	d.Exec(t, "RENAME TABLE away TO fairlead_agent")
	b.Until("the warning is gone", current)
}

func TestAgents_AreSortedByName(t *testing.T) {
	(&fakeBridge{agents: []*adminv1.Agent{{Agent: "zulu"}, {Agent: "alpha"}, {Agent: "zulu"}}}).start(t)
	expectExactOutput(t, "agent list -o name", "alpha\nzulu\n")
	expectOutput(t, "status", 0, "ACCOUNTS alpha - - - - zulu")
}
