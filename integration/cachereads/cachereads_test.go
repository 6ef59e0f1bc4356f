// Package cachereads breaks the cache reads, the task repository and the web server of a real Clouddriver. The bridge
// must list each fault without a request from a user, and until the repair.
//
//	FAIRLEAD_TEST_SETUP=1 go test -v -timeout 30m ./integration/cachereads
package cachereads

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/testdb"
)

// stepTimeout allows for a busy machine. The tests of cacheprobe check the time limit with a fake clock.
const stepTimeout = 3 * time.Minute

type fixture struct {
	env *testenv.Env
	db  *sql.DB
	// stalledRequests occupy Clouddriver's worker threads.
	stalledRequests []net.Conn
}

type step func(*testing.T)

type fault struct {
	name           string
	inject, repair step
	// text is part of the expected problem.
	text string
}

func (f *fixture) faults() []fault {
	const alterUser = "ALTER USER " + testdb.ClouddriverUser + "@'127.0.0.1' "
	return []fault{
		{"locked user", f.script(alterUser+"ACCOUNT LOCK", "KILL USER "+testdb.ClouddriverUser),
			f.script(alterUser + "ACCOUNT UNLOCK"), "account is locked"},
		{"fake stalled replica",
			f.script("CREATE TRIGGER stall BEFORE UPDATE ON cats_v1_fairleadmarker FOR EACH ROW SET NEW.body = OLD.body"),
			f.script("DROP TRIGGER stall"), "cannot see the bridge's writes"},
		{"unreadable table", f.script("ALTER TABLE cats_v1_pod_rel RENAME COLUMN rel_id TO hidden"),
			f.script("ALTER TABLE cats_v1_pod_rel RENAME COLUMN hidden TO rel_id"), "incomplete: Unknown column"},
		{"locked table", f.script("LOCK TABLES cats_v1_pod WRITE"), f.script("UNLOCK TABLES"), "cannot read the cache"},
		{"missing task table", f.script("RENAME TABLE task_states TO hidden"),
			f.script("RENAME TABLE hidden TO task_states"), "cannot store tasks, so deployments fail: Table"},
		{"locked task table", f.script("LOCK TABLES tasks READ"), f.script("UNLOCK TABLES"), "cannot store tasks"},
		{"read-only tasks", f.script("SET GLOBAL read_only = 1"), f.script("SET GLOBAL read_only = 0"),
			"deployments fail: The MariaDB server is running with the --read-only"},
		{"stuck web server", f.occupyWebServer, f.releaseWebServer, "does not serve requests"},
		{"hung Clouddriver", func(t *testing.T) { must.NoError(t, f.env.Pause("clouddriver", 0)) },
			func(t *testing.T) { must.NoError(t, f.env.Resume("clouddriver", 0)) }, "has stopped reporting"},
		{"another namespace", f.setTableNamespace("green"), f.setTableNamespace(""), `in the table namespace ""`},
	}
}

func TestCacheReads_FailUntilRepaired(t *testing.T) {
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			f := start(t, version)
			for _, fault := range f.faults() {
				t.Run(fault.name, func(t *testing.T) {
					defer f.awaitPassedChecks(t)
					defer fault.repair(t)
					fault.inject(t)
					f.awaitProblem(t, fault.text)
				})
			}
			f.checkNoTasks(t)
		})
	}
}

func TestPolledCacheReads_FailUntilRepaired(t *testing.T) {
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			f := &fixture{env: testenv.UpForTest(t, testenv.Options{Clouddriver: version, Cache: testenv.RedisCache,
				WithoutKubectl: true, Cluster: testenv.EmbeddedCluster})}
			f.awaitPassedChecks(t)
			redis, err := net.Dial("tcp", f.env.CacheRedis)
			must.NoError(t, err)
			defer redis.Close()

			fmt.Fprint(redis, "ACL SETUSER default -@read\r\n")
			f.awaitProblem(t, "NOPERM")
			fmt.Fprint(redis, "ACL SETUSER default +@all\r\n")
			f.awaitPassedChecks(t)

			// The server now rejects writes, as a replica does.
			fmt.Fprint(redis, "CONFIG SET min-replicas-to-write 1\r\n")
			f.awaitProblem(t, "cannot store tasks, so deployments fail: NOREPLICAS")
			fmt.Fprint(redis, "CONFIG SET min-replicas-to-write 0\r\n")
			f.awaitPassedChecks(t)
		})
	}
}

