package store

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/stdlib"
)

// postgresStatementTimeout limits each statement, like the read timeout of a MySQL connection.
const postgresStatementTimeout = time.Minute

// postgresBeginSQL starts a transaction. The settings are local to the transaction, and the store keeps no other state
// in a session, so it also works through a connection pooler in transaction mode.
const postgresBeginSQL = "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = '" + lockWaitSeconds +
	"s'; SET LOCAL idle_in_transaction_session_timeout = '" + waitTimeoutSeconds + "s'"

// postgresLZ4SQL makes a transaction compress large values with LZ4. The default method, pglz, is the largest part of
// the server's cost for a cache row. Each value records its method, so readers need no setting.
const postgresLZ4SQL = "; SET LOCAL default_toast_compression = lz4"

// postgresConn is a connection that translates each statement, and limits its duration.
type postgresConn struct {
	*stdlib.Conn

	// beginSQL starts a transaction.
	beginSQL string
}

// textArray is a column of values for unnest. Unlike a string argument, it reaches the server verbatim. A statement
// that has such an argument must have no other kind.
type textArray []string

// CheckNamedValue implements driver.NamedValueChecker.
func (postgresConn) CheckNamedValue(arg *driver.NamedValue) (err error) {
	if _, ok := arg.Value.(textArray); ok {
		return nil
	}
	arg.Value, err = driver.DefaultParameterConverter.ConvertValue(arg.Value)
	if text, ok := arg.Value.(string); ok {
		arg.Value = toPostgresText(text)
	}
	return err
}

// ExecContext implements driver.ExecerContext.
func (c postgresConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, postgresStatementTimeout)
	defer cancel()
	exec := c.Conn.ExecContext
	if len(args) > 0 {
		if _, ok := args[0].Value.(textArray); ok {
			exec = c.execWithArrays
		}
	}
	result, err := exec(ctx, translate(query, args), args)
	return result, c.explain(err)
}

// execWithArrays sends the arguments in binary format. In text format, every quote of a JSON body would be escaped.
func (c postgresConn) execWithArrays(ctx context.Context, query string, args []driver.NamedValue) (driver.Result,
	error) {
	conn, values := c.Conn.Conn(), make([][]byte, len(args))
	for i, arg := range args {
		column, _ := arg.Value.(textArray)
		size := 32
		for _, text := range column {
			size += 4 + len(text)
		}
		var err error
		if values[i], err = conn.TypeMap().Encode(pgtype.TextArrayOID, pgtype.BinaryFormatCode, []string(column),
			make([]byte, 0, size)); err != nil {
			return nil, err
		}
	}
	tag, err := conn.PgConn().ExecParams(ctx, query, values, nil, []int16{pgtype.BinaryFormatCode}, nil).Close()
	return driver.RowsAffected(tag.RowsAffected()), err
}

// QueryContext implements driver.QueryerContext.
func (c postgresConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	ctx, cancel := context.WithTimeout(ctx, postgresStatementTimeout)
	rows, err := c.Conn.QueryContext(ctx, translate(query, args), args)
	if err != nil {
		cancel()
		return nil, c.explain(err)
	}
	return postgresRows{rows, cancel}, nil
}

// Ping implements driver.Pinger.
func (c postgresConn) Ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, postgresStatementTimeout)
	defer cancel()
	return c.Conn.Ping(ctx)
}

// ResetSession implements driver.SessionResetter. It pings a connection that was idle.
func (c postgresConn) ResetSession(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, defaultConnectTimeout)
	defer cancel()
	return c.Conn.ResetSession(ctx)
}

// BeginTx implements driver.ConnBeginTx.
func (c postgresConn) BeginTx(ctx context.Context, _ driver.TxOptions) (driver.Tx, error) {
	if _, err := c.ExecContext(ctx, c.beginSQL, nil); err != nil {
		return nil, err
	}
	return postgresTx{c, ctx}, nil
}

// explain adds the fix to an error if there is one, and marks a lost connection.
func (c postgresConn) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case hasState(err, stateReadOnly):
		// After a failover, the old primary rejects all writes, and a new connection may reach the new primary.
		_ = c.Close()
		return lostConnectionError{withPostgresFix(err)}
	case c.Conn.Conn().IsClosed() && !IsUnavailable(err) && !errors.Is(err, context.Canceled):
		return fmt.Errorf("%w: %w", pgconn.ErrConnClosed, err)
	}
	return withPostgresFix(err)
}

// postgresMigrationConn is a connection that neither translates statements nor limits their duration. Its transactions
// wait only briefly for locks, so a migration must not use goose's NO TRANSACTION.
type postgresMigrationConn struct{ *stdlib.Conn }

// BeginTx implements driver.ConnBeginTx.
func (c postgresMigrationConn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	tx, err := c.Conn.BeginTx(ctx, options)
	if err != nil {
		return nil, err
	}
	if _, err := c.ExecContext(ctx, "SET LOCAL lock_timeout = '"+postgresSchemaLockTimeout+"'", nil); err != nil {
		return nil, errors.Join(err, tx.Rollback())
	}
	return tx, nil
}

// lostConnectionError is the error of a statement that had no effect. It makes database/sql use another connection.
type lostConnectionError struct{ error }

func (e lostConnectionError) Unwrap() []error { return []error{e.error, driver.ErrBadConn} }

// postgresRows ends the timeout of a query when its result is closed.
type postgresRows struct {
	driver.Rows

	cancel context.CancelFunc
}

func (r postgresRows) Close() error {
	defer r.cancel()
	return r.Rows.Close()
}

type postgresTx struct {
	conn postgresConn
	ctx  context.Context
}

func (t postgresTx) Commit() error {
	// After an error, the server would roll back on COMMIT and report success.
	if t.conn.Conn.Conn().PgConn().TxStatus() == 'E' {
		return errors.Join(pgx.ErrTxCommitRollback, t.Rollback())
	}
	_, err := t.conn.ExecContext(t.ctx, "COMMIT", nil)
	return err
}

// Rollback closes the connection if it fails, so that the transaction cannot keep its locks.
func (t postgresTx) Rollback() error {
	_, err := t.conn.ExecContext(t.ctx, "ROLLBACK", nil)
	if err != nil {
		_ = t.conn.Close()
	}
	return err
}
