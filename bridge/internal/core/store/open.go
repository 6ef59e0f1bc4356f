package store

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/proto/certfile"
)

// Options configures the store's database connection.
type Options struct {
	// DSN is the data source name in go-sql-driver/mysql format, or a postgres:// URL, as package dsn returns them. It
	// supports the extra parameter caFile: a file with the only CAs that may sign the server's certificate. The file
	// is reloaded when it changes. A MySQL DSN can also have sslModeParam.
	DSN string
	// Password is called for each new connection, because the password may change. If it is nil or returns "", the
	// DSN's password is used.
	Password func() (string, error)
	// MaxConnections limits the size of the connection pool. The default is 16.
	MaxConnections int
	Log            *slog.Logger
}

// Store is the bridge's database. It is safe for concurrent use.
type Store struct {
	db      retryingDB
	log     *slog.Logger
	dialect cats.Dialect
	// host and address identify the database, without user and password.
	host, address string
	maxIdleConns  int
	// migrationConnector opens the connections that change existing tables. They have no read timeout, and wait only
	// briefly for a table's lock.
	migrationConnector driver.Connector
	// isMySQL is true for MySQL and false for MariaDB. Migrate sets it.
	isMySQL        atomic.Bool
	privilegeCache privilegeCache
	armoryActivity tableActivity
	marks          markState
	decisions      recentDecisions

	changeLogHealth changeLogHealth
}

// lockWaitSeconds bounds how long a statement waits for a row lock. An attach waits for the transactions that hold the
// account's fence, and these are short.
const lockWaitSeconds = "5"

// These timeouts bound how long a schema change waits for a table's lock, which a backup holds until it ends. All later
// queries of the table queue behind the waiting change, including those of Clouddriver's plugin.
const (
	mysqlSchemaLockWaitSeconds = "1"
	// postgresSchemaLockTimeout exceeds the default deadlock_timeout, after which the server cancels an autovacuum that
	// holds the lock.
	postgresSchemaLockTimeout = "1500ms"
)

// waitTimeoutSeconds is how long the server waits for a connection's next statement. It does not limit running
// statements. If a bridge's host disappears during a transaction, the transaction's rows stay locked until this timeout
// expires. The server's default of several hours would be too long.
//
// idleConnTimeout is how long the pool keeps an unused connection. It is well below waitTimeoutSeconds.
const (
	waitTimeoutSeconds = "30"
	idleConnTimeout    = 10 * time.Second
)

// defaultConnectTimeout applies if the DSN sets no timeout for connecting.
const defaultConnectTimeout = 5 * time.Second

// Open validates the options and returns a store. It does not connect.
func Open(opts Options) (*Store, error) {
	// A MySQL DSN of the user "postgres" can have the same prefix, but has its address in parentheses.
	if strings.HasPrefix(opts.DSN, "postgres://") && !strings.Contains(opts.DSN, ")/") {
		return openPostgres(opts)
	}
	return openMySQL(opts)
}

