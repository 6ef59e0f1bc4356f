package store

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"net"

	"github.com/go-sql-driver/mysql"
)

// Server errors that reject a new connection.
const (
	errUnknownDatabase   = 1049 // ER_BAD_DB_ERROR
	errHostBlocked       = 1129 // ER_HOST_IS_BLOCKED
	errHostNotAllowed    = 1130 // ER_HOST_NOT_PRIVILEGED
	errUnknownVariable   = 1193 // ER_UNKNOWN_SYSTEM_VARIABLE
	errWrongVariable     = 1231 // ER_WRONG_VALUE_FOR_VAR
	errInsecureTransport = 3159 // ER_SECURE_TRANSPORT_REQUIRED
)

// IsUnreachable reports whether no response came from the database. Unlike IsUnavailable, it returns false for every
// error that the server sent, including a TLS alert.
func IsUnreachable(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" || errorNumber(err) != 0 ||
		sqlState(err) != "" {
		return false
	}
	_, isNetworkError := errors.AsType[net.Error](err)
	return isNetworkError || errors.Is(err, context.Canceled) || errors.Is(err, driver.ErrBadConn) ||
		errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// IsTLSUnsupported reports whether the DSN requires TLS and the server does not offer it.
func IsTLSUnsupported(err error) bool {
	// With sslmode=prefer, the message precedes the actual error of the attempt without TLS.
	return errors.Is(err, mysql.ErrNoTLS) || sqlState(err) == "" && hasConnectMessage(err, "server refused TLS")
}

// settingError is a problem with the server or the DSN that has a known fix.
type settingError struct {
	problem error
	fix     string
}

func (e settingError) Error() string { return e.problem.Error() + "; " + e.fix }

func (e settingError) Unwrap() error { return e.problem }

// SplitFix separates the problem from its fix, if the store knows exactly what to change.
func SplitFix(err error) (problem, fix string, ok bool) {
	e, ok := errors.AsType[settingError](err)
	if !ok {
		return "", "", false
	}
	return e.problem.Error(), e.fix, true
}

const unknownDatabaseFix = "correct the database name in database.dsn, or create the database; in SQL mode, it must " +
	"be Clouddriver's database"

// IsDatabaseDenied reports whether MySQL accepted the user's password, but denied access to the database. The server
// does not reveal whether that database exists.
func IsDatabaseDenied(err error) bool { return errorNumber(err) == errDatabaseAccessDenied }

// SuggestFix returns advice for an error with which the server responded to a new connection.
func SuggestFix(err error) string {
	switch {
	case hasState(err, stateTooManyConnections):
		return "raise max_connections or the user's connection limit on the server, or lower database.maxConnections"
	case isPostgresWithoutPrimary(err):
		return "add the primary's address to database.dsn"
	}
	switch errorNumber(err) {
	case errUnknownVariable, errWrongVariable, errSyntax:
		return "correct or remove the parameter in database.dsn; a parameter that is not a known driver or JDBC " +
			"option is sent to the server as a system variable"
	case errUnknownDatabase:
		return unknownDatabaseFix
	case errDatabaseAccessDenied:
		return "check the database name in database.dsn; then, as a database administrator, run " +
			"GRANT ALL ON <database>.* TO <user>"
	case errInsecureTransport:
		return "set database.caFile to the database's CA bundle, which enables TLS"
	case errTooManyConnections, errTooManyUserConnections:
		return "raise max_connections or max_user_connections on the server, or lower database.maxConnections"
	case errHostNotAllowed:
		return "allow the database user to connect from this host"
	case errHostBlocked:
		return "flush the server's host cache, and check that no probe opens connections without logging in"
	}
	return "check that database.dsn has the right address and database type (MySQL or PostgreSQL), " +
		"and look for the cause in the server's log"
}
