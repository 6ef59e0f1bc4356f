package cli

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
)

func TestFreeze_BlocksChangesUntilUnfreeze(t *testing.T) {
	t.Parallel()
	b, _ := useBridge(t, "test")
	b.ConnectAgent(bridgetest.NewHello("agent-1", "prod-eu", "prod-us", "test"))
	b.WaitFor("the accounts are known", func() bool {
		out, _ := runCLI(t, "account list")
		return strings.Count(out, "Connected") == 3
	})
	for _, c := range []struct {
		args string
		code int
		want []string
	}{
		{"freeze list", 0, []string{"No active freezes."}},
		{"freeze --for 2h --reason x", cmdutil.ExitUsage, []string{"missing argument ACCOUNT; usage: fairlead freeze ACCOUNT..."}},
		{"freeze prod-* --for 2h", cmdutil.ExitUsage, []string{"--reason is required"}},
		{"freeze prod-* --reason x", cmdutil.ExitUsage, []string{"--until or --for is required"}},
		{"freeze prod-* --reason x --for 2h --until 18:00", cmdutil.ExitUsage, []string{"[for until] were all set"}},
		{"freeze prod/eu --reason x --for 2h", cmdutil.ExitUsage, []string{`pattern "prod/eu" must not contain`}},
		{"freeze prod-* edge --for 2h10m --reason <b>incident</b>", 0, []string{"PATTERN  ACCOUNTS", "prod-*   2  ",
			"edge     0  ", `warning: "edge" matches no account`, "in 2h", "admin.tokenFile", "<b>incident</b>"}},
		{"account list", 0, []string{"prod-eu  Frozen   Connected", "test     Healthy  Connected", "frozen until "}},
		{"account show prod-eu", 0, []string{"changes are rejected until ", "by admin.tokenFile: <b>incident</b>",
			`lift it with "fairlead unfreeze 'prod-*'"`}},
		{"kubectl prod-eu -- delete pod x", 1, []string{`account "prod-eu" is frozen until `}},
		{"unfreeze prod-eu", cmdutil.ExitNotFound, []string{`covered by the freeze on "prod-*"`}},
		{"unfreeze prod-* edge", 0, []string{`Lifted the freeze on "prod-*".`, `Lifted the freeze on "edge".`}},
		{"freeze test --for 3h --reason x", 0, []string{"in 3h"}},
		{"freeze list -o name", 0, []string{"test\n"}},
		{"audit list -o wide", 0, []string{"account.freeze", "account.unfreeze", "reason=<b>incident</b>"}},
	} {
		out, code := runCLI(t, c.args)
		for _, want := range c.want {
			if code != c.code || !strings.Contains(out, want) {
				t.Errorf("fairlead %s: exit code %d, want %d and %q\n%s", c.args, code, c.code, want, out)
			}
		}
	}
	b.WaitFor("the rejected change is in the history", func() bool {
		out, _ := runCLI(t, "operations --outcome rejected -o wide")
		return strings.Contains(out, "delete") &&
			strings.Contains(out, "this command was not started. Reason: <b>incident</b>")
	})
}
