package problems

import (
	"bytes"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

const (
	databaseSubject = "database"
	diskBytes       = 256 << 20
	// slowDatabaseDelay is added in each direction.
	slowDatabaseDelay = 150 * time.Millisecond
)

// databaseSession is one connection of the database's administrator.
type databaseSession struct {
	t  *testing.T
	db *sql.DB
}

func (c *testCase) connect() databaseSession {
	db, err := testenv.OpenDatabase(c.env.MySQL.DSN)
	must.NoError(c.t, err)
	db.SetMaxOpenConns(1)
	c.t.Cleanup(func() { _ = db.Close() })
	return databaseSession{c.t, db}
}

// script returns a function that runs the statements.
func (s databaseSession) script(statements ...string) func() {
	return func() {
		for _, statement := range statements {
			_, err := s.db.ExecContext(must.Context(s.t, time.Minute), statement)
			must.NoError(s.t, err)
		}
	}
}

func (s databaseSession) updateRow(statement string, arguments ...any) {
	result, err := s.db.ExecContext(s.t.Context(), statement, arguments...)
	must.NoError(s.t, err)
	if count, err := result.RowsAffected(); err != nil || count != 1 {
		s.t.Fatalf("%s changed %d rows, want 1: %v", statement, count, err)
	}
}

// createServices adds resources that the bridges must write to the cache. Each has 5 KB and fits into one page,
// because MariaDB can crash if the disk has no space for a longer row.
func (c *testCase) createServices(count int) {
	for i := range count {
		labels := map[string]string{}
		for range 80 {
			labels[rand.Text()] = rand.Text()
		}
		_, err := c.agents[0].kube.CoreV1().Services("default").Create(c.t.Context(), &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("large-%s-%d", c.id, i), Labels: labels},
			Spec:       corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone},
		}, metav1.CreateOptions{})
		must.NoError(c.t, err)
	}
}

func databaseDown(c *testCase) fault {
	return fault{subject: databaseSubject, inject: func() { c.stop("mysql", 0) },
		repair: func() { c.start("mysql", 0) }}
}

func databaseReadOnly(c *testCase) fault {
	db := c.connect()
	return fault{subject: databaseSubject, inject: db.script("SET GLOBAL read_only = ON"),
		repair: db.script("SET GLOBAL read_only = OFF")}
}

// databasePrivilegesRevoked also closes the bridges' connections, because a connection keeps its privileges. The
// bridges must recover without that help.
func databasePrivilegesRevoked(c *testCase) fault {
	db := c.connect()
	return fault{subject: databaseSubject, repair: db.script("GRANT ALL ON clouddriver.* TO fairlead@'127.0.0.1'"),
		inject: db.script("REVOKE INSERT, UPDATE, DELETE ON clouddriver.* FROM fairlead@'127.0.0.1'",
			"KILL USER fairlead")}
}

// cacheTablesLocked holds the lock that mysqldump takes by default.
func cacheTablesLocked(c *testCase) fault {
	db := c.connect()
	return fault{subject: databaseSubject, repair: db.script("UNLOCK TABLES"), inject: func() {
		db.script("LOCK TABLES cats_v1_service READ")()
		c.createServices(1)
	}}
}

func databaseSlow(c *testCase) fault {
	return fault{subject: databaseSubject, repair: func() { c.databaseProxy.SetFaults(faultnet.Faults{}) },
		inject: func() { c.databaseProxy.SetFaults(faultnet.Faults{Delay: slowDatabaseDelay}) }}
}

// databaseDistant adds a latency to each statement. A rollout of many manifests must succeed despite that latency.
func databaseDistant(c *testCase) fault {
	group := c.ownGroup()
	apply := func() error {
		var manifests bytes.Buffer
		for i := range 500 {
			fmt.Fprintf(&manifests, "---\napiVersion: v1\nkind: ConfigMap\n"+
				"metadata: {name: settings-%d, namespace: default}\ndata: {release: %q}\n", i, rand.Text())
		}
		_, err := c.cli(must.Context(c.t, stepTimeout), c.env.Bridges[0], &manifests,
			"kubectl", group, "--", "apply", "-o", "json", "-f", "-")
		return err
	}
	must.NoError(c.t, apply())
	var rollout errgroup.Group
	return fault{
		subject: databaseSubject, account: group,
		inject: func() {
			c.databaseProxy.SetFaults(faultnet.Faults{Delay: 10 * time.Millisecond})
			rollout.Go(apply)
		},
		repair: func() {
			defer c.databaseProxy.SetFaults(faultnet.Faults{})
			must.NoError(c.t, rollout.Wait())
		},
	}
}

// databaseDiskFull leaves no free block. Small writes still succeed, because the server's files have spare pages.
func databaseDiskFull(c *testCase) fault {
	filler := filepath.Join(c.moveDatabaseToSmallDisk(), "filler")
	c.expectDeploy(mainAccount)
	return fault{subject: databaseSubject, repair: func() { must.NoError(c.t, os.Remove(filler)) }, inject: func() {
		if err := os.WriteFile(filler, make([]byte, diskBytes), 0o600); !errors.Is(err, syscall.ENOSPC) {
			c.t.Fatalf("the disk is not full: %v", err)
		}
		c.createServices(100)
	}}
}

// moveDatabaseToSmallDisk keeps the data directory on a tmpfs until the end of the row, and returns its path.
func (c *testCase) moveDatabaseToSmallDisk() string {
	data := filepath.Join(c.env.Dir(), "mysql", "data")
	saved := data + ".saved"
	c.stop("mysql", 0)
	must.NoError(c.t, errors.Join(os.Rename(data, saved), os.Mkdir(data, 0o700)))
	must.NoError(c.t, syscall.Mount("none", data, "tmpfs", 0, fmt.Sprint("mode=700,size=", diskBytes)))
	c.t.Cleanup(func() {
		must.NoError(c.t, errors.Join(c.env.Stop(context.Background(), "mysql", 0, false), os.RemoveAll(saved),
			os.RemoveAll(filepath.Join(data, "server.sock")), // A crash leaves the socket, which cannot be copied.
			os.CopyFS(saved, os.DirFS(data)), syscall.Unmount(data, syscall.MNT_DETACH), os.Remove(data),
			os.Rename(saved, data)))
		c.start("mysql", 0)
	})
	must.NoError(c.t, os.CopyFS(data, os.DirFS(saved)))
	c.start("mysql", 0)
	return data
}
