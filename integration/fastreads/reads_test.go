// Package fastreads compares the plugin's fast reads with Clouddriver's own reads. Two real Clouddrivers share a
// database, and the second has fastReads: false.
package fastreads

import (
	"context"
	"database/sql"
	"os"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/internal/testing/seed"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// restrictedAccount is an agent account that testenv.DeveloperUser cannot read.
const restrictedAccount = "restricted"

var polledKinds = []string{"deployment", "replicaSet", "pod", "service", "networkPolicy"}

type fixture struct {
	*testenv.Env

	db *sql.DB
}

func forEachSetup(t *testing.T, options testenv.Options, test func(*testing.T, *fixture)) {
	options.Cluster, options.Clouddrivers, options.Bridges = testenv.EmbeddedCluster, 2, 2
	options.ConfigureEach = func(n int, config map[string]any) {
		section(config, "spinnaker", "extensibility", "plugins", "Fairlead.Bridge", "config")["fastReads"] = n == 0
	}
	for _, options.Clouddriver = range matrix.Select(t, testenv.Versions()) {
		for _, options.Database = range []string{testenv.MariaDBDatabase, testenv.PostgresDatabase} {
			t.Run(options.Clouddriver+"/"+options.Database, func(t *testing.T) {
				env := testenv.UpForTest(t, options)
				db, err := testenv.OpenDatabase(env.MySQL.DSN)
				must.NoError(t, err)
				t.Cleanup(func() { _ = db.Close() })
				f := &fixture{env, db}
				f.awaitReadPath(t, "ok")
				test(t, f)
			})
		}
	}
}

// section returns a nested map of a configuration, and creates it if necessary.
func section(config map[string]any, path ...string) map[string]any {
	for _, key := range path {
		if config[key] == nil {
			config[key] = map[string]any{}
		}
		config = config[key].(map[string]any)
	}
	return config
}

func (f *fixture) awaitReadPath(t *testing.T, level string) {
	t.Helper()
	_, err := scenario.AwaitFinding(must.Context(t, 3*time.Minute), f.Env, "fast-reads", level)
	must.NoError(t, err)
}

func (f *fixture) exec(t *testing.T, statement string) {
	t.Helper()
	_, err := f.db.ExecContext(t.Context(), statement)
	must.NoError(t, err)
}

// checkNoFallback fails if Clouddriver's own code has served a request, which would make a comparison meaningless.
func (f *fixture) checkNoFallback(t *testing.T) {
	t.Helper()
	log, err := os.ReadFile(f.Clouddriver.Log)
	must.NoError(t, err)
	if _, rest, found := strings.Cut(string(log), "fast read failed"); found {
		t.Fatalf("a fast read failed%.2000s", rest)
	}
	if _, rest, found := strings.Cut(string(log), "cannot reduce the cost"); found {
		t.Errorf("the plugin cannot reduce the cost%.300s", rest)
	}
}

func TestFastReads_MatchClouddriver(t *testing.T) {
	forEachSetup(t, testenv.Options{
		Stock: true, Fiat: true, ExtraClusters: []string{"east", "east-1", restrictedAccount},
		Permissions: map[string]testenv.Permissions{
			restrictedAccount: {Read: []string{testenv.OpsRole}, Write: []string{testenv.OpsRole}}},
		Configure: func(config map[string]any) {
			// By default, Spinnaker 1.26 polls kinds that the cluster does not have.
			section(config, "kubernetes")["accounts"].([]any)[0].(map[string]any)["kinds"] = polledKinds
			section(config, "sql", "agent", "poll")["intervalSeconds"] = 10
			section(config, "sql", "retries", "reads")["backoffMs"] = 1 // for missing tables
		},
	}, func(t *testing.T, f *fixture) {
		churn := newChurn(t, f.Env, seed.Rand(t))
		f.awaitAccounts(t, testenv.WriterUser, f.Clusters[0].Account, f.Clusters[0].StockAccount, restrictedAccount)
		t.Run("Fiat", func(t *testing.T) {
			if view := f.awaitAccounts(t, testenv.DeveloperUser, "east"); strings.Contains(view, restrictedAccount) {
				t.Errorf("the developer sees the account %s: %s", restrictedAccount, view)
			}
		})
		t.Run("pods in a shared namespace", func(t *testing.T) { f.comparePodChanges(t, churn) })
		t.Run("churn", func(t *testing.T) { f.compareDuringChurn(t, churn, 40) })
		t.Run("lost rows", func(t *testing.T) { f.compareAfterLoss(t, churn) })
		t.Run("single tables", func(t *testing.T) {
			must.NoError(t, f.Stop(t.Context(), "agent", eastCluster, true))
			f.checkHashesPreventRebuilds(t)
			f.compareTableRestores(t)
			must.NoError(t, f.Start(t.Context(), "agent", eastCluster))
		})
		t.Run("rows of an older bridge", func(t *testing.T) {
			// With an agent, the bridge would repair the account during the comparison.
			must.NoError(t, f.Stop(t.Context(), "agent", eastCluster, true))
			f.exec(t, "UPDATE fairlead_fence SET tracked_epoch = 0 WHERE account = 'east'")
			f.exec(t, "UPDATE cats_v1_clusters SET application = NULL WHERE id LIKE '%:east-1:%'")
			f.exec(t, "DELETE FROM cats_v1_pod WHERE id LIKE '%:east:%'")
			f.exec(t, "DELETE FROM cats_v1_clusters WHERE id LIKE '%:east:shop:%'")
			f.compareAll(t)
			must.NoError(t, f.Start(t.Context(), "agent", eastCluster))
		})
		t.Run("changes while the agent is down", func(t *testing.T) {
			must.NoError(t, f.Stop(t.Context(), "agent", 1, true))
			for range 10 {
				churn.change(t, 1)
			}
			f.compareAll(t)
			must.NoError(t, f.Start(t.Context(), "agent", 1))
			f.compareDuringChurn(t, churn, 5)
		})
		t.Run("released account", func(t *testing.T) {
			admin, err := f.Bridges[0].AdminClient()
			must.NoError(t, err)
			_, err = admin.ReleaseAccount(t.Context(),
				connect.NewRequest(&adminv1.ReleaseAccountRequest{Name: "east-1"}))
			must.NoError(t, err)
			f.compareAs(t, testenv.AdminUser, viewPaths()) // The Clouddrivers cache other users' accounts.
		})
		t.Run("missing bridge", func(t *testing.T) {
			must.NoError(t, f.Stop(t.Context(), "bridge", 0, true))
			f.compareDuringChurn(t, churn, 3)
			must.NoError(t, f.Start(t.Context(), "bridge", 0))
		})
		f.checkNoFallback(t)
		t.Run("unreadable revisions", func(t *testing.T) {
			f.exec(t, "ALTER TABLE fairlead_cache_revision RENAME TO hidden")
			f.compareAll(t)
			f.awaitReadPath(t, "warning")
		})
	})
}

// The delay between Clouddriver's retries is an hour here, so any read that is retried times out.
func TestFastReads_SkipMissingTables(t *testing.T) {
	forEachSetup(t, testenv.Options{WithoutKubectl: true, Configure: func(config map[string]any) {
		section(config, "sql", "retries", "reads")["backoffMs"] = time.Hour.Milliseconds()
	}}, func(t *testing.T, f *fixture) {
		account := f.Clusters[0].Account
		paths := append(viewPaths(), "/search?q=default&type=configMap", "/search?q=a_b&type=loadBalancers",
			"/serverGroups/"+account+"/default/Widget.example.com%20a", "/instances/"+account+"/default/pod%20a",
			"/securityGroups/"+account, "/kubernetes/loadBalancers/"+account+"/default/ingress%20a")
		readAll := func() {
			for _, path := range paths {
				_, err := f.read(must.Context(t, time.Minute), fast, testenv.AdminUser, path)
				must.NoError(t, err)
			}
		}
		readAll()
		newChurn(t, f.Env, seed.Rand(t))
		f.awaitAccounts(t, testenv.AdminUser, account)
		readAll()
		f.checkNoFallback(t)

		// Clouddriver's own code shows that the cause is present: it responds, except for a kind without a table.
		_, err := f.read(must.Context(t, time.Minute), builtIn, testenv.AdminUser, "/search?q=shop&type=instances")
		must.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err = f.read(ctx, builtIn, testenv.AdminUser, "/search?q=shop&type=serverGroups"); ctx.Err() == nil {
			t.Errorf("Clouddriver did not retry the read of a missing table: %v", err)
		}
	})
}
