package testenv

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
)

// Database is a MariaDB server for one test, or a MySQL server if FAIRLEAD_TEST_DATABASE is mysql.
type Database struct {
	// DSN is the go-sql-driver DSN of the clouddriver database, for a user with all privileges.
	DSN string
	// MariaDB reports whether the server is MariaDB rather than MySQL.
	MariaDB bool
	// PID is the server's process ID, and Log is the path of its log.
	PID int
	Log string
}

// MySQL starts a server for one test, with a clouddriver database that contains only the cache table templates.
// arguments are additional server arguments. Startup takes about a second, so tests that can share a server should be
// subtests. It skips the test if the server is unavailable.
func MySQL(t testing.TB, arguments ...string) *Database {
	t.Helper()
	ctx := t.Context()
	cache := openCache(t)
	dir := t.TempDir()
	server, err := newDatabase(filepath.Join(dir, "mysql"), true, arguments)
	if err != nil {
		t.Fatal(err)
	}
	spec, err := server.install(ctx, cache)
	SkipIfMissing(t, "a database", err)
	p := startForTest(t, filepath.Join(dir, "processes"), spec)
	if err := server.awaitReady(ctx, p); err != nil {
		t.Fatal(err)
	}
	return &Database{DSN: server.dsn(adminUser), MariaDB: !isMySQL(), PID: p.PID, Log: p.Log}
}

// RowsChanged returns the number of rows inserted, changed or deleted in each table since the server started. It omits
// tables that were never written. MySQL, unlike MariaDB, also counts updates that changed nothing.
func (d *Database) RowsChanged(ctx context.Context) (map[string]int64, error) {
	return rowsChanged(ctx, d.DSN)
}

func rowsChanged(ctx context.Context, dsn string) (map[string]int64, error) {
	db, err := sql.Open("mysql", dsn)
	if err != nil {
		return nil, err
	}
	defer func() { _ = db.Close() }()
	query := "SELECT TABLE_NAME, ROWS_CHANGED FROM information_schema.TABLE_STATISTICS WHERE TABLE_SCHEMA = ? AND ROWS_CHANGED > 0"
	if isMySQL() {
		query = "SELECT OBJECT_NAME, COUNT_INSERT + COUNT_UPDATE + COUNT_DELETE FROM performance_schema.table_io_waits_summary_by_table WHERE OBJECT_SCHEMA = ? AND COUNT_WRITE > 0"
	}
	rows, err := db.QueryContext(ctx, query, databaseName)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	changed := map[string]int64{}
	for rows.Next() {
		var table string
		var count int64
		if err := rows.Scan(&table, &count); err != nil {
			return nil, err
		}
		changed[table] = count
	}
	return changed, rows.Err()
}

// Cluster is a running control plane.
type Cluster struct {
	// Kubeconfig is the path of the admin kubeconfig.
	Kubeconfig string
	// Etcd is the URL of the cluster's etcd, which requires no credentials.
	Etcd string
	// PID is the control plane's process ID, and Log is the path of its log.
	PID int
	Log string

	prebuilt bool
}

// sharedCluster is the control plane that all tests of a process use.
var sharedCluster struct {
	sync.Mutex

	cluster *Cluster
	err     error
}

// Kube returns the control plane that all tests in the process share: an API server and controllers, without nodes. The
// first call starts it, which takes five seconds, and it stops when the process exits. Tests must use separate
// namespaces. Kube skips the test if no control plane is available.
func Kube(t testing.TB) *Cluster {
	t.Helper()
	sharedCluster.Lock()
	defer sharedCluster.Unlock()
	if sharedCluster.cluster == nil && sharedCluster.err == nil {
		sharedCluster.cluster, sharedCluster.err = startSharedCluster(t)
	}
	SkipIfMissing(t, "a cluster", sharedCluster.err)
	return sharedCluster.cluster
}

// RequirePinnedRelease skips a test whose expected result depends on the exact Kubernetes release in testenv/kube.
func (c *Cluster) RequirePinnedRelease(t testing.TB) {
	t.Helper()
	if c.prebuilt {
		t.Skipf("needs pinned Kubernetes: set %s=source, as make test-all does", build.ControlPlaneVariable)
	}
}

func startSharedCluster(t testing.TB) (*Cluster, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Minute) // a first build takes minutes
	defer cancel()
	cache := openCache(t)
	controlPlane, err := cache.ControlPlane(ctx)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "fairlead-kube-")
	if err != nil {
		return nil, err
	}
	plane, err := newControlPlane(filepath.Join(dir, "kube"))
	if err != nil {
		return nil, err
	}
	spec := plane.spec(controlPlane, filepath.Join(dir, "kube.log"))
	// The control plane removes its own directory, because it outlives the test process.
	spec.Args = append(spec.Args, "--remove="+dir)
	spec.DiesWithParent = true
	table, err := process.OpenTable(filepath.Join(dir, "processes"))
	if err != nil {
		return nil, err
	}
	p, err := table.Start(spec)
	if err != nil {
		return nil, err
	}
	if err := plane.awaitReady(ctx, p); err != nil {
		return nil, errors.Join(err, p.Kill(ctx))
	}
	return &Cluster{
		Kubeconfig: plane.kubeconfig(),
		Etcd:       "http://" + loopback(plane.etcdPort),
		PID:        p.PID,
		Log:        p.Log,
		prebuilt:   controlPlane.Prebuilt,
	}, nil
}

// startForTest starts a process that is stopped at the end of the test.
func startForTest(t testing.TB, dir string, spec process.Spec) *process.Process {
	t.Helper()
	table, err := process.OpenTable(dir)
	if err != nil {
		t.Fatal(err)
	}
	spec.DiesWithParent = true
	p, err := table.Start(spec)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := table.StopAll(context.Background(), 0); err != nil { // no grace period, because the data is discarded
			t.Error(err)
		}
	})
	return p
}

func openCache(t testing.TB) *build.Cache {
	t.Helper()
	cache, err := build.Open()
	if err != nil {
		t.Fatal(err)
	}
	cache.OnProgress = func(text string) { t.Log(text) }
	return cache
}
