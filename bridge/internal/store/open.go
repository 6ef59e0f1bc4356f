package store

import (
	"context"
	"crypto/tls"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/fairlead/fairlead/proto/certfile"
)

// Options is how the store reaches its database.
type Options struct {
	// DSN is the data source name as go-sql-driver/mysql writes it, with one parameter more: caFile names a file with
	// the only authorities that the server's certificate may be of. It is read again when it changes.
	DSN string
	// Password is asked for each connection, since it may change; "": it is the DSN's. nil: as "".
	Password func() (string, error)
	// MaxConnections bounds the pool; 0 means 16.
	MaxConnections int
	Log            *slog.Logger
}

// Store is the bridge's database. Its methods may be called from any goroutine.
type Store struct {
	db  retryingDB
	log *slog.Logger
	// Where the database is, without user and password.
	host, address string
	maxIdleConns  int // connections that are kept open
	// patient makes connections whose statements may take as long as they need.
	migrationConnector driver.Connector
	// mysql: the server is a MySQL, and no MariaDB. Known once the tables are migrated.
	isMySQL    atomic.Bool
	privileges privilegeCheck
}

// lockWaitSeconds bounds how long a statement waits for a row lock. An attach waits for the transactions that hold the
// account's fence, and these are short.
const lockWaitSeconds = "5"

// silenceSeconds is how long the server waits for a connection's next statement, however long one runs. A bridge whose
// host vanishes in a transaction holds fences until then: the server's own default is hours. Connections that nobody
// uses are closed well before.
const (
	waitTimeoutSeconds = "30"
	idleTimeout        = 10 * time.Second
)

// Open checks the options and makes a store. It does not connect.
func Open(opts Options) (*Store, error) {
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
	// A statement with many rows is one round trip, not a prepared statement of its own.
	cfg.InterpolateParams = true
	// What writeLiteral relies on, whatever the DSN says.
	if err := cfg.Apply(mysql.Charset("utf8mb4", "utf8mb4_general_ci")); err != nil {
		return nil, fmt.Errorf("database DSN: %w", err)
	}
	// A server that became a replica answers with errors for ever: take a new connection instead.
	cfg.RejectReadOnly = true
	cfg.ClientFoundRows = false
	cfg.ParseTime = false
	cfg.MultiStatements = false
	// Ask each server for its limit: a packet above it ends the connection, and then looks like a lost one.
	cfg.MaxAllowedPacket = 0
	if cfg.Timeout == 0 {
		cfg.Timeout = 5 * time.Second
	}
	if cfg.ReadTimeout == 0 {
		cfg.ReadTimeout = time.Minute
	}
	if cfg.WriteTimeout == 0 {
		cfg.WriteTimeout = time.Minute
	}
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
	migrationConnector, err := mysql.NewConnector(migrationCfg)
	if err != nil {
		return nil, fmt.Errorf("database DSN: %w", err)
	}
	db := sql.OpenDB(connector{inner})
	limit := opts.MaxConnections
	if limit == 0 {
		limit = 16
	}
	db.SetMaxOpenConns(limit)
	db.SetMaxIdleConns(limit)
	db.SetConnMaxIdleTime(idleTimeout)
	db.SetConnMaxLifetime(30 * time.Minute)
	return &Store{db: retryingDB{db}, log: opts.Log, host: cfg.Addr, address: cfg.Addr + "/" + cfg.DBName,
			maxIdleConns:       limit,
			migrationConnector: connector{migrationConnector}, privileges: privilegeCheck{lock: make(chan struct{},
				1)}},
		nil
}

// authorities is the parameter of a DSN that the driver does not know.
const caFileParam = "caFile"

// ErrAuthorities is in the error of Open when the file of caFile cannot be used.
var ErrCAFile = errors.New("cannot load the database CA certificates")

