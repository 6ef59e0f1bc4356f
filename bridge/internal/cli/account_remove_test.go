package cli

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
)

// addInactiveAccount stores a dynamic account without assigning it to an agent.
func addInactiveAccount(t *testing.T, name string) {
	t.Helper()
	kubeconfig := writeTempFile(t, "kubeconfig", `{"current-context": "c",
"contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
"clusters": [{"name": "c", "cluster": {"server": "https://cluster.invalid"}}],
"users": [{"name": "u", "user": {"token": "test"}}]}`)
	expectOutput(t, "account add "+name+" --inactive --zone eu --kubeconfig "+kubeconfig, 0)
}

func TestAccountRemove_HandlesEveryKindOfAccount(t *testing.T) {
	t.Parallel()
	b, d := useBridge(t, "test")
	b.ConnectAgent(bridgetest.NewHello("agent-1", "a-live"))
	for _, name := range []string{"a-gone", "b-gone"} {
		d.ExecAndLog(t, `INSERT INTO fairlead_account (name, folded, declaration, facts, agent, last_seen, removing, revision)
VALUES ('`+name+`', '`+name+`', '{"name":"`+name+`"}', '{}', 'agent-2', 1000, FALSE, 1)`)
	}
	for _, name := range []string{"a-dynamic", "b-dynamic", "c-dynamic"} {
		addInactiveAccount(t, name)
	}
	awaitAccounts := func(want string) {
		t.Helper()
		b.WaitFor("the accounts are "+want, func() bool {
			out, _ := runCLI(t, "account list -o name")
			return strings.Join(strings.Fields(out), " ") == want
		})
	}
	const all = "a-dynamic a-gone a-live b-dynamic b-gone c-dynamic"
	awaitAccounts(all)

	expectOutput(t, "account remove a-dynamic", cmdutil.ExitUsage, "add --yes to confirm")
	expectOutput(t, "account remove a-gone a-dynamic --dry-run --yes", 0, "Would remove account a-gone",
		"Would remove 1 dynamic account")
	expectOutput(t, "account remove a-live --dry-run", 0, "agent agent-1 is still connected")
	expectOutput(t, "account remove nobody --dry-run", cmdutil.ExitNotFound)
	expectOutput(t, "account remove none-* --yes", cmdutil.ExitNotFound, "no disconnected account matches none-*")
	awaitAccounts(all)

	expectOutput(t, "account remove a-* --yes", 0, "Removed account a-gone", "skipped 1 dynamic account (a-dynamic)")
	awaitAccounts("a-dynamic a-live b-dynamic b-gone c-dynamic")
	expectOutput(t, "account remove b-gone b-dynamic b-gone --yes", 0, "Removed account b-gone", "b-dynamic changed deleted")
	expectOutput(t, "account remove a-* --include-dynamic --yes", 0, "a-dynamic changed deleted")
	expectOutput(t, "account remove c-dynamic --yes", 0)
	awaitAccounts("a-live")
	expectOutput(t, "account remove a-live --yes", 0, "agent agent-1 is still connected", "Removed account a-live")
}

func TestAccountRemove_ShowsConsequences(t *testing.T) {
	t.Parallel()
	b, _ := useBridge(t, "test")
	b.ConnectAgent(bridgetest.NewHello("agent-1", "shop-1", "shop-2", "shop-3"))
	b.WaitFor("the accounts are declared", func() bool {
		out, _ := runCLI(t, "account list -o name")
		return strings.Contains(out, "shop-3")
	})
	b.Token("shop-1")
	for name, definition := range map[string]string{
		"only":   `{accounts: [shop-1]}`,
		"all":    `{accounts: ["shop-*"]}`,
		"canary": `{accounts: ["shop-*"], waves: [{accounts: [shop-1]}]}`,
		"pair":   `{accounts: ["shop-*"], substitute: true, overrides: [{accounts: [shop-1, shop-2], values: {a: b}}]}`,
	} {
		expectOutput(t, "group create "+name+" --file "+writeTempFile(t, "group.yml", definition), 0)
	}
	expectOutput(t, "account remove shop-1 --dry-run", 0, "unknown whether one takes over")
	b.ReportAsFakePlugin(nil, "shop-1", "shop-2", "shop-3")

	want := []string{
		"No built-in account takes over",
		"Group only has no members left",
		"Group all keeps 2 members",
		"Every rollout of group canary fails",
		"still names the account in overrides[0]",
		"fairlead token revoke",
	}
	expectOutput(t, "account remove shop-1", cmdutil.ExitUsage, want...)
	expectOutput(t, "account remove shop-1 --dry-run", 0, want...)
	expectOutput(t, "account remove shop-1 --dry-run -o json", 0, `"dryRun"`, `"impacts"`, `"blocked"`, `"unused"`)
	expectOutput(t, "account remove shop-1 shop-2 --dry-run", 0, "Every rollout of group pair fails")
	expectOutput(t, "account remove shop-1 --yes", 0, want...)
}