func openMySQL(opts Options) (*Store, error) {
	cfg, err := mysql.ParseDSN(opts.DSN)
	if err != nil {
		return nil, fmt.Errorf("database DSN: %w", err)
	}
	if cfg.DBName == "" {
		return nil, errors.New("database DSN has no database name; use the form USER@tcp(HOST:3306)/clouddriver")
	}
	if err := setBeforeConnect(cfg, opts.Password); err != nil {
		return nil, err
	}
	// With interpolation, a multi-row statement takes one round trip and needs no prepared statement.
	cfg.InterpolateParams = true
	// Override the DSN's character set, because the escaping in writeLiteral relies on utf8mb4.
	if err := cfg.Apply(mysql.Charset("utf8mb4", "utf8mb4_general_ci")); err != nil {
		return nil, fmt.Errorf("database DSN: %w", err)
	}
	// Make the driver close a connection to a read-only server. After a failover, the old primary rejects all writes,
	// and a new connection may reach the new primary.
	cfg.RejectReadOnly = true
	cfg.ClientFoundRows = false
	cfg.ParseTime = false
	cfg.MultiStatements = false
	// Zero makes the driver read max_allowed_packet from each server. A packet above that limit would close the
	// connection, which looks like a network failure.
	cfg.MaxAllowedPacket = 0
	cfg.Timeout = cmp.Or(cfg.Timeout, defaultConnectTimeout)
	cfg.ReadTimeout = cmp.Or(cfg.ReadTimeout, time.Minute)
	cfg.WriteTimeout = cmp.Or(cfg.WriteTimeout, time.Minute)
	cfg.Logger = driverLogger{opts.Log}
	if cfg.Params == nil {
		cfg.Params = map[string]string{}
	}
	cfg.Params["time_zone"] = "'+00:00'"
	cfg.Params["sql_mode"] = "'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION'"
	cfg.Params["innodb_lock_wait_timeout"] = lockWaitSeconds
	cfg.Params["wait_timeout"] = waitTimeoutSeconds

	inner, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, fmt.Errorf("database DSN: %w", err)
	}
	migrationCfg := cfg.Clone()
	migrationCfg.ReadTimeout = 0
	migrationCfg.Params["lock_wait_timeout"] = mysqlSchemaLockWaitSeconds
	migrationConnector, err := mysql.NewConnector(migrationCfg)
	if err != nil {
		return nil, fmt.Errorf("database DSN: %w", err)
	}
	return newStore(opts, readCommittedConnector{inner}, readCommittedConnector{migrationConnector}, cfg.Addr,
		cfg.DBName), nil
}

func newStore(opts Options, connector, migrationConnector driver.Connector, host, database string) *Store {
	db := sql.OpenDB(connector)
	limit := cmp.Or(opts.MaxConnections, 16)
	db.SetMaxOpenConns(limit)
	db.SetMaxIdleConns(limit)
	db.SetConnMaxIdleTime(idleConnTimeout)
	db.SetConnMaxLifetime(30 * time.Minute)
	return &Store{
		marks: markState{turn: make(chan struct{}, 1)},
		db:    retryingDB{db, &writeTracker{}},
		log:   opts.Log, host: host, address: host + "/" + database, maxIdleConns: limit,
		migrationConnector: migrationConnector, privilegeCache: privilegeCache{lock: make(chan struct{}, 1)},
	}
}

// caFileParam is the DSN parameter that the store handles instead of the driver.
const caFileParam = "caFile"

// ErrCAFile is wrapped by the error of Open if the caFile cannot be loaded.
var ErrCAFile = errors.New("cannot load the database CA certificates")

// setBeforeConnect configures cfg to look up the password and the trusted CAs for each new connection.
func setBeforeConnect(cfg *mysql.Config, password func() (string, error)) error {
	var trusted *certfile.Pool
	if file := cfg.Params[caFileParam]; file != "" {
		var err error
		if trusted, err = certfile.OpenPool(file); err != nil {
			return fmt.Errorf("%w: %w", ErrCAFile, err)
		}
	}
	sslMode := cfg.Params[sslModeParam]
	delete(cfg.Params, sslModeParam)
	delete(cfg.Params, caFileParam)
	host, _, err := net.SplitHostPort(cfg.Addr)
	if err != nil {
		host = cfg.Addr
	}
	if err := cfg.Apply(mysql.BeforeConnect(func(_ context.Context, next *mysql.Config) error {
		if trusted != nil {
			next.TLS = newMySQLTLSConfig(host, trusted.Get(), sslMode)
			next.AllowFallbackToPlaintext = false
		}
		if password == nil {
			return nil
		}
		value, err := password()
		if err != nil {
			return errors.Join(err, mysql.ErrInvalidConn) // ErrInvalidConn marks the failure as temporary.
		}
		next.Passwd = cmp.Or(value, next.Passwd)
		return nil
	})); err != nil {
		return fmt.Errorf("database DSN: %w", err)
	}
	return nil
}

// CloseIdleConnections closes all idle connections. Call it after a connection was lost or reached a read-only server.
// The idle connections are then probably unusable too, and each would cause one more failed attempt.
func (s *Store) CloseIdleConnections() {
	s.db.SetMaxIdleConns(-1)
	s.db.SetMaxIdleConns(s.maxIdleConns)
}

// Close closes all connections.
func (s *Store) Close() error { return s.db.Close() }

// Address returns the database's host, port and name, for display.
func (s *Store) Address() string { return s.address }

