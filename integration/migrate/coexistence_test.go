package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// fakeSource is the source of a fake plugin with the Armory Scale Agent's plugin ID. It implements only documented
// behavior.
const fakeSource = "testdata/fakearmory/FakeArmoryPlugin.java"

const fakeManifest = `Plugin-Id: Armory.Kubesvc
Plugin-Version: 0.0.1
Plugin-Provider: fake
Plugin-Class: fakearmory.FakeArmoryPlugin
`

// While the Armory Scale Agent's plugin is enabled, Fairlead's plugin does nothing and the accounts in agent
// configurations wait. Once that plugin is disabled, the accounts are cached, although the Armory Scale Agent's tables
// still list them.
func TestPlugin_YieldsToArmoryPlugin(t *testing.T) {
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			s := newFixture(t, testenv.Options{Clouddriver: version, Cluster: testenv.EmbeddedCluster})
			// Keep this below ten minutes: after that long without a write to the Armory Scale Agent's tables, accounts
			// stop waiting even if our plugin never calls.
			ctx := must.Context(t, 8*time.Minute)
			s.reenroll(ctx)
			served := s.Clusters[0].Account
			s.installFakePlugin(ctx)
			s.setFakePluginEnabled(ctx, true)
			s.awaitAccounts(ctx, "of-the-fake")
			if err := s.checkNotListed(ctx, served); err != nil {
				t.Error("our plugin brings its accounts beside the other one: ", err)
			}
			log, err := os.ReadFile(s.Clouddriver.Log)
			must.NoError(t, err)
			if !strings.Contains(string(log), "Fairlead is disabled: the Armory.Kubesvc plugin is enabled") {
				t.Error("Clouddriver's log does not say why our plugin does nothing")
			}

			s.seedArmoryAccounts(ctx, testenv.KubesvcAccount{Name: "moved", Status: "ACTIVE", Agent: "spin-agent-1"})
			s.addAgentAccount("moved")
			must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
				output, err := s.command(ctx, "account show moved").CombinedOutput()
				if !strings.Contains(string(output), "the Armory Scale Agent still serves this account") {
					return errors.Join(err, fmt.Errorf("account moved does not wait: %s", output))
				}
				return nil
			}))
			if n := s.countCachedServices(ctx, "moved"); n != 0 {
				t.Errorf("%d rows are cached beside the Armory Scale Agent's", n)
			}

			s.setFakePluginEnabled(ctx, false)
			must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
				if s.countCachedServices(ctx, "moved") == 0 {
					return errors.New("Clouddriver is up, and nothing is cached of the account")
				}
				return nil
			}))
			s.awaitAccounts(ctx, "moved", served)
			must.NoError(t, s.checkNotListed(ctx, "of-the-fake"))
		})
	}
}

// installFakePlugin builds the fake plugin against the running Clouddriver's classes and installs it next to Fairlead's
// plugin.
func (s *fixture) installFakePlugin(ctx context.Context) {
	s.t.Helper()
	clouddriver, err := testenv.FindClouddriver(ctx, s.Clouddrivers[0].Version, s.t.Output())
	must.NoError(s.t, err)
	// An older compiler cannot read Clouddriver's class files.
	javac := filepath.Join(filepath.Dir(clouddriver.Java), "javac")
	classes, manifest := s.t.TempDir(), filepath.Join(s.t.TempDir(), "MANIFEST.MF")
	jar := filepath.Join(s.Dir(), "clouddriver", "plugins", "fake-armory.jar")
	must.NoError(s.t, os.WriteFile(manifest, []byte(fakeManifest), 0o600))
	for _, command := range [][]string{
		{javac, "--release=11", "-proc:none", "-d", classes, "-cp", clouddriver.ClassPath, fakeSource},
		{"jar", "cfm", jar, manifest, "-C", classes, "."},
	} {
		if out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
			s.t.Fatalf("%s: %v\n%s", command[0], err, out)
		}
	}
}

// setFakePluginEnabled restarts Clouddriver with the fake plugin enabled or disabled.
func (s *fixture) setFakePluginEnabled(ctx context.Context, enabled bool) {
	s.t.Helper()
	s.editYAML(filepath.Join(s.Dir(), "clouddriver", "config", "clouddriver.yml"), func(config map[string]any) {
		extensibility := config["spinnaker"].(map[string]any)["extensibility"].(map[string]any)
		extensibility["plugins"].(map[string]any)["Armory.Kubesvc"] = map[string]any{"enabled": enabled}
	})
	must.NoError(s.t, s.Restart(ctx, "clouddriver", 0, false))
}

// addAgentAccount adds a copy of the first account to the agent's configuration under a new name.
func (s *fixture) addAgentAccount(name string) {
	s.t.Helper()
	s.editYAML(s.Agents[0].Config, func(config map[string]any) {
		kubernetes := config["kubernetes"].(map[string]any)
		accounts := kubernetes["accounts"].([]any)
		another := maps.Clone(accounts[0].(map[string]any))
		another["name"] = name
		kubernetes["accounts"] = append(accounts, another)
	})
}

func (s *fixture) editYAML(file string, change func(map[string]any)) {
	s.t.Helper()
	content, err := os.ReadFile(file)
	must.NoError(s.t, err)
	var config map[string]any
	must.NoError(s.t, yaml.Unmarshal(content, &config))
	change(config)
	content, err = yaml.Marshal(config)
	must.NoError(s.t, err)
	must.NoError(s.t, os.WriteFile(file, content, 0o600))
}

// countCachedServices returns the number of an account's Services in Clouddriver's tables. Every cluster has at least
// one Service.
func (s *fixture) countCachedServices(ctx context.Context, account string) (n int) {
	s.t.Helper()
	err := s.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM cats_v1_service WHERE agent LIKE ?",
		account+"/%").Scan(&n)
	if mysqlErr := (*mysql.MySQLError)(nil); errors.As(err, &mysqlErr) && mysqlErr.Number == 1146 {
		return 0 // the table does not exist yet
	}
	must.NoError(s.t, err)
	return n
}

// awaitAccounts waits until Clouddriver lists the accounts.
func (s *fixture) awaitAccounts(ctx context.Context, accounts ...string) {
	s.t.Helper()
	must.NoError(s.t, testenv.Wait(ctx, func(ctx context.Context) error {
		names, err := s.REST().Accounts(ctx)
		for _, account := range accounts {
			if err == nil && !slices.Contains(names, account) {
				err = fmt.Errorf("Clouddriver lacks account %s, and has %v", account, names)
			}
		}
		return err
	}))
}
