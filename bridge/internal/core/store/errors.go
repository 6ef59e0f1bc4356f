package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"net"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

// The server error numbers that the store handles, with their MySQL names.
const (
	errDuplicateEntry           = 1062 // ER_DUP_ENTRY
	errNoSuchTable              = 1146 // ER_NO_SUCH_TABLE
	errNoSuchColumn             = 1054 // ER_BAD_FIELD_ERROR
	errPacketTooLarge           = 1153 // ER_NET_PACKET_TOO_LARGE
	errLockWaitTimeout          = 1205 // ER_LOCK_WAIT_TIMEOUT
	errDeadlock                 = 1213 // ER_LOCK_DEADLOCK
	errTableExists              = 1050 // ER_TABLE_EXISTS_ERROR
	errDataTooLong              = 1406 // ER_DATA_TOO_LONG
	errWrongValueForColumn      = 1366 // ER_TRUNCATED_WRONG_VALUE_FOR_FIELD
	errInvalidCharacter         = 1300 // ER_INVALID_CHARACTER_STRING
	errRowTooBig                = 1118 // ER_TOO_BIG_ROWSIZE
	errCheckConstraintMySQL     = 3819 // ER_CHECK_CONSTRAINT_VIOLATED
	errCheckConstraintMariaDB   = 4025 // ER_CONSTRAINT_FAILED
	errDuplicateColumn          = 1060 // ER_DUP_FIELDNAME
	errDuplicateKeyName         = 1061 // ER_DUP_KEYNAME
	errSyntax                   = 1064 // ER_PARSE_ERROR
	errInvalidDefault           = 1067 // ER_INVALID_DEFAULT
	errKeyTooLong               = 1071 // ER_TOO_LONG_KEY
	errCannotDropColumnOrKey    = 1091 // ER_CANT_DROP_FIELD_OR_KEY
	errUnknownCharset           = 1115 // ER_UNKNOWN_CHARACTER_SET
	errUnknownCollation         = 1273 // ER_UNKNOWN_COLLATION
	errGroupReplicationConflict = 3101 // ER_TRANSACTION_ROLLBACK_DURING_COMMIT: group replication

	// The following errors come from a server that is shutting down, out of connections or not ready. Read-only errors
	// (1290, 1792, 1836) are not listed. For those errors, the driver closes the connection and reports it as lost, so
	// that the next connection may reach another server.
	errTooManyConnections     = 1040 // ER_CON_COUNT_ERROR
	errNodeNotReady           = 1047 // ER_UNKNOWN_COM_ERROR, Galera: the node has not joined
	errServerShutdown         = 1053 // ER_SERVER_SHUTDOWN
	errTooManyUserConnections = 1203 // ER_TOO_MANY_USER_CONNECTIONS
	errQueryInterrupted       = 1317 // ER_QUERY_INTERRUPTED: KILL QUERY
	errConnectionKilled       = 1927 // ER_CONNECTION_KILLED, MariaDB
)

// ErrNoTable means that a statement referenced a table that does not exist.
var ErrNoTable = errors.New("no such table")

// ErrNameConflict means that an existing name differs only in case.
var ErrNameConflict = errors.New("a name that differs only in case already exists")

func errorNumber(err error) uint16 {
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return e.Number
	}
	return 0
}

// IsNoTable reports whether err was caused by a missing table.
func IsNoTable(err error) bool {
	return errors.Is(err, ErrNoTable) || errorNumber(err) == errNoSuchTable || hasState(err, stateUndefinedTable)
}

// isNoColumn reports whether err was caused by a missing column. That is expected for the Armory Scale Agent's tables,
// whose columns differ between releases.
func isNoColumn(err error) bool {
	return errorNumber(err) == errNoSuchColumn || hasState(err, stateUndefinedColumn)
}

func isDuplicateKey(err error) bool {
	return errorNumber(err) == errDuplicateEntry || hasState(err, stateUniqueViolation)
}

// IsConflict reports whether a transaction conflicted with another transaction and can be retried immediately.
func IsConflict(err error) bool {
	n := errorNumber(err)
	return n == errDeadlock || n == errLockWaitTimeout || n == errGroupReplicationConflict ||
		hasState(err, stateDeadlock, stateLockNotAvailable, stateSerializationFailure) ||
		errors.Is(err, errSequenceAdvanced)
}

// IsLockTimeout reports whether a transaction timed out waiting for a lock. An immediate retry may time out again,
// because the other transaction may keep the lock for a long time.
func IsLockTimeout(err error) bool {
	return errorNumber(err) == errLockWaitTimeout || hasState(err, stateLockNotAvailable)
}

// IsInvalidData reports whether the database rejected the content of a row, so that a retry would fail too. It returns
// false for errors that are not clearly caused by the data: a full disk must not make rows appear invalid.
func IsInvalidData(err error) bool {
	if errors.Is(err, mysql.ErrPktTooLarge) || hasState(err, stateClassData, stateCheckViolation) ||
		isIndexRowTooLarge(err) {
		return true
	}
	var e *mysql.MySQLError
	if !errors.As(err, &e) {
		return false
	}
	switch e.Number {
	case errDataTooLong, errWrongValueForColumn, errInvalidCharacter, errRowTooBig, errPacketTooLarge,
		errCheckConstraintMySQL, errCheckConstraintMariaDB:
		return true
	}
	// SQLSTATE class 22 is "data exception".
	return e.SQLState[0] == '2' && e.SQLState[1] == '2'
}

// isSchemaMismatch reports whether a migration failed because the tables are not in the expected state, or because the
// migration itself is invalid. It returns false for missing privileges and a missing database, because an administrator
// may be about to fix those.
func isSchemaMismatch(err error) bool {
	switch errorNumber(err) {
	case errNoSuchColumn, errSyntax, errInvalidDefault, errKeyTooLong, errCannotDropColumnOrKey, errUnknownCharset,
		errRowTooBig, errUnknownCollation:
		return true
	}
	return isAlreadyExists(err) || hasState(err, stateUndefinedColumn, stateUndefinedObject, stateSyntaxError)
}

// isAlreadyExists reports whether a migration tried to create a table, column or index that already exists.
func isAlreadyExists(err error) bool {
	switch errorNumber(err) {
	case errTableExists, errDuplicateColumn, errDuplicateKeyName:
		return true
	}
	return hasState(err, stateDuplicateTable, stateDuplicateColumn, stateDuplicateObject)
}

// IsUnavailable reports whether the database is unreachable or shutting down, as opposed to rejecting a statement.
func IsUnavailable(err error) bool {
	if err == nil || errors.Is(err, context.Canceled) {
		return false
	}
	switch errorNumber(err) {
	case errTooManyConnections, errNodeNotReady, errServerShutdown, errTooManyUserConnections, errQueryInterrupted,
		errConnectionKilled:
		return true
	}
	if hasState(err, stateClassConnection, stateClassIntervention, stateTooManyConnections, stateIdleInTransaction) ||
		errors.Is(err, pgconn.ErrConnClosed) || isPostgresWithoutPrimary(err) {
		return true
	}
	var netErr net.Error
	return errors.Is(err, driver.ErrBadConn) || errors.Is(err, mysql.ErrInvalidConn) ||
		errors.Is(err, sql.ErrConnDone) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, &netErr) ||
		errors.Is(err, context.DeadlineExceeded)
}
