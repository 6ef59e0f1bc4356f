package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"time"
)

// ExpireConfirmation makes the awaited marks overdue.
func (s *Store) ExpireConfirmation() { s.marks.awaitingSince = time.Now().Add(-confirmationTimeout) }

// SendReadsTo makes s act like a client of a proxy that sends each query to a replica, unless its transaction has
// already written.
func (s *Store) SendReadsTo(replica *Store) {
	_ = s.db.Close()
	s.db.DB = sql.OpenDB(splitConnector{Connector: s.translatingConnector(), replica: replica.translatingConnector()})
}

func (s *Store) translatingConnector() driver.Connector {
	if connector, ok := s.migrationConnector.(postgresConnector); ok {
		connector.isForMigrations = false
		return connector
	}
	return s.migrationConnector
}

type splitConnector struct {
	driver.Connector

	replica driver.Connector
}

func (c splitConnector) Connect(ctx context.Context) (driver.Conn, error) {
	primary, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	replica, err := c.replica.Connect(ctx)
	if err != nil {
		return nil, errors.Join(err, primary.Close())
	}
	return &splitConn{Conn: primary, replica: replica}, nil
}

type splitConn struct {
	driver.Conn

	replica    driver.Conn
	hasWritten bool
}

func (c *splitConn) Close() error { return errors.Join(c.Conn.Close(), c.replica.Close()) }

func (c *splitConn) ResetSession(context.Context) error {
	c.hasWritten = false
	return nil
}

func (c *splitConn) BeginTx(ctx context.Context, opts driver.TxOptions) (driver.Tx, error) {
	return c.Conn.(driver.ConnBeginTx).BeginTx(ctx, opts)
}

func (c *splitConn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	c.hasWritten = true
	return c.Conn.(driver.ExecerContext).ExecContext(ctx, text, args)
}

func (c *splitConn) QueryContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	target := c.replica
	if c.hasWritten {
		target = c.Conn
	}
	return target.(driver.QueryerContext).QueryContext(ctx, text, args)
}