func start(t *testing.T, version string) *fixture {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: version, Database: testenv.MariaDBDatabase,
		WithoutKubectl: true, Cluster: testenv.EmbeddedCluster, Configure: limitWebServer})
	db, err := testenv.OpenDatabase(env.MySQL.DSN)
	must.NoError(t, err)
	db.SetMaxOpenConns(1) // A table lock belongs to its connection.
	t.Cleanup(func() { _ = db.Close() })

	f := &fixture{env: env, db: db}
	f.script("CREATE TABLE IF NOT EXISTS cats_v1_pod LIKE cats_v1_resource_template",
		"CREATE TABLE IF NOT EXISTS cats_v1_pod_rel LIKE cats_v1_rel_template")(t)
	f.awaitPassedChecks(t)
	return f
}

func (f *fixture) script(statements ...string) step {
	return func(t *testing.T) {
		for _, statement := range statements {
			_, err := f.db.ExecContext(must.Context(t, stepTimeout), statement)
			must.NoError(t, err)
		}
	}
}

// checkNoTasks verifies that the probes have left no rows.
func (f *fixture) checkNoTasks(t *testing.T) {
	var rows int
	must.NoError(t, f.db.QueryRowContext(must.Context(t, stepTimeout),
		"SELECT (SELECT COUNT(*) FROM tasks) + (SELECT COUNT(*) FROM task_states)").Scan(&rows))
	if rows != 0 {
		t.Errorf("the task tables have %d rows", rows)
	}
}

// setTableNamespace restarts the bridge with another namespace. Clouddriver still finds all earlier rows.
func (f *fixture) setTableNamespace(namespace string) step {
	return func(t *testing.T) {
		file := filepath.Join(filepath.Dir(f.env.Bridges[0].AdminTokenFile), "fairlead-bridge.yml")
		content, err := os.ReadFile(file)
		must.NoError(t, err)
		var config map[string]any
		must.NoError(t, yaml.Unmarshal(content, &config))

		config["cache"] = map[string]any{"tableNamespace": namespace}
		content, err = yaml.Marshal(config)
		must.NoError(t, err)
		must.NoError(t, os.WriteFile(file, content, 0o600))
		must.NoError(t, f.env.Restart(t.Context(), "bridge", 0, true))
	}
}

func (f *fixture) awaitPassedChecks(t *testing.T) {
	startedAt := time.Now()
	for _, check := range []string{"database-shared", "clouddriver-tasks", "clouddriver-requests"} {
		_, err := scenario.AwaitFinding(must.Context(t, stepTimeout), f.env, check, "ok")
		must.NoError(t, err)
	}
	t.Logf("passed after %.0f s", time.Since(startedAt).Seconds())
}

func (f *fixture) awaitProblem(t *testing.T, text string) {
	startedAt := time.Now()
	admin, err := f.env.Bridges[0].AdminClient()
	must.NoError(t, err)
	must.NoError(t, testenv.Wait(must.Context(t, stepTimeout), func(ctx context.Context) error {
		status, err := admin.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
		if err != nil {
			return err
		}
		problems := strings.Join(status.Msg.GetProblems(), "\n")
		if !strings.Contains(problems, text) {
			return fmt.Errorf("got the problems %q, want %q", problems, text)
		}
		t.Logf("listed after %.0f s: %s", time.Since(startedAt).Seconds(), problems)
		return nil
	}))
}