// prepareConnections has the password and the authorities that a server is known by looked up for each connection.
func setBeforeConnect(cfg *mysql.Config, password func() (string, error)) error {
	var trusted *certfile.Pool
	if file := cfg.Params[caFileParam]; file != "" {
		var err error
		if trusted, err = certfile.OpenPool(file); err != nil {
			return fmt.Errorf("%w: %w", ErrCAFile, err)
		}
	}
	delete(cfg.Params, caFileParam)
	host, _, err := net.SplitHostPort(cfg.Addr)
	if err != nil {
		host = cfg.Addr
	}
	if err := cfg.Apply(mysql.BeforeConnect(func(_ context.Context, next *mysql.Config) error {
		if trusted != nil {
			next.TLS = &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host, RootCAs: trusted.Get()}
			next.AllowFallbackToPlaintext = false
		}
		if password == nil {
			return nil
		}
		value, err := password()
		if err != nil {
			return errors.Join(err, mysql.ErrInvalidConn) // it may be there again soon
		}
		if value != "" {
			next.Passwd = value
		}
		return nil
	})); err != nil {
		return fmt.Errorf("database DSN: %w", err)
	}
	return nil
}

// Renew closes the connections that nobody uses. After one was lost or led to a server that takes no writes, the others
// are likely to be no better, and each would cost another attempt.
func (s *Store) CloseIdleConnections() {
	s.db.SetMaxIdleConns(-1)
	s.db.SetMaxIdleConns(s.maxIdleConns)
}

// Close closes all connections.
func (s *Store) Close() error { return s.db.Close() }

// Address is where the database is, for people: host, port and name.
func (s *Store) Address() string { return s.address }

// Host is the database server's address, host and port, or a socket's path.
func (s *Store) Host() string { return s.host }

// Ping asks the database for an answer.
func (s *Store) Ping(ctx context.Context) error { return s.db.PingContext(ctx) }

// answerTime is how long a command waits for the first answer of a database. Bridges wait as long as it takes.
const connectCheckTimeout = 10 * time.Second

// Reach asks the database for an answer, and gives up soon: somebody sits before a command line.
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

// connector sets what each connection needs and a DSN cannot say: MySQL and MariaDB name the variable of the isolation
// level differently, the statement is the same.
type connector struct{ driver.Connector }

func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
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

// driverLog takes what the driver would print on standard error. What matters comes as an error as well.
type driverLogger struct{ log *slog.Logger }

func (l driverLogger) Print(v ...any) {
	if l.log != nil {
		l.log.Debug("database driver", "message", fmt.Sprint(v...))
	}
}

// pool runs statements by themselves again that lost against others.
type retryingDB struct{ *sql.DB }

// ExecContext is sql.DB's.
func (p retryingDB) ExecContext(ctx context.Context, query string, args ...any) (result sql.Result, err error) {
	err = retryOnConflict(ctx, func() error {
		result, err = p.DB.ExecContext(ctx, query, args...)
		return err
	})
	return result, err
}

// conflictTries is how often something is tried that loses against others each time; conflictPause is about how long it
// waits in between.
const (
	maxConflictAttempts = 8
	conflictRetryDelay  = 10 * time.Millisecond
)

// again calls f until it loses against nobody. What lost has changed nothing, so it may run again whatever it is.
func retryOnConflict(ctx context.Context, f func() error) error {
	for attempt := 1; ; attempt++ {
		err := f()
		if !IsConflict(err) || attempt == maxConflictAttempts {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(conflictRetryDelay/2 + rand.N(conflictRetryDelay)):
		}
	}
}

// inTransaction runs f in a transaction and commits it; both again when they lose against another one, so that f begins
// anew each time.
func (s *Store) inTransaction(ctx context.Context, f func(*sql.Tx) error) error {
	return retryOnConflict(ctx, func() error { return s.runTransaction(ctx, f) })
}

// transaction runs f in one transaction and commits it. Whatever happens, the connection is free afterwards.
func (s *Store) runTransaction(ctx context.Context, f func(*sql.Tx) error) error {
	tx, err := s.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if err := f(tx); err != nil {
		// The connection may be gone; the first error is the one that says why.
		_ = tx.Rollback()
		return err
	}
	return tx.Commit()
}

// affected runs a statement and tells how many rows it says that it changed.
func execRowsAffected(ctx context.Context, db executor, text string, args ...any) (int, error) {
	result, err := db.ExecContext(ctx, text, args...)
	if err != nil {
		return 0, err
	}
	n, err := result.RowsAffected()
	return int(n), err
}

// executor is the database, or a transaction.
type executor interface {
	ExecContext(ctx context.Context, text string, args ...any) (sql.Result, error)
}

func (s *Store) eachRow(ctx context.Context, query string, args []any, visit func(*sql.Rows) error) error {
	rows, err := s.db.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		if err := visit(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}
