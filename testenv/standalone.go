package testenv

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
)

// Database is a database server for one test. FAIRLEAD_TEST_DATABASE selects the kind, and the default is MariaDB.
type Database struct {
	// DSN is the DSN of the clouddriver database, for a user with all privileges. OpenDatabase accepts it.
	DSN string
	// MariaDB reports whether the server is MariaDB rather than MySQL or PostgreSQL.
	MariaDB bool
	// PID is the server's process ID, and Log is the path of its log.
	PID int
	Log string
}

// MySQL is like StartDatabase, but always starts MariaDB or MySQL.
func MySQL(t testing.TB, arguments ...string) *Database {
	t.Helper()
	if DefaultDatabase() == PostgresDatabase {
		return StartDatabase(t, MariaDBDatabase, arguments...)
	}
	return StartDatabase(t, DefaultDatabase(), arguments...)
}

// StartDatabase starts a server for one test, with a clouddriver database that contains only the cache table templates.
// kind is one of DatabaseKinds, and arguments are additional server arguments. Startup takes about a second, so tests
// that can share a server should be subtests. It skips the test if the server is unavailable.
func StartDatabase(t testing.TB, kind string, arguments ...string) *Database {
	t.Helper()
	ctx := t.Context()
	cache := openCache(t)
	server, err := newDatabase(kind, databaseDir(t), true, arguments)
	if err != nil {
		t.Fatal(err)
	}
	spec, err := server.install(ctx, cache)
	SkipIfMissing(t, "a database", err)
	p := startForTest(t, filepath.Join(t.TempDir(), "processes"), spec)
	if err := server.awaitReady(ctx, p); err != nil {
		t.Fatal(err)
	}
	return &Database{DSN: server.dsn(adminUser), MariaDB: kind == MariaDBDatabase, PID: p.PID, Log: p.Log}
}

// databaseDir returns a directory for one test's server. The test runner sets FAIRLEAD_TEST_DATABASE_DIR to a directory
// in memory.
func databaseDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp(os.Getenv("FAIRLEAD_TEST_DATABASE_DIR"), "fairlead-database-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// RowsChanged returns the number of rows inserted, changed or deleted in each table since the server started. It omits
// tables that were never written. Only MariaDB omits updates that changed nothing.
func (d *Database) RowsChanged(ctx context.Context) (map[string]int64, error) {
	return rowsChanged(ctx, d.DSN)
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
