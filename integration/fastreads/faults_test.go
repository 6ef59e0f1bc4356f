package fastreads

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/testdb"
)

const (
	applicationsPath = "/applications?restricted=false"
	// stallTimeout is well above the plugin's network timeout.
	stallTimeout = 2 * time.Minute
)

type faultFixture struct {
	fixture

	proxy *queryProxy
}

func TestFastReads_IsolateDatabaseFaults(t *testing.T) {
	for _, version := range matrix.Select(t, testenv.Versions()) {
		for _, database := range []string{testenv.MariaDBDatabase, testenv.PostgresDatabase} {
			t.Run(version+"/"+database, func(t *testing.T) {
				f := startBehindProxy(t, version, database)
				t.Run("failed queries", f.checkFailedQueries)
				t.Run("stalled query", f.checkStalledQuery)
				if database == testenv.PostgresDatabase {
					t.Run("locked table", f.checkLockedTable)
				}
				if hasAccountStorage(version) {
					t.Run("stalled account load", f.checkStalledAccountLoad)
				}
				t.Run("locked bridge tables", f.checkLockedBridgeTables)
			})
		}
	}
}

func hasAccountStorage(version string) bool {
	return version != "1.26" && version != "1.27"
}

// pollStoredAccounts makes Clouddriver load its stored accounts each second, with the settings of the default pool.
func pollStoredAccounts(config map[string]any) {
	pools := section(config, "sql", "connectionPools")
	pool := maps.Clone(section(pools, "default"))
	delete(pool, "default")
	pools["accounts"] = pool

	section(config, "account", "storage")["enabled"] = true
	section(config, "account", "storage", "kubernetes")["enabled"] = true
	section(config, "credentials", "poller")["enabled"] = true
	section(config, "credentials", "poller", "types", "kubernetes")["reloadFrequencyMs"] = 1000
}

func startBehindProxy(t *testing.T, version, database string) *faultFixture {
	t.Helper()
	f := &faultFixture{proxy: startQueryProxy(t)}
	f.Env = testenv.UpForTest(t, testenv.Options{
		Cluster: testenv.EmbeddedCluster, Clouddriver: version, Database: database, WithoutKubectl: true,
		Configure: func(config map[string]any) {
			if err := f.proxy.intercept(section(config, "sql", "connectionPools", "default")); err != nil {
				t.Error(err)
			}
			pollStoredAccounts(config)
		},
	})
	f.awaitReadPath(t, "ok")
	newChurn(t, f.Env, seed.Rand(t))
	f.awaitViews(t)
	f.checkNoFallback(t)
	return f
}

// clusterPaths returns views that read the table of clusters. Clouddriver's own code serves the last one.
// It omits /applications/NAME, whose controller hides each failure in older releases.
func (f *faultFixture) clusterPaths() []string {
	return []string{applicationsPath, "/applications/shop/serverGroups",
		"/applications/shop/clusters/" + f.Clusters[0].Account}
}

// readViews returns an error unless each view shows the workload of the application "shop".
func (f *faultFixture) readViews(ctx context.Context) error {
	for _, path := range f.clusterPaths() {
		view, err := f.read(ctx, fast, testenv.AdminUser, path)
		if err != nil {
			return err
		}
		if !strings.Contains(view, "deployment w0") {
			return fmt.Errorf("%s lacks the workload: %.500s", path, view)
		}
	}
	return nil
}

func (f *faultFixture) awaitViews(t *testing.T) {
	t.Helper()
	must.NoError(t, testenv.Wait(must.Context(t, 3*time.Minute), f.readViews))
}

func isServerError(err error) bool {
	status, ok := errors.AsType[*testenv.StatusError](err)
	return ok && status.Code >= http.StatusInternalServerError
}

