package cli

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/uninstallcmd"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const (
	redisProfile    = "spinnaker.extensibility.plugins.Fairlead.Bridge.enabled: true\n"
	pollingSetting  = "cache: {mode: polling}"
	exitDataRemains = int(uninstallcmd.ExitDataRemains)
)

// useBridgeInMode starts a bridge in a cache mode, and points the CLI to it.
func useBridgeInMode(t *testing.T, dsn, mode string) *bridgetest.Bridge {
	t.Helper()
	c := bridgetest.NewConfig(t, dsn)
	c.Cache.Mode = mode
	b := bridgetest.Run(t, c)
	b.WaitForReady()
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", c.Admin.TokenFile)
	return b
}

// reportFakeSelfCheck sends the self-check of a fake plugin whose Clouddriver has the given cache.
func reportFakeSelfCheck(t *testing.T, b *bridgetest.Bridge, cache string) {
	t.Helper()
	request := connect.NewRequest(&clouddriverv1.GetStatusRequest{
		SelfCheck: &clouddriverv1.SelfCheck{CommandsVerified: true, Cache: cache}})
	_, err := b.PluginClient().GetStatus(t.Context(), request)
	must.NoError(t, err)
}

// addCachedAccount registers an account, and caches one pod for it.
func addCachedAccount(t *testing.T, d *storetest.DB, name string) {
	t.Helper()
	d.Exec(t, "CREATE TABLE IF NOT EXISTS cats_v1_pod LIKE cats_v1_resource_template")
	d.Exec(t, "CREATE TABLE IF NOT EXISTS cats_v1_pod_rel LIKE cats_v1_rel_template")
	d.Exec(t, "INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES (?, ?, '', '{}', 1)",
		"kubernetes.v2:infrastructure:pod:"+name+":shop:web", name+"/KubernetesCoreCachingAgent[1/1]")
	d.ExecAndLog(t, `INSERT INTO fairlead_account VALUES (?, ?, '{}', '{}', 'agent-1', 1000, FALSE, 1)`, name, name)
}

func waitForAccountInList(t *testing.T, b *bridgetest.Bridge, name string) {
	t.Helper()
	b.WaitFor("the account is listed", func() bool {
		out, _ := runCLI(t, "account list")
		return strings.Contains(out, name)
	})
}

// readSupportBundle runs "fairlead support-bundle", and returns the files by name.
func readSupportBundle(t *testing.T) map[string]string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "bundle.tgz")
	expectOutput(t, "support-bundle -f "+name, 0)
	file, err := os.Open(name)
	must.NoError(t, err)
	defer func() { _ = file.Close() }()
	unzipped, err := gzip.NewReader(file)
	must.NoError(t, err)
	files := map[string]string{}
	for archive := tar.NewReader(unzipped); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		must.NoError(t, err)
		content, err := io.ReadAll(archive)
		must.NoError(t, err)
		if strings.HasPrefix(string(content), "failed to collect") || strings.HasPrefix(string(content), "could not be") {
			t.Errorf("%s: %s", header.Name, content)
		}
		files[path.Base(header.Name)] = string(content)
	}
}

