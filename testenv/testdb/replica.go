package testdb

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"syscall"
	"testing"

	mysql "github.com/go-sql-driver/mysql"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/internal/fixture"
	"github.com/fairlead/fairlead/testenv/ports"
)

// Replicated is a primary with an asynchronous, read-only replica.
type Replicated struct {
	// PrimaryDSN and ReplicaDSN differ only in these addresses.
	PrimaryDSN, ReplicaDSN         string
	PrimaryAddress, ReplicaAddress string

	primaryPID       int
	primary, replica *sql.DB
}

// StartReplicated starts both servers for one test. They run PostgreSQL if kind is Postgres, and otherwise MariaDB.
func StartReplicated(t testing.TB, kind string) *Replicated {
	t.Helper()
	if kind == Postgres {
		return startReplicatedPostgres(t)
	}
	return startReplicatedMariaDB(t)
}

func startReplicatedPostgres(t testing.TB) *Replicated {
	primary := Start(t, Postgres)
	replica := StartPostgresStandby(t, primary.DSN)
	addressOf := func(server *Server) string {
		parsed, err := url.Parse(server.DSN)
		must.NoError(t, err)
		return parsed.Host
	}
	return &Replicated{
		PrimaryDSN: primary.DSN, ReplicaDSN: replica.DSN,
		PrimaryAddress: addressOf(primary), ReplicaAddress: addressOf(replica),
		primaryPID: primary.PID, primary: openForTest(t, primary.DSN), replica: openForTest(t, replica.DSN),
	}
}

func startReplicatedMariaDB(t testing.TB) *Replicated {
	primary := Start(t, MariaDB, "--log-bin=binlog", "--binlog-format=ROW", "--server-id=1")
	login, err := mysql.ParseDSN(primary.DSN)
	must.NoError(t, err)
	host, port, err := net.SplitHostPort(login.Addr)
	must.NoError(t, err)

	config, err := NewConfig(MariaDB, t.TempDir(), true, []string{"--server-id=2", "--relay-log=relay"})
	must.NoError(t, err)
	config.Password = login.Passwd
	spec, err := config.Install(t.Context(), fixture.OpenCache(t))
	must.NoError(t, err)
	must.NoError(t, config.AwaitReady(t.Context(), fixture.Start(t, filepath.Join(config.dir, "processes"), spec)))

	login.User = BridgeUser // An administrator could write to the replica.
	r := &Replicated{
		PrimaryDSN: login.FormatDSN(), ReplicaDSN: config.DSN(BridgeUser),
		PrimaryAddress: login.Addr, ReplicaAddress: ports.Loopback(config.Port),
		primaryPID: primary.PID, primary: openForTest(t, primary.DSN), replica: openForTest(t, config.DSN(AdminUser)),
	}
	follow := fmt.Sprintf(`CHANGE MASTER TO MASTER_HOST = '%s', MASTER_PORT = %s, MASTER_USER = '%s',
 MASTER_PASSWORD = '%s', MASTER_USE_GTID = slave_pos, MASTER_SSL = 0`, host, port, AdminUser, login.Passwd)
	r.execOnReplica(t, "SET GLOBAL read_only = TRUE", follow, "START SLAVE")
	return r
}

// StopReplication waits until the replica has every earlier commit. The replica gets no commit after it returns.
func (r *Replicated) StopReplication(t testing.TB) {
	t.Helper()
	var position string
	if IsPostgresDSN(r.PrimaryDSN) {
		// The switch also flushes asynchronous commits.
		must.NoError(t, r.primary.QueryRowContext(t.Context(), "SELECT pg_switch_wal()::text").Scan(&position))
		r.awaitOnReplica(t, "SELECT pg_last_wal_replay_lsn() >= ?::pg_lsn", position)
		r.execOnReplica(t, "ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()")
		r.awaitOnReplica(t, "SELECT COUNT(*) = 0 FROM pg_stat_wal_receiver")
		return
	}
	must.NoError(t, r.primary.QueryRowContext(t.Context(), "SELECT @@gtid_binlog_pos").Scan(&position))
	r.awaitOnReplica(t, "SELECT MASTER_GTID_WAIT(?, 1) = 0", position)
	r.execOnReplica(t, "STOP SLAVE")
}

// Promote ends the primary without a shutdown, and makes the replica accept writes.
func (r *Replicated) Promote(t testing.TB) {
	t.Helper()
	if IsPostgresDSN(r.PrimaryDSN) {
		must.NoError(t, Signal(r.primaryPID, syscall.SIGQUIT))
		r.execOnReplica(t, "SELECT pg_promote()")
		return
	}
	must.NoError(t, Signal(r.primaryPID, syscall.SIGKILL))
	r.execOnReplica(t, "STOP SLAVE", "RESET SLAVE ALL", "SET GLOBAL read_only = FALSE")
}

func (r *Replicated) execOnReplica(t testing.TB, statements ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), startupTimeout)
	defer cancel()
	for _, statement := range statements {
		_, err := r.replica.ExecContext(ctx, statement)
		must.NoError(t, err)
	}
}

func (r *Replicated) awaitOnReplica(t testing.TB, query string, args ...any) {
	t.Helper()
	must.Eventually(t, startupTimeout, query, func() (isTrue bool) {
		must.NoError(t, r.replica.QueryRowContext(t.Context(), query, args...).Scan(&isTrue))
		return isTrue
	})
}

func openForTest(t testing.TB, dsn string) *sql.DB {
	t.Helper()
	db, err := Open(dsn)
	must.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	return db
}
