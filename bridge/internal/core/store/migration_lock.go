package store

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/wake"
)

// migrationLockName is the SQL expression for the name of the advisory lock, which is released when its connection
// closes. The name is derived from the database name, because advisory locks are server-wide.
const migrationLockName = "CONCAT('fairlead_schema.', LEFT(SHA2(DATABASE(), 256), 16))"

func (s *Store) lockMigrations(ctx context.Context) (unlock func() error, err error) {
	conn, err := s.db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	lock := lockMySQLMigrations
	if s.isPostgres() {
		lock = lockPostgresMigrations
	}
	release, err := lock(ctx, conn)
	if err != nil {
		if closeErr := conn.Close(); errorNumber(err) == 0 || IsUnavailable(err) || closeErr != nil {
			return nil, errors.Join(err, closeErr)
		}
		return s.acquireMigrationLease(ctx) // The server does not allow GET_LOCK, so fall back to a lease row.
	}
	// Migrations run on other connections and can take long. Ping this connection, or the server would close it as
	// idle.
	ctx = context.WithoutCancel(ctx)
	keepaliveCtx, stop := context.WithCancel(ctx)
	var keepalive sync.WaitGroup
	keepalive.Go(func() {
		for range wake.Every(keepaliveCtx, lockKeepaliveInterval) {
			_ = conn.PingContext(keepaliveCtx) // Ignore the error, because unlock reports a lost connection.
		}
	})
	return func() error {
		stop()
		keepalive.Wait()
		return errors.Join(release(), conn.Close())
	}, nil
}

func lockMySQLMigrations(ctx context.Context, conn *sql.Conn) (unlock func() error, err error) {
	var acquired sql.NullInt64
	if err := conn.QueryRowContext(ctx, "SELECT GET_LOCK("+migrationLockName+", 30)").Scan(&acquired); err != nil {
		return nil, err
	}
	if acquired.Int64 != 1 {
		return nil, errMigrationInProgress
	}
	return func() error {
		_, err := conn.ExecContext(context.WithoutCancel(ctx), "DO RELEASE_LOCK("+migrationLockName+")")
		return err
	}, nil
}

// lockKeepaliveInterval is how often the lock's connection is pinged. It must be shorter than waitTimeoutSeconds.
const lockKeepaliveInterval = 10 * time.Second

var errMigrationInProgress = errors.New("another bridge is migrating the tables and has not finished yet")

// Some database clusters reject GET_LOCK, because the lock would apply to only one node. Examples are Percona XtraDB
// Cluster in ENFORCING mode, and MariaDB since 10.6.13 with wsrep_on. On these clusters, bridges use a lease row
// instead, which is replicated to all nodes. If a bridge dies, its lease expires within migrationLeaseTTL.
const (
	migrationLeaseTTL           = time.Minute
	migrationLeaseRenewInterval = migrationLeaseTTL / 4
	createLeaseTableSQL         = "CREATE TABLE IF NOT EXISTS fairlead_turn (id int NOT NULL, holder varchar(32) NOT NULL, " +
		"held_until bigint NOT NULL, PRIMARY KEY (id))"
	// acquireLeaseSQL acquires a free or expired lease, or renews it for the same holder. The server evaluates the
	// assignments in order, so the expression for held_until sees the updated holder.
	acquireLeaseSQL = "INSERT INTO fairlead_turn (id, holder, held_until) VALUES (1, ?, " + nowExpression +
		" + ?) ON DUPLICATE KEY UPDATE " +
		"holder = IF(held_until < " + nowExpression + ", VALUES(holder), holder), " +
		"held_until = IF(holder = VALUES(holder), VALUES(held_until), held_until)"
)

// acquireMigrationLease is the fallback of lockMigrations for servers that reject GET_LOCK. It does not wait if another
// bridge holds the lease.
func (s *Store) acquireMigrationLease(ctx context.Context) (unlock func() error, err error) {
	if _, err := s.db.ExecContext(ctx, createLeaseTableSQL); err != nil {
		return nil, fmt.Errorf("cannot acquire the migration lock: %w", err)
	}
	holder := rand.Text()
	acquire := func(ctx context.Context) error {
		_, err := s.db.ExecContext(ctx, acquireLeaseSQL, holder, migrationLeaseTTL.Milliseconds())
		return err
	}
	if err := acquire(ctx); err != nil {
		return nil, fmt.Errorf("cannot acquire the migration lock: %w", err)
	}
	var currentHolder string
	if err := s.db.QueryRowContext(ctx, "SELECT holder FROM fairlead_turn WHERE id = 1").Scan(&currentHolder); err != nil {
		return nil, fmt.Errorf("cannot acquire the migration lock: %w", err)
	}
	if currentHolder != holder {
		return nil, errMigrationInProgress
	}
	renewCtx, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for backoff.Sleep(renewCtx, migrationLeaseRenewInterval) == nil {
			_ = acquire(renewCtx) // Ignore the error, because the lease outlasts three failed renewals.
		}
	}()
	return func() error {
		stop()
		<-done
		_, err := s.db.ExecContext(context.WithoutCancel(ctx), "DELETE FROM fairlead_turn WHERE holder = ?", holder)
		if IsNoTable(err) {
			return nil // DropFairleadTables has dropped the lease table while holding the lease.
		}
		return err
	}, nil
}
