// Package dsn parses the address of Clouddriver's database. It accepts a go-sql-driver/mysql DSN, a postgres:// URL or
// the JDBC URL from Clouddriver's configuration, and returns a DSN that the database's Go driver understands.
//
// Invariants:
//   - The connection is never less secure than the input asks for. A TLS option that cannot be translated is an error.
//   - Errors contain no part of a password. They never quote a value or an error of the driver.
package dsn

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"
)

// Formats describes the accepted formats, for error messages.
const Formats = "USER@tcp(HOST:3306)/DATABASE, jdbc:mysql://HOST:3306/DATABASE or " + postgresFormat

const postgresFormat = "jdbc:postgresql://HOST:5432/DATABASE"

// ErrNoUser means that neither a JDBC URL nor Settings names the database user.
var ErrNoUser = errors.New("the URL has no user")

// ErrCAConflict means that the DSN disables the verification that a CA file asks for.
var ErrCAConflict = errors.New("conflicts with tls")

// Settings are the parts of a connection that are configured separately from the DSN or URL.
type Settings struct {
	// User overrides the user in the DSN or URL.
	User string
	// HasCA is true if a CA file is configured. A CA file enables TLS with full verification, unless the
	// options ask to verify only the CA.
	HasCA bool
}

// Connection describes how to connect to the database.
type Connection struct {
	// DSN is in go-sql-driver/mysql format, or is a postgres:// URL. It includes the password if the input does.
	DSN        string
	IsPostgres bool
	// These are the parts of DSN. Address is the first HOST:PORT, or the path of a socket unless IsTCP is true. Schema
	// is PostgreSQL's search path, and is empty for the default.
	User, Password, Address, Database, Schema string
	IsTCP                                     bool
	// Config is the parsed form of a DSN for MySQL, and nil for PostgreSQL.
	Config *mysql.Config
	// TrustStoreOption is the JDBC option that selects the trusted CAs, if the server's certificate must be verified
	// and no CA file is configured. A bridge cannot read Java's trust stores, so the caller must ask for a CA file.
	TrustStoreOption string
	// HasSeveralHosts is true if the URL lists several hosts, and DSN has only the first, which is usually the writer.
	// A DSN for PostgreSQL has all hosts.
	HasSeveralHosts bool
}

var (
	urlPrefixPattern = regexp.MustCompile(`^(?i)(?:jdbc[:-][a-z0-9+-]+:|[a-z][a-z0-9+]*://)`)
	networkPattern   = regexp.MustCompile(`@(?:tcp[46]?|unix)\(`)
	// schemeBeforeDSNPattern matches the scheme that remains if a URL was only partly rewritten as a DSN.
	schemeBeforeDSNPattern = regexp.MustCompile(`^(?:jdbc:)?(?:mysql|mariadb)://`)
)

// Parse parses a DSN or a JDBC URL. A DSN can have JDBC options too. A DSN that needs no translation is returned as is.
func Parse(text string, settings Settings) (*Connection, error) {
	text = strings.TrimSpace(text)
	if IsPostgres(text) {
		return parsePostgresURL(text, settings)
	}
	var c *Connection
	var err error
	if urlPrefixPattern.MatchString(text) && !networkPattern.MatchString(text) {
		c, err = parseURL(text, settings)
	} else {
		c, err = parseDSN(schemeBeforeDSNPattern.ReplaceAllString(text, ""), settings)
	}
	switch {
	case err != nil:
		return nil, err
	case strings.Contains(c.Config.User, ":"):
		return nil, errors.New("the user name must not contain a colon")
	case settings.HasCA && c.Config.TLSConfig != "" && c.Config.TLSConfig != tlsVerified:
		return nil, fmt.Errorf("%w=%s", ErrCAConflict, c.Config.TLSConfig)
	}
	c.User, c.Password, c.Address, c.Database = c.Config.User, c.Config.Passwd, c.Config.Addr, c.Config.DBName
	c.IsTCP = c.Config.Net == "tcp"
	return c, nil
}

