package store

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/proto/certfile"
)

// minPostgresVersion is the first major version with bit_xor, which computes the digests.
const minPostgresVersion = 14

func openPostgres(opts Options) (*Store, error) {
	cfg, err := pgx.ParseConfig(opts.DSN)
	if err != nil || cfg.Database == "" { // The driver's error can quote a password.
		return nil, errors.New("database DSN is invalid; use the form postgres://USER@HOST:5432/clouddriver")
	}
	connector := postgresConnector{dsn: opts.DSN, password: opts.Password}
	if file := cfg.RuntimeParams[caFileParam]; file != "" {
		if connector.trusted, err = certfile.OpenPool(file); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrCAFile, err)
		}
	}
	migrationConnector := connector
	migrationConnector.isForMigrations = true
	s := newStore(opts, connector, migrationConnector, net.JoinHostPort(cfg.Host, strconv.Itoa(int(cfg.Port))),
		cfg.Database)
	s.dialect = cats.PostgreSQL
	return s, nil
}

// postgresConnector looks up the password and the trusted CAs for each new connection, and checks the server.
type postgresConnector struct {
	dsn      string
	password func() (string, error)
	trusted  *certfile.Pool
	// isForMigrations selects postgresMigrationConn instead of postgresConn.
	isForMigrations bool
}

func (postgresConnector) Driver() driver.Driver { return stdlib.GetDefaultDriver() }

func (c postgresConnector) Connect(ctx context.Context) (driver.Conn, error) {
	cfg, err := c.config()
	if err != nil {
		return nil, err
	}
	opened, err := stdlib.GetConnector(*cfg).Connect(ctx)
	if err != nil {
		return nil, explainPostgresConnectError(err, &cfg.Config)
	}
	conn := opened.(*stdlib.Conn)
	ctx, cancel := context.WithTimeout(ctx, cfg.ConnectTimeout)
	defer cancel()
	if err := checkPostgresServer(ctx, conn.Conn(), cfg.RuntimeParams["search_path"]); err != nil {
		_ = conn.Close()
		return nil, err
	}
	if c.isForMigrations {
		return postgresMigrationConn{conn}, nil
	}
	beginSQL, err := choosePostgresBeginSQL(ctx, conn.Conn())
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return postgresConn{conn, beginSQL}, nil
}

// choosePostgresBeginSQL adds LZ4 to postgresBeginSQL if the server supports it, and no administrator chose a method.
func choosePostgresBeginSQL(ctx context.Context, conn *pgx.Conn) (string, error) {
	var useLZ4 bool
	err := conn.QueryRow(ctx, `SELECT COUNT(*) > 0 FROM pg_settings
 WHERE name = 'default_toast_compression' AND source = 'default' AND 'lz4' = ANY (enumvals)`).Scan(&useLZ4)
	if useLZ4 {
		return postgresBeginSQL + postgresLZ4SQL, err
	}
	return postgresBeginSQL, err
}

// config parses the DSN again, because a copied configuration would verify certificates with the original's CAs.
func (c postgresConnector) config() (*pgx.ConnConfig, error) {
	cfg, err := pgx.ParseConfig(c.dsn)
	if err != nil {
		return nil, errors.New("database DSN is invalid")
	}
	delete(cfg.RuntimeParams, caFileParam)
	cfg.RuntimeParams["client_encoding"] = "UTF8"
	cfg.RuntimeParams["standard_conforming_strings"] = "on"
	cfg.RuntimeParams["application_name"] = cmp.Or(cfg.RuntimeParams["application_name"], "fairlead-bridge")
	// This mode takes one round trip and prepares nothing, which a connection pooler could not follow.
	cfg.DefaultQueryExecMode = pgx.QueryExecModeExec
	cfg.ConnectTimeout = cmp.Or(cfg.ConnectTimeout, defaultConnectTimeout)
	if c.trusted != nil {
		if cfg.TLSConfig == nil {
			return nil, errors.New("database DSN has a CA file but disables TLS")
		}
		cfg.TLSConfig.RootCAs = c.trusted.Get()
		for _, fallback := range cfg.Fallbacks {
			if fallback.TLSConfig != nil {
				fallback.TLSConfig.RootCAs = cfg.TLSConfig.RootCAs
			}
		}
	}
	if c.password != nil {
		password, err := c.password()
		if err != nil {
			return nil, lostConnectionError{err} // The file may appear later.
		}
		cfg.Password = cmp.Or(password, cfg.Password)
	}
	return cfg, nil
}

const poolerSchemaFix = "remove currentSchema from database.dsn, and run ALTER ROLE <user> SET search_path = <schema>"

// checkPostgresServer returns a settingError if the store cannot work on a connection. searchPath is the value that
// the DSN asks for, if any.
func checkPostgresServer(ctx context.Context, conn *pgx.Conn, searchPath string) error {
	version := conn.PgConn().ParameterStatus("server_version")
	var major int
	if _, err := fmt.Sscanf(version, "%d", &major); err != nil || major < minPostgresVersion {
		return permanentError{settingError{fmt.Errorf("PostgreSQL %s is not supported", version),
			fmt.Sprintf("upgrade the server to PostgreSQL %d or later", minPostgresVersion)}}
	}
	var encoding, actualPath string
	var hasSchema bool
	if err := conn.QueryRow(ctx, `SELECT current_setting('server_encoding'), current_setting('search_path'),
 current_schema() IS NOT NULL`).Scan(&encoding, &actualPath, &hasSchema); err != nil {
		return err
	}
	switch {
	case encoding != "UTF8":
		return permanentError{settingError{fmt.Errorf("the database has the encoding %s", encoding),
			"create the database with ENCODING 'UTF8'"}}
	case searchPath != "" && actualPath != searchPath:
		return settingError{fmt.Errorf("the connection pooler ignores the schema %q", searchPath), poolerSchemaFix}
	case !hasSchema:
		return settingError{fmt.Errorf("the schema %s does not exist, or the user may not use it", actualPath),
			"set currentSchema in database.dsn to an existing schema (in SQL mode, Clouddriver's) or create the schema, " +
				"and grant the user USAGE on it"}
	}
	return nil
}
