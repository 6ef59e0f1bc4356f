package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var rejectedSincePattern = regexp.MustCompile(
	`fairlead_bridge_account_unwell_seconds\{account="stranger",why="refused"\} ([0-9.e-]+)`)

// A rejected account has no row in the accounts table, so without this reporting only the agent's log would show it.
func TestRejectedAccount_IsReportedByAllBridges(t *testing.T) {
	t.Parallel()
	first, d := useBridge(t, "test")
	config := bridgetest.NewConfig(t, d.DSN)
	config.KeyFile, config.Name = first.Config.KeyFile, "two"
	second := bridgetest.Run(t, config)
	second.WaitForReady()
	metrics := func(b *bridgetest.Bridge) string {
		_, text := b.Get("http://" + b.Config.Metrics.Address + "/metrics")
		return text
	}
	isRejected := func(b *bridgetest.Bridge) bool {
		text := metrics(b)
		return strings.Contains(text, "fairlead_bridge_accounts_unwell{why=\"refused\"} 1\n") &&
			rejectedSincePattern.MatchString(text)
	}

	hello := bridgetest.NewHello("agent-1", "prod", "stranger")
	token := first.Token("prod*")
	agent := first.ConnectAgentWithToken(token, hello)
	for _, b := range []*bridgetest.Bridge{first, second} {
		b.WaitFor("the metrics report the rejection", func() bool { return isRejected(b) })
		bridgeFlags := " --bridge " + b.URL + " --token-file " + b.Config.Admin.TokenFile
		if out, _ := runCLI(t, "account list -o wide"+bridgeFlags); !strings.Contains(out, "Rejected") ||
			!strings.Contains(out, "declared by agent agent-1 but rejected: ") {
			t.Error(out)
		}
		if out, _ := runCLI(t, "account show stranger"+bridgeFlags); !strings.Contains(out, "warning  refused (") ||
			!strings.Contains(out, "remove the account from kubernetes.accounts") {
			t.Error(out)
		}
	}
	if out, _ := runCLI(t, "account list"); strings.Index(out, "stranger") > strings.Index(out, "prod") {
		t.Errorf("want the rejected account first:\n%s", out)
	}

	// After the agent moves to the other bridge, the rejection keeps its start time.
	since := func(bridge string) string {
		return strings.Join(d.QueryStrings(t, "SELECT since FROM fairlead_refused WHERE bridge = ?", bridge), " ")
	}
	before := since(first.Config.Name)
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{}}})
	agent = second.ConnectAgentWithToken(token, hello)
	first.WaitFor("the second bridge records the rejection", func() bool { return since("two") != "" })
	if after := since("two"); after != before {
		t.Errorf("rejected since %q, want %q as before the reconnect", after, before)
	}

	// The agent's configuration is fixed.
	agent.Send(&linkv1.SessionUp{
		Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Accounts: hello.GetAccounts()[:1]}}})
	for _, b := range []*bridgetest.Bridge{first, second} {
		b.WaitFor("the rejection is cleared", func() bool {
			return strings.Contains(metrics(b), "fairlead_bridge_accounts_unwell{why=\"refused\"} 0\n")
		})
	}
}
