package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/uninstallcmd"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
)

func TestUninstall_ReleasesAccountsAndRestoresDatabase(t *testing.T) {
	t.Parallel()
	d := storetest.Start(t).NewDatabase(t)
	for _, statement := range []string{
		"CREATE TABLE cats_v1_pod LIKE cats_v1_resource_template",
		"CREATE TABLE cats_v1_pod_rel LIKE cats_v1_rel_template",
		"INSERT INTO cats_v1_pod (id, agent, application, body_hash, body, last_updated) " +
			"SELECT CONCAT('kubernetes.v2:infrastructure:pod:', account, ':shop:web'), CONCAT(account, '/KubernetesCoreCachingAgent[1/1]'), NULL, '', '{}', 1 FROM (SELECT 'prod' AS account UNION SELECT 'late' UNION SELECT 'stock' UNION SELECT 'prod-2') a",
		"INSERT INTO cats_v1_pod_rel (uuid, id, rel_id, rel_agent, rel_type, last_updated) " +
			"SELECT RPAD(account, 26, '-'), CONCAT('kubernetes.v2:infrastructure:pod:', account, ':shop:web'), CONCAT('kubernetes.v2:infrastructure:service:', account, ':shop:web'), CONCAT('service:', account, '/KubernetesCoreCachingAgent[1/1]'), 'service', 1 FROM (SELECT 'prod' AS account UNION SELECT 'late' UNION SELECT 'stock') a",
	} {
		d.Exec(t, statement)
	}
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", b.Config.Admin.TokenFile)
	setEnv(t, "FAIRLEAD_DATABASE_DSN", d.DSN)
	run := func(args string, code int, wants ...string) {
		t.Helper()
		out, stderr, err := executeCLI(t, strings.Fields(args)...)
		got := 0
		if exit := cmdutil.SilentExitError(0); errors.As(err, &exit) {
			got = int(exit)
		} else if err != nil {
			got, out = 1, out+err.Error()
		}
		if got != code {
			t.Errorf("fairlead %s: exit code %d, want %d: %s%s", args, got, code, out, stderr)
		}
		for _, want := range wants {
			if !strings.Contains(out, want) {
				t.Errorf("fairlead %s: no %q in\n%s", args, want, out)
			}
		}
	}
	const row = `INSERT INTO fairlead_account VALUES (?, ?, '{}', '{}', 'agent-1', 1000, FALSE, 1)`
	d.ExecAndLog(t, row, "prod", "prod")
	b.WaitFor("the account is listed", func() bool {
		out, _, _ := executeCLI(t, "accounts", "list")
		return strings.Contains(out, "prod")
	})

	run("uninstall", 1, "at least one of the flags")
	run("uninstall --accounts --check", 1, "none of the others can be")
	run("uninstall --accounts", 1, "pass --yes")
	run("uninstall --tables --yes prod", 1, `"prod": only --check accepts account names`)
	run("uninstall --check", int(uninstallcmd.ExitDataRemains),
		"bridge test-bridge is still running", "account prod, in Clouddriver's cache: pod\n",
		"table fairlead_account", "table fairlead_schema")
	run("uninstall --tables --yes", 1, "bridges are still using this database (test-bridge)")

	run("uninstall --accounts --yes", 0, "Removed account prod (2 cache rows deleted)", "or removed 1 account.")
	run("uninstall --accounts --yes", 0, "Moved back or removed 0 accounts.")
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	// Simulate an account that an agent declared later, on a bridge that was then killed.
	d.ExecAndLog(t, row, "late", "late")
	run("uninstall --check", int(uninstallcmd.ExitDataRemains), "account late, in Clouddriver's cache: pod\n")
	d.Exec(t, "CREATE TABLE accounts (id varchar(255) PRIMARY KEY, type varchar(50), body longtext)")
	d.Exec(t, `INSERT INTO accounts VALUES ('sealed', 'kubernetes', '{"kubeconfigContents":"fairlead-sealed:sealed"}'), ('plain', 'kubernetes', '{"kubeconfigContents":"apiVersion: v1"}')`)
	run("uninstall --check", int(uninstallcmd.ExitDataRemains), "account sealed references a kubeconfig")
	run("uninstall --tables --yes", 1, "only copy of the kubeconfigs for sealed")
	d.Exec(t, "DROP TABLE accounts")
	run("uninstall --tables --yes", 0, "account late: deleted 2 cache rows and relationships", "No Fairlead data remains")
	run("uninstall --tables --yes", 0, "No Fairlead data remains")
	run("uninstall --check", 0)
	run("uninstall --check prod late", 0)
	run("uninstall --check stock", int(uninstallcmd.ExitDataRemains), "account stock, in Clouddriver's cache: pod")
	if left := d.QueryStrings(t, "SELECT id FROM cats_v1_pod ORDER BY id"); strings.Join(left,
		" ") != "kubernetes.v2:infrastructure:pod:prod-2:shop:web kubernetes.v2:infrastructure:pod:stock:shop:web" {
		t.Errorf("rows %v are left", left)
	}
	if left := d.QueryStrings(t, "SELECT rel_agent FROM cats_v1_pod_rel"); strings.Join(left,
		" ") != "service:stock/KubernetesCoreCachingAgent[1/1]" {
		t.Errorf("links of %v are left", left)
	}
	if left := d.QueryStrings(t,
		"SELECT table_name FROM information_schema.tables WHERE table_schema = "+d.Pick("DATABASE()", "current_schema()")+
			" ORDER BY table_name"); strings.Join(left, " ") != "cats_v1_pod cats_v1_pod_rel cats_v1_rel_template cats_v1_resource_template" {
		t.Errorf("tables %v are left", left)
	}

	closed := unreachable.Address(t)
	setEnv(t, "FAIRLEAD_DATABASE_DSN", "nobody:hunter2@tcp("+closed+")/clouddriver")
	run("uninstall --check", 1, closed)
	setEnv(t, "FAIRLEAD_DATABASE_DSN", "")
	run("uninstall --check", 1, "database.dsn: required setting is missing", "FAIRLEAD_DATABASE_DSN")
}