func TestMaintenance_InPollingMode(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	newEmptyDatabase := func(t *testing.T) *storetest.DB {
		d := server.NewDatabase(t)
		d.Exec(t, "DROP TABLE cats_v1_resource_template, cats_v1_rel_template")
		return d
	}
	redis := " --profile " + writeTempFile(t, "clouddriver.yml", redisProfile)

	t.Run("doctor without a bridge", func(t *testing.T) {
		d := newEmptyDatabase(t)
		polling := "doctor " + bridgeConfigFlag(t, d.DSN, pollingSetting)
		expectOutput(t, polling+redis, 0, "0 errors, 0 warnings", "mode polling", "only as fresh as Clouddriver's last poll")
		expectOutput(t, polling+" -o json", 0, `"cacheMode": "polling"`)
		// Each of these settings is an error or a warning in SQL mode.
		d.Exec(t, "CREATE TABLE cats_v1_blue_applications (id int)")
		expectOutput(t, "doctor "+bridgeConfigFlag(t, d.DSN, "cache: {mode: polling, maximumBodyBytes: 16000000}")+" "+
			profileFlags(t, "sql: {tableNamespace: blue, constraints.maxIdLength: 9}\nredis.cache.enabled: true\n"+
				"sql.connectionPools.default.jdbcUrl: jdbc:postgresql://db/other"), 0, "0 errors, 0 warnings")
		d.Exec(t, "DROP TABLE cats_v1_blue_applications")

		expectOutput(t, "doctor "+bridgeConfigFlag(t, d.DSN)+redis, cmdutil.ExitCheckFailed, "1 error, 0 warnings",
			"clouddriver-cache", "--cache-mode polling")
		const scan = `accounts: {dynamic: {scan: {stored: ["*"]}}}`
		expectOutput(t, "doctor "+bridgeConfigFlag(t, d.DSN, pollingSetting, scan)+redis, 0,
			"Clouddriver has no SQL database", "finds no accounts")
	})

	t.Run("a running bridge", func(t *testing.T) {
		d := newEmptyDatabase(t)
		b := useBridgeInMode(t, d.DSN, config.CacheModePolling)
		b.StartFakePlugin()
		b.WaitFor("the plugin without a self-check is reported", func() bool {
			out, _ := runCLI(t, "doctor")
			return strings.Contains(out, "has not reported Clouddriver's cache")
		})
		for _, cache := range []string{"sql", "redis"} {
			reportFakeSelfCheck(t, b, cache)
			expectOutput(t, "doctor"+redis, 0, "0 errors, 1 warning", "no accounts yet", "mode polling")
		}
		files := readSupportBundle(t)
		for _, name := range []string{"configuration.json", "status.json", "doctor.json"} {
			if !strings.Contains(files[name], `"polling"`) {
				t.Errorf("%s does not show the mode:\n%s", name, files[name])
			}
		}
		expectOutput(t, "upgrade check "+bridgeConfigFlag(t, d.DSN, pollingSetting), 0, "schema is up to date",
			"1 bridge is running")
	})

	t.Run("doctor with a bridge in SQL mode on Redis", func(t *testing.T) {
		b := useBridgeInMode(t, newEmptyDatabase(t).DSN, config.CacheModeSQL)
		reportFakeSelfCheck(t, b, "redis")
		expectOutput(t, "doctor", cmdutil.ExitCheckFailed, "1 error", `Clouddriver uses the "redis" cache`,
			"--cache-mode polling", "mode sql")
	})

	t.Run("uninstall keeps Clouddriver's rows", func(t *testing.T) {
		d := server.NewDatabase(t)
		b := useBridgeInMode(t, d.DSN, config.CacheModePolling)
		addCachedAccount(t, d, "prod")
		waitForAccountInList(t, b, "prod")
		expectOutput(t, "uninstall --accounts --yes", 0, "Removed account prod.", "In Redis, these are the keys",
			"FAIRLEAD_CACHE_MODE=polling fairlead uninstall --tables")
		must.NoError(t, b.Stop())
		addCachedAccount(t, d, "late")

		setEnv(t, "FAIRLEAD_DATABASE_DSN", d.DSN)
		setEnv(t, "FAIRLEAD_CACHE_MODE", "redis")
		expectOutput(t, "uninstall --tables --yes", 1, `cache.mode: invalid value "redis"`)
		setEnv(t, "FAIRLEAD_CACHE_MODE", "polling")
		expectOutput(t, "uninstall --check", exitDataRemains, "account late, still registered")
		expectOutput(t, "uninstall --tables --yes", 0, "In Redis, these are the keys", "No Fairlead data remains")
		if n := d.CountRows(t, "cats_v1_pod", "TRUE"); n != 2 {
			t.Errorf("%d of Clouddriver's 2 rows remain", n)
		}
	})
}
