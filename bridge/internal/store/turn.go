package store

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"time"
)

// migrationLock names a lock of the server, which goes when its connection goes. The name holds the database's,
// because such locks are the
// whole server's.
const migrationLockName = "CONCAT('fairlead_schema.', LEFT(SHA2(DATABASE(), 256), 16))"

func (s *Store) lockMigrations(ctx context.Context) (unlock func() error, err error) {
	conn, err := s.db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	var acquired sql.NullInt64
	if err := conn.QueryRowContext(ctx, "SELECT GET_LOCK("+migrationLockName+", 30)").Scan(&acquired); err != nil {
		if closeErr := conn.Close(); errorNumber(err) == 0 || IsUnavailable(err) || closeErr != nil {
			return nil, errors.Join(err, closeErr)
		}
		return s.acquireMigrationLease(ctx) // the server denies it
	}
	if acquired.Int64 != 1 {
		return nil, errors.Join(errMigrationInProgress, conn.Close())
	}
	// Migrations run on other connections, however long; the server would close this one for its silence.
	ctx = context.WithoutCancel(ctx)
	keepaliveCtx, stop := context.WithCancel(ctx)
	var keepalive sync.WaitGroup
	keepalive.Go(func() {
		for ticker := time.NewTicker(lockKeepaliveInterval); ; {
			select {
			case <-keepaliveCtx.Done():
				ticker.Stop()
				return
			case <-ticker.C:
				_ = conn.PingContext(keepaliveCtx) // releasing the lock tells
			}
		}
	})
	return func() error {
		stop()
		keepalive.Wait()
		_, err := conn.ExecContext(ctx, "DO RELEASE_LOCK("+migrationLockName+")")
		return errors.Join(err, conn.Close())
	}, nil
}

// lockSpeaks is how often: less than silenceSeconds.
const lockKeepaliveInterval = 10 * time.Second

var errMigrationInProgress = errors.New("another bridge is migrating the tables and has not finished yet")

// Clusters deny GET_LOCK, which would hold on one node alone: Percona XtraDB Cluster in ENFORCING mode, and releases
// of
// MariaDB since 10.6.13 with wsrep_on. There a row says whose turn it is; its commit counts on all nodes. A bridge
// that
// dies leaves it for turnLasts at most.
const (
	migrationLeaseTTL           = time.Minute
	migrationLeaseRenewInterval = migrationLeaseTTL / 4
	createLeaseTableSQL         = "CREATE TABLE IF NOT EXISTS fairlead_turn (id int NOT NULL, holder varchar(32) NOT NULL, " +
		"held_until bigint NOT NULL, PRIMARY KEY (id))"
	// turnTaken takes the row if nobody has it, and keeps it if the holder is the same. The first assignment is done
	// first.
	acquireLeaseSQL = "INSERT INTO fairlead_turn (id, holder, held_until) VALUES (1, ?, " + nowExpression +
		" + ?) ON DUPLICATE KEY UPDATE " +
		"holder = IF(held_until < " + nowExpression + ", VALUES(holder), holder), " +
		"held_until = IF(holder = VALUES(holder), VALUES(held_until), held_until)"
)

// takeTurn is lockMigrations for a server that denies such locks. It does not wait for another bridge.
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
		for {
			select {
			case <-renewCtx.Done():
				return
			case <-time.After(migrationLeaseRenewInterval):
				_ = acquire(renewCtx) // the next one may succeed, and three may fail
			}
		}
	}()
	return func() error {
		stop()
		<-done
		_, err := s.db.ExecContext(context.WithoutCancel(ctx), "DELETE FROM fairlead_turn WHERE holder = ?", holder)
		if IsNoTable(err) {
			return nil // an uninstall drops it with the others
		}
		return err
	}, nil
}
