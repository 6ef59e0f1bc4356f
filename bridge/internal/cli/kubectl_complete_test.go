package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

func TestKubectl_CompletesAccountsAndGroups(t *testing.T) {
	t.Parallel()
	cfg := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	cfg.Accounts.Groups = []groupspec.Spec{
		{Name: "shops", Accounts: []string{"shop-*"}},
		{Name: "hidden", Accounts: []string{"none-*"}},
	}
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", b.Config.Admin.TokenFile)
	b.ConnectAgent(bridgetest.NewHello("agent", "shop-1"))
	var out string
	b.WaitFor("the account is completed", func() bool {
		out, _, _ = executeCLI(t, cobra.ShellCompRequestCmd, "kubectl", "")
		return strings.Contains(out, "shop-1\t")
	})
	if !strings.Contains(out, "shops\tgroup") || strings.Contains(out, "hidden") {
		t.Errorf("got completions %q, want the group shops and no hidden group", out)
	}
}