func (f *faultFixture) checkFailedQueries(t *testing.T) {
	f.proxy.failAll("cats_v1_clusters")
	for _, path := range append(f.clusterPaths(), "/search?type=clusters&q=shop") {
		view, err := f.read(must.Context(t, stallTimeout), fast, testenv.AdminUser, path)
		if !isServerError(err) {
			t.Errorf("%s = %.200q, %v; want a server error", path, view, err)
		}
	}

	const otherProviderPath = "/applications/shop/clusters/aws-prod"
	view, err := f.read(must.Context(t, stallTimeout), fast, testenv.AdminUser, otherProviderPath)
	if view != http.StatusText(http.StatusNotFound) {
		t.Errorf("%s = %.200q, %v; want the answer of the other providers", otherProviderPath, view, err)
	}

	f.proxy.failAll("")
	f.awaitViews(t)
}

func (f *faultFixture) checkStalledQuery(t *testing.T) {
	ctx := must.Context(t, stallTimeout)
	query := f.proxy.stallNext("slot = 1025")
	stalledResult := make(chan error, 1)
	go func() {
		_, err := f.read(ctx, fast, testenv.AdminUser, applicationsPath)
		stalledResult <- err
	}()
	must.Receive(t, stallTimeout, "the query", query.started)

	must.NoError(t, f.readViews(ctx))
	if len(query.abandoned) > 0 {
		t.Error("other requests waited for the stalled query")
	}

	must.Receive(t, stallTimeout, "the end of the stalled connection", query.abandoned)
	must.NoError(t, <-stalledResult) // Clouddriver's own code has served the request.
	must.NoError(t, f.readViews(ctx))
}

// checkLockedTable verifies that a fast read that gives up leaves no session behind in PostgreSQL, and that its request
// then waits for the table, as it does without the plugin.
func (f *faultFixture) checkLockedTable(t *testing.T) {
	ctx := must.Context(t, stallTimeout)
	db, err := testenv.OpenDatabase(f.MySQL.DSN)
	must.NoError(t, err)
	defer db.Close()
	lock, err := db.BeginTx(ctx, nil)
	must.NoError(t, err)
	defer func() { _ = lock.Rollback() }()
	_, err = lock.ExecContext(ctx, "LOCK TABLE cats_v1_clusters")
	must.NoError(t, err)

	result := make(chan error, 1)
	go func() { result <- f.readViews(ctx) }()
	// The fast read gives up after 25 seconds. The probe keeps starting queries.
	time.Sleep(40 * time.Second)
	var abandoned int
	must.NoError(t, db.QueryRowContext(ctx, "SELECT COUNT(*) FROM pg_stat_activity WHERE usename = '"+
		testdb.ClouddriverUser+"' AND query LIKE 'SELECT %' AND wait_event_type = 'Lock' "+
		"AND query_start < now() - interval '30 seconds'").Scan(&abandoned))
	if abandoned > 0 {
		t.Errorf("%d abandoned sessions still wait for the lock", abandoned)
	}

	must.NoError(t, lock.Rollback())
	must.NoError(t, <-result)
}

// checkLockedBridgeTables verifies that Clouddriver's own code serves the views while the bridge's tables are locked.
func (f *faultFixture) checkLockedBridgeTables(t *testing.T) {
	ctx := must.Context(t, stallTimeout)
	db, err := testenv.OpenDatabase(f.MySQL.DSN)
	must.NoError(t, err)
	defer db.Close() // MySQL releases the lock with the connection.
	lock, err := db.BeginTx(ctx, nil)
	must.NoError(t, err)
	defer func() { _ = lock.Rollback() }()
	statement := "LOCK TABLES fairlead_fence WRITE"
	if testenv.IsPostgresDSN(f.MySQL.DSN) {
		statement = "LOCK TABLE fairlead_fence"
	}
	_, err = lock.ExecContext(ctx, statement)
	must.NoError(t, err)

	must.NoError(t, f.readViews(ctx))
}

func (f *faultFixture) checkStalledAccountLoad(t *testing.T) {
	query := f.proxy.stallNext("from accounts")
	must.Receive(t, stallTimeout, "a load of the stored accounts", query.started)
	must.Receive(t, stallTimeout, "the end of the stalled connection", query.abandoned)
	must.NoError(t, f.readViews(must.Context(t, stallTimeout)))
}
