package cli

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestAgentList_WarnsIfDatabaseIsUnreadable(t *testing.T) {
	t.Parallel()
	b, d := useBridge(t, "v1.0.0")
	b.ConnectAgent(bridgetest.NewHello("agent-1", "prod"))
	listedWithoutWarning := func() bool {
		out, _ := runCLI(t, "agent list")
		return strings.Contains(out, "agent-1") && !strings.Contains(out, "warning")
	}
	b.WaitFor("the agent is listed", listedWithoutWarning)
	d.ExecAndLog(t, "RENAME TABLE fairlead_agent TO away")
	out, code := runCLI(t, "agent list")
	if code != 0 || !strings.Contains(out, "agent-1") ||
		!strings.Contains(out, "warning: cannot read the database") {
		t.Errorf("exit code %d\n%s", code, out)
	}
	d.Exec(t, "RENAME TABLE away TO fairlead_agent")
	b.WaitFor("the warning is gone", listedWithoutWarning)
}

func TestAgents_AreSortedByName(t *testing.T) {
	t.Parallel()
	(&fakeBridge{agents: []*adminv1.Agent{{Agent: "zulu"}, {Agent: "alpha"}, {Agent: "zulu"}}}).start(t)
	expectExactOutput(t, "agent list -o name", "alpha\nzulu\n")
	expectOutput(t, "status", 0, "ACCOUNTS alpha - - - - zulu")
}