// DSNWithoutPassword returns DSN without the password.
func (c *Connection) DSNWithoutPassword() string {
	switch {
	case c.Password == "":
		return c.DSN
	case c.IsPostgres:
		return strings.Replace(c.DSN, url.UserPassword(c.User, c.Password).String()+"@",
			url.User(c.User).String()+"@", 1)
	}
	cfg := c.Config.Clone()
	cfg.Passwd = ""
	return cfg.FormatDSN()
}

// Password returns the password in a DSN that Parse returned, or "" if there is none.
func Password(text string) string {
	if IsPostgres(text) {
		if c, err := parsePostgresURL(text, Settings{}); err == nil {
			return c.Password
		}
	} else if cfg, err := mysql.ParseDSN(text); err == nil {
		return cfg.Passwd
	}
	return ""
}

// Redact hides the password in a DSN that Parse returned, regardless of the characters that it contains.
func Redact(text string) string {
	const hidden, unreadable = "«hidden»", "(unreadable)"
	if IsPostgres(text) {
		c, err := parsePostgresURL(text, Settings{})
		if err != nil {
			return unreadable
		}
		return strings.Replace(c.DSNWithoutPassword(), "@", ":"+hidden+"@", min(len(c.Password), 1))
	}
	cfg, err := mysql.ParseDSN(text)
	if err != nil {
		return unreadable
	}
	if cfg.Passwd != "" {
		cfg.Passwd = hidden
	}
	return cfg.FormatDSN()
}

var (
	errInvalidDSN = errors.New("invalid DSN or missing database name; use the format " + Formats)
	// queryPattern splits a DSN before its parameters.
	queryPattern = regexp.MustCompile(`^(.*\)/[^/?]*\?)(.*)$`)
	// strictPattern matches a removed parameter that makes the driver panic.
	strictPattern    = regexp.MustCompile(`[?&]strict=[^/]*$`)
	camelCasePattern = regexp.MustCompile(`^[a-zA-Z]*[a-z][A-Z][a-zA-Z0-9]*$`)
)

// caFileParam is the DSN parameter that package store handles instead of the driver.
const caFileParam = "caFile"

func parseDSN(text string, settings Settings) (*Connection, error) {
	if m := queryPattern.FindStringSubmatch(text); m != nil && !networkPattern.MatchString(m[2]) {
		// The driver takes the last slash for the start of the database name, but JDBC options have unescaped slashes.
		text = m[1] + strings.ReplaceAll(strings.ReplaceAll(m[2], "&amp;", "&"), "/", "%2F")
	}
	if strictPattern.MatchString(text) {
		return nil, errors.New("the parameter strict is not supported; remove it")
	}
	cfg, err := mysql.ParseDSN(text)
	if err != nil || cfg.DBName == "" {
		return nil, errInvalidDSN
	}
	// The driver sends each parameter that it does not know to the server, as a system variable.
	jdbc, unknown := options{}, ""
	for _, name := range slices.Sorted(maps.Keys(cfg.Params)) {
		switch {
		case name == caFileParam:
		case isJDBCOption(name):
			if err := jdbc.add(name, cfg.Params[name]); err != nil {
				return nil, err
			}
			delete(cfg.Params, name)
		case strings.EqualFold(name, "autocommit"): // The server accepts this system variable in camel case too.
		case camelCasePattern.MatchString(name):
			unknown = name
		}
	}
	if unknown != "" {
		return nil, fmt.Errorf("%s is not a parameter of go-sql-driver/mysql or a system variable; "+
			"if it is a JDBC option, remove it or use the whole JDBC URL", jdbc.describe(unknown))
	}
	c := &Connection{DSN: text, Config: cfg}
	if len(jdbc) == 0 && cmp.Or(settings.User, cfg.User) == cfg.User {
		return c, nil
	}
	if err := c.apply(jdbc, settings, connectorJ, tlsDisabled); err != nil {
		return nil, err
	}
	return c, nil
}
