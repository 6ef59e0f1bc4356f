package bridge_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
)

func TestConfigReload_ReportsInvalidFileUntilFixed(t *testing.T) {
	t.Parallel()
	c := bridgetest.NewConfig(t, storetest.Start(t).NewDatabase(t).DSN)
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
	reports := func(problem bool, metric string) func() bool {
		return func() bool {
			_, status := b.Post("/fairlead.admin.v1.AdminService/GetStatus", "{}")
			_, metrics := b.Get("http://" + c.Metrics.Address + "/metrics")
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
