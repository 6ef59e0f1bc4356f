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
const migrationLock = "CONCAT('fairlead_schema.', LEFT(SHA2(DATABASE(), 256), 16))"

func (s *Store) lockMigrations(ctx context.Context) (unlock func() error, err error) {
	conn, err := s.db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	var got sql.NullInt64
	if err := conn.QueryRowContext(ctx, "SELECT GET_LOCK("+migrationLock+", 30)").Scan(&got); err != nil {
		if closed := conn.Close(); number(err) == 0 || IsUnavailable(err) || closed != nil {
			return nil, errors.Join(err, closed)
		}
		return s.takeTurn(ctx) // the server denies it
	}
	if got.Int64 != 1 {
		return nil, errors.Join(errMigrating, conn.Close())
	}
	// Migrations run on other connections, however long; the server would close this one for its silence.
	ctx = context.WithoutCancel(ctx)
	held, stop := context.WithCancel(ctx)
	var speaking sync.WaitGroup
	speaking.Go(func() {
		for again := time.NewTicker(lockSpeaks); ; {
			select {
			case <-held.Done():
				again.Stop()
				return
			case <-again.C:
				_ = conn.PingContext(held) // releasing the lock tells
			}
		}
	})
	return func() error {
		stop()
		speaking.Wait()
		_, err := conn.ExecContext(ctx, "DO RELEASE_LOCK("+migrationLock+")")
		return errors.Join(err, conn.Close())
	}, nil
}

// lockSpeaks is how often: less than silenceSeconds.
const lockSpeaks = 10 * time.Second

var errMigrating = errors.New("another bridge is migrating the tables and has not finished yet")

// Clusters deny GET_LOCK, which would hold on one node alone: Percona XtraDB Cluster in ENFORCING mode, and releases
// of
// MariaDB since 10.6.13 with wsrep_on. There a row says whose turn it is; its commit counts on all nodes. A bridge
// that
// dies leaves it for turnLasts at most.
const (
	turnLasts   = time.Minute
	turnRenewed = turnLasts / 4
	turnTable   = "CREATE TABLE IF NOT EXISTS fairlead_turn (id int NOT NULL, holder varchar(32) NOT NULL, " +
		"held_until bigint NOT NULL, PRIMARY KEY (id))"
	// turnTaken takes the row if nobody has it, and keeps it if the holder is the same. The first assignment is done
	// first.
	turnTaken = "INSERT INTO fairlead_turn (id, holder, held_until) VALUES (1, ?, " + now +
		" + ?) ON DUPLICATE KEY UPDATE " +
		"holder = IF(held_until < " + now + ", VALUES(holder), holder), " +
		"held_until = IF(holder = VALUES(holder), VALUES(held_until), held_until)"
)

// takeTurn is lockMigrations for a server that denies such locks. It does not wait for another bridge.
func (s *Store) takeTurn(ctx context.Context) (unlock func() error, err error) {
	if _, err := s.db.ExecContext(ctx, turnTable); err != nil {
		return nil, fmt.Errorf("cannot acquire the migration lock: %w", err)
	}
	holder := rand.Text()
	take := func(ctx context.Context) error {
		_, err := s.db.ExecContext(ctx, turnTaken, holder, turnLasts.Milliseconds())
		return err
	}
	if err := take(ctx); err != nil {
		return nil, fmt.Errorf("cannot acquire the migration lock: %w", err)
	}
	var has string
	if err := s.db.QueryRowContext(ctx, "SELECT holder FROM fairlead_turn WHERE id = 1").Scan(&has); err != nil {
		return nil, fmt.Errorf("cannot acquire the migration lock: %w", err)
	}
	if has != holder {
		return nil, errMigrating
	}
	renewing, stop := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			select {
			case <-renewing.Done():
				return
			case <-time.After(turnRenewed):
				_ = take(renewing) // the next one may succeed, and three may fail
			}
		}
	}()
	return func() error {
		stop()
		<-ended
		_, err := s.db.ExecContext(context.WithoutCancel(ctx), "DELETE FROM fairlead_turn WHERE holder = ?", holder)
		if IsNoTable(err) {
			return nil // an uninstall drops it with the others
		}
		return err
	}, nil
}