// Host returns the database server's host and port, or its socket path.
func (s *Store) Host() string { return s.host }

// Ping checks that the database responds.
func (s *Store) Ping(ctx context.Context) error { return s.db.PingContext(ctx) }

// connectCheckTimeout is how long a CLI command waits for the database's first response. A running bridge waits
// indefinitely.
const connectCheckTimeout = 10 * time.Second

// CheckConnection pings the database with a short timeout, for interactive commands.
func (s *Store) CheckConnection(ctx context.Context) error {
	return s.checkConnection(ctx, connectCheckTimeout)
}

func (s *Store) checkConnection(ctx context.Context, timeout time.Duration) error {
	pingCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := s.Ping(pingCtx)
	if ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("database %s did not respond within %s; check that it is running and reachable", s.address,
			timeout)
	}
	if err != nil {
		return fmt.Errorf("database %s: %w", s.address, err)
	}
	return nil
}

// readCommittedConnector sets the isolation level of each new connection to READ COMMITTED. A DSN cannot do this,
// because MySQL and MariaDB name the variable differently.
type readCommittedConnector struct{ driver.Connector }

func (c readCommittedConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	execer, ok := conn.(driver.ExecerContext)
	if !ok {
		return nil, errors.Join(errors.New("database driver cannot execute statements"), conn.Close())
	}
	if _, err := execer.ExecContext(ctx, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", nil); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// driverLogger logs the MySQL driver's messages at debug level instead of standard error. The driver also returns the
// important messages as errors.
type driverLogger struct{ log *slog.Logger }

func (l driverLogger) Print(v ...any) {
	if l.log != nil {
		l.log.Debug("database driver", "message", fmt.Sprint(v...))
	}
}

// retryingDB is a sql.DB whose ExecContext retries on conflicts and records failures.
type retryingDB struct {
	*sql.DB

	writes *writeTracker
}

// ExecContext is like sql.DB.ExecContext, but retries on conflicts.
func (p retryingDB) ExecContext(ctx context.Context, query string, args ...any) (result sql.Result, err error) {
	err = retryOnConflict(ctx, func() error {
		result, err = p.DB.ExecContext(ctx, query, args...)
		p.writes.observe(ctx, err)
		return err
	})
	return result, err
}

// maxConflictAttempts limits the attempts of a statement or transaction that keeps conflicting. conflictRetryDelay is
// the average delay between attempts.
const (
	maxConflictAttempts = 8
	conflictRetryDelay  = 10 * time.Millisecond
)

// retryOnConflict calls f until it does not fail with a conflict, at most maxConflictAttempts times. A conflicting
// attempt changes nothing, so a retry is always safe.
func retryOnConflict(ctx context.Context, f func() error) error {
	for attempt := 1; ; attempt++ {
		err := f()
		if !IsConflict(err) || attempt == maxConflictAttempts {
			return err
		}
		if backoff.Sleep(ctx, conflictRetryDelay/2+rand.N(conflictRetryDelay)) != nil {
			return err
		}
	}
}

// runTransactionWithRetry runs f in a transaction and commits it. It retries the whole transaction on a conflict, so f
// may be called more than once.
func (s *Store) runTransactionWithRetry(ctx context.Context, f func(*sql.Tx) error) error {
	return retryOnConflict(ctx, func() error { return s.runTransaction(ctx, f) })
}

// runTransaction runs f in one transaction and commits it. It always releases the connection.
func (s *Store) runTransaction(ctx context.Context, f func(*sql.Tx) error) (err error) {
	defer func() { s.db.writes.observe(ctx, err) }()
	tx, err := s.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if err := f(tx); err != nil {
		// The rollback fails if the connection is lost. The original error is more informative.
		_ = tx.Rollback()
		return err
	}
	return tx.Commit()
}

// execRowsAffected runs a statement and returns the number of affected rows.
func execRowsAffected(ctx context.Context, db sqlExecutor, text string, args ...any) (int, error) {
	result, err := db.ExecContext(ctx, text, args...)
	if err != nil {
		return 0, err
	}
	n, err := result.RowsAffected()
	return int(n), err
}

// sqlExecutor is a database or a transaction.
type sqlExecutor interface {
	ExecContext(ctx context.Context, text string, args ...any) (sql.Result, error)
}
