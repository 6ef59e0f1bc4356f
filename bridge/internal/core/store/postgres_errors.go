package store

import (
	"errors"
	"fmt"
	"slices"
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
	return slices.ContainsFunc(codes, func(code string) bool { return strings.HasPrefix(state, code) })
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

// PostgresSchemaPrivilegeFix is the advice for a PostgreSQL user that lacks privileges on Fairlead's own tables.
const PostgresSchemaPrivilegeFix = postgresSchemaGrantFix + "; " + postgresOwnerFix

const (
	postgresSchemaGrantFix = "as the owner of the schema, or of the database for public" + actAsOwnerHint +
		", run GRANT USAGE, CREATE ON SCHEMA <schema> TO <user>"
	postgresOwnerFix = "in either cache mode, if another user owns the fairlead_* tables, its creator also runs " +
		"GRANT <that owner> TO <the bridge's user>"
)

// PostgresPrivilegeFix is the advice for a PostgreSQL user that lacks privileges in SQL mode.
const PostgresPrivilegeFix = "as the administrator who created Clouddriver's user, " +
	"run GRANT <Clouddriver's user> TO <the bridge's user>, " +
	"where Clouddriver's user is sql.connectionPools.default.user and has USAGE and CREATE on the schema; or set " +
	"database.user to that user; " + postgresOwnerFix

// withPostgresFix adds the fix to an error that only an administrator can resolve.
func withPostgresFix(err error) error {
	if _, hasFix := errors.AsType[settingError](err); hasFix {
		return err
	}
	switch sqlState(err) {
	case stateReadOnly:
		return settingError{err, "the server is read-only, so set database.dsn to the writer endpoint"}
	case stateInsufficientPrivilege:
		fix := "in polling mode, " + postgresSchemaGrantFix + "; in SQL mode, " + PostgresPrivilegeFix
		return settingError{err, fix}
	}
	return err
}

// explainPostgresConnectError adds the fix to an error with which the server rejected a connection.
func explainPostgresConnectError(err error, cfg *pgconn.Config) error {
	isTLSOptional := slices.ContainsFunc(cfg.Fallbacks,
		func(f *pgconn.FallbackConfig) bool { return f.TLSConfig == nil })
	if isTLSOptional && sqlState(err) != "" {
		err = optionalTLSError{err}
	}
	switch {
	case hasState(err, stateProtocolViolation) && strings.Contains(err.Error(), "search_path"):
		return settingError{fmt.Errorf("the connection pooler does not accept a schema: %w", err), poolerSchemaFix}
	case hasState(err, stateInsufficientPrivilege):
		return settingError{err, "as the database's owner" + actAsOwnerHint +
			", run GRANT CONNECT ON DATABASE <database> TO <user>"}
	case hasState(err, stateUnknownDatabase):
		return settingError{err, unknownDatabaseFix}
	}
	return err
}

// optionalTLSError omits from a connection error that the server has no TLS, which is not the cause if TLS is optional.
type optionalTLSError struct{ error }

func (e optionalTLSError) Unwrap() error { return e.error }

func (e optionalTLSError) Error() string {
	// The driver prints one indented line for each attempt.
	return strings.Join(slices.DeleteFunc(strings.Split(e.error.Error(), "\n\t"), func(attempt string) bool {
		return strings.HasSuffix(attempt, "server refused TLS connection")
	}), " ")
}
