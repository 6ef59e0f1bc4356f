package bridge_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// runWithConfigFile starts a bridge, and returns a function that replaces the optional settings in its file.
func runWithConfigFile(t *testing.T) (*bridgetest.Bridge, func(string)) {
	t.Helper()
	c := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	c.File = filepath.Join(t.TempDir(), "fairlead-bridge.yml")
	write := func(extra string) {
		t.Helper()
		content := fmt.Sprintf("keyFile: %q\ndatabase: {dsn: %q}\nplugin: {secretFile: %q}\nadmin: {tokenFile: %q}\n%s",
			c.KeyFile, c.Database.DSN, c.Plugin.SecretFile, c.Admin.TokenFile, extra)
		if err := os.WriteFile(c.File, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("")
	b := bridgetest.Run(t, c)
	b.WaitForReady()
	return b, write
}

func TestConfigReload_AppliesServiceAccountRules(t *testing.T) {
	t.Parallel()
	b, write := runWithConfigFile(t)
	var issuer config.Config
	token := bridgetest.AddFakeIssuer(t, &issuer, identity.TokenRule{})("agent", nil)
	rule, keys := issuer.Admin.OIDC[0], filepath.Join(t.TempDir(), "jwks.json")
	allow := func(accounts string) {
		write(fmt.Sprintf("agents: {serviceAccounts: [{issuer: %q, audience: %q, jwksFile: %q, subjects: [agent], "+
			"accounts: [%s]}]}", rule.Issuer, rule.Audience, keys, accounts))
	}
	isInvalid := func() bool {
		_, status := b.Post("/fairlead.admin.v1.AdminService/GetStatus", "{}")
		return strings.Contains(status, "is invalid, so the bridge is using its previous settings")
	}
	connect := func(account string) *bridgetest.Agent {
		agent := b.ConnectAgentWithToken(token, bridgetest.NewHello("agent-"+account, account))
		agent.WaitForFrame("the attach", func(f *linkv1.SessionDown) bool { return f.GetAttached() != nil })
		return agent
	}
	allow("a")
	b.WaitFor("the missing keys are reported", isInvalid)
	must.NoError(t, os.WriteFile(keys, []byte(rule.JWKS), 0o600))
	b.WaitFor("the keys are found", func() bool { return !isInvalid() })
	allow("")
	b.WaitFor("the invalid rule is reported", isInvalid)
	agent := connect("a")
	allow("a, b")
	agent.WaitForFrame("the drain", func(f *linkv1.SessionDown) bool { return f.GetDrain() != nil })
	agent = connect("b")
	write("")
	agent.WaitForFrame("the close", func(f *linkv1.SessionDown) bool {
		return f.GetClose().GetCode() == linkv1.Close_CODE_RETRY &&
			strings.Contains(f.GetClose().GetReason(), "agents.serviceAccounts")
	})
}

func TestConfigReload_ReportsInvalidFileUntilFixed(t *testing.T) {
	t.Parallel()
	b, write := runWithConfigFile(t)
	reports := func(problem bool, metric string) func() bool {
		return func() bool {
			_, status := b.Post("/fairlead.admin.v1.AdminService/GetStatus", "{}")
			_, metrics := b.Get("http://" + b.Config.Metrics.Address + "/metrics")
			return strings.Contains(status, "fairlead config check --bridge-config") == problem &&
				strings.Contains(metrics, "\nfairlead_bridge_config_valid "+metric)
		}
	}
	b.WaitFor("the file is valid", reports(false, "1"))
	write("cahce: {}\n")
	b.WaitFor("the file is reported as invalid", reports(true, "0"))
	write("")
	b.WaitFor("the file is valid again", reports(false, "1"))
}

func TestConfigReload_ReportsInvalidFileWhileWaitingForDatabase(t *testing.T) {
	t.Parallel()
	c := bridgetest.NewConfig(t, "bridge@tcp("+unreachable.Address(t)+")/clouddriver")
	c.File = filepath.Join(t.TempDir(), "fairlead-bridge.yml")
	must.NoError(t, os.WriteFile(c.File, []byte("cahce: {}\n"), 0o600))
	b := bridgetest.Run(t, c)
	b.WaitFor("the file is reported as invalid", func() bool {
		_, status := b.Post("/fairlead.admin.v1.AdminService/GetStatus", "{}")
		return strings.Contains(status, "fairlead config check --bridge-config")
	})
}
