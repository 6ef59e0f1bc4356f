package store

import (
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// The SQLSTATE codes of PostgreSQL that the store handles, and the classes in which it handles every code.
const (
	stateClassConnection       = "08"
	stateProtocolViolation     = "08P01" // also any error of PgBouncer
	stateClassData             = "22"
	stateUniqueViolation       = "23505"
	stateCheckViolation        = "23514"
	stateReadOnly              = "25006"
	stateIdleInTransaction     = "25P03"
	stateClassAuthorization    = "28"
	stateUnknownDatabase       = "3D000"
	stateSerializationFailure  = "40001"
	stateDeadlock              = "40P01"
	stateInsufficientPrivilege = "42501"
	stateSyntaxError           = "42601"
	stateDuplicateColumn       = "42701"
	stateUndefinedColumn       = "42703"
	stateUndefinedObject       = "42704"
	stateDuplicateObject       = "42710"
	stateUndefinedTable        = "42P01"
	stateDuplicateTable        = "42P07"
	stateTooManyConnections    = "53300"
	stateProgramLimitExceeded  = "54000"
	stateLockNotAvailable      = "55P03"
	stateClassIntervention     = "57" // a canceled statement, or a server that is starting or shutting down
)

// sqlState returns the code of an error from PostgreSQL, or "" for any other error.
func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// hasState reports whether err is an error from PostgreSQL with one of the given codes or classes.
func hasState(err error, codes ...string) bool {
	state := sqlState(err)
	for _, code := range codes {
		if strings.HasPrefix(state, code) {
			return true
		}
	}
	return false
}

// isIndexRowTooLarge reports whether a key exceeds PostgreSQL's limit of about 2,700 bytes. The server uses the same
// code when it runs out of transaction IDs, which must not make rows appear invalid.
func isIndexRowTooLarge(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	// Unlike the message, the name of the source file does not depend on the server's language.
	return ok && e.Code == stateProgramLimitExceeded && (strings.HasPrefix(e.File, "nbt") || e.File == "indextuple.c")
}

// isPostgresWithoutPrimary reports whether a DSN lists several hosts, and those that responded are read-only.
func isPostgresWithoutPrimary(err error) bool { return hasConnectMessage(err, "read only connection") }

// hasConnectMessage reports whether connecting failed with a message for which the driver has no error value.
func hasConnectMessage(err error, message string) bool {
	e, ok := errors.AsType[*pgconn.ConnectError](err)
	return ok && strings.Contains(e.Error(), message)
}

// PostgresPrivilegeFix is the advice for a PostgreSQL user that lacks privileges.
const PostgresPrivilegeFix = "set database.user to Clouddriver's sql.connectionPools.default.user, or run " +
	"GRANT <Clouddriver's user> TO <the bridge's user>; Clouddriver's user needs USAGE and CREATE on the schema"

// withPostgresFix adds the fix to an error that only an administrator can resolve.
func withPostgresFix(err error) error {
	switch sqlState(err) {
	case stateReadOnly:
		return settingError{err, "the server is read-only, so set database.dsn to the writer endpoint"}
	case stateInsufficientPrivilege:
		return settingError{err, PostgresPrivilegeFix}
	}
	return err
}
