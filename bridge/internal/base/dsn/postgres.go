package dsn

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const defaultPostgresPort = "5432"

// postgresSchemePattern matches the schemes of libpq, the JDBC driver, and drivers that wrap it.
var postgresSchemePattern = regexp.MustCompile(
	`^(?i)(?:jdbc:(?:aws-wrapper:|p6spy:|otel:|tracing:)?)?postgres(?:ql)?://`)

// IsPostgres reports whether a DSN or JDBC URL is for PostgreSQL.
func IsPostgres(text string) bool {
	// A MySQL DSN of the user "postgres" can have a password that starts with slashes.
	return postgresSchemePattern.MatchString(text) && !networkPattern.MatchString(text)
}

// postgresOptions are the lowercase names of the options that affect the connection, in JDBC's and libpq's spelling.
var postgresOptions = []string{
	"user", "password", "currentschema", "search_path", "connecttimeout", "connect_timeout", "applicationname",
	"application_name", "ssl", "sslmode", "sslrootcert", "sslfactory", "channelbinding", "channel_binding", "cafile",
	"sslresponsetimeout", "sslnegotiation", "options",
}

// unsupportedPostgresOptions maps the options that a bridge can neither translate nor safely ignore to the reason.
var unsupportedPostgresOptions = map[string]string{
	"socketfactory": reasonNeedsTCP, "host": reasonNeedsTCP, "authenticationpluginclassname": reasonNeedsPassword,
	"sslcert": reasonNoClientCert, "sslkey": reasonNoClientCert,
	"options": "a bridge sends no server options; use currentSchema, or ALTER ROLE with SET",
	"port":    reasonNeedsAddress, "dbname": reasonNeedsAddress, "hostaddr": reasonNeedsAddress,
	"service": reasonNeedsAddress, "pghost": reasonNeedsAddress, "pgport": reasonNeedsAddress,
	"pgdbname": reasonNeedsAddress,
}

const reasonNeedsAddress = "put the host, the port and the database in the URL, before the options"

// parsePostgresURL parses a JDBC URL or a libpq URL.
func parsePostgresURL(text string, settings Settings) (*Connection, error) {
	scheme := postgresSchemePattern.FindString(text)
	location, query, _ := strings.Cut(text[len(scheme):], "?")
	if !strings.HasPrefix(strings.ToLower(scheme), "jdbc:") {
		query = strings.ReplaceAll(query, "+", "%2B") // Only JDBC reads a plus sign as a space.
	}
	o, err := parseOptions(query, connectorJ)
	if err != nil {
		return nil, err
	}
	if err := o.checkPostgresSupported(); err != nil {
		return nil, err
	}
	authority, database, _ := strings.Cut(location, "/")
	c := &Connection{IsPostgres: true, Database: database, IsTCP: true}
	if c.User, c.Password, authority, err = cutCredentials(authority, url.PathUnescape); err != nil {
		return nil, err
	}
	hosts := strings.Split(authority, ",")
	for i := range hosts {
		if hosts[i], err = parseHost(hosts[i], defaultPostgresPort); err != nil {
			return nil, err
		}
	}
	if !databasePattern.MatchString(database) {
		return nil, errors.New("the URL has no valid database name; use the format " + postgresFormat)
	}
	c.Address, c.Schema = hosts[0], cmp.Or(o.get("currentSchema"), o.get("search_path"))
	c.User, c.Password = cmp.Or(settings.User, o.get("user"), c.User), cmp.Or(o.get("password"), c.Password)
	parameters, err := c.postgresParameters(o, settings)
	if err != nil {
		return nil, err
	}
	if c.User == "" {
		return nil, ErrNoUser
	}
	if len(hosts) > 1 {
		parameters.Set("target_session_attrs", "read-write")
	}
	credentials := url.User(c.User)
	if c.Password != "" {
		credentials = url.UserPassword(c.User, c.Password)
	}
	c.DSN = "postgres://" + credentials.String() + "@" + strings.Join(hosts, ",") + "/" + url.PathEscape(database) +
		"?" + strings.ReplaceAll(parameters.Encode(), "+", "%20")
	return c, nil
}

// checkPostgresSupported is like checkSupported, for PostgreSQL.
func (o options) checkPostgresSupported() error {
	for _, key := range slices.Sorted(maps.Keys(o)) {
		name, value := o[key].name, o[key].value
		switch {
		case unsupportedPostgresOptions[key] != "" && value != "":
			return fmt.Errorf("the option %s is not supported: %s", name, unsupportedPostgresOptions[key])
		case key == "wrapperplugins" && credentialPluginPattern.MatchString(value):
			return fmt.Errorf("the option %s has an authentication plugin: %s", name, reasonNeedsPassword)
		case key == "gssencmode" && value == "require":
			return errors.New("the option gssEncMode is not supported: use sslmode instead")
		case !slices.Contains(postgresOptions, key) && tlsNamePattern.MatchString(name):
			return fmt.Errorf("%s is not a known TLS option; %s", o.describe(name), sslModeAdvice)
		case joinedOptionPattern.MatchString(value) && key != "password":
			return fmt.Errorf("%s includes another option in its value; separate options with &", o.describe(name))
		}
	}
	return nil
}

// postgresParameters translates options into the parameters of the Go driver.
func (c *Connection) postgresParameters(o options, settings Settings) (url.Values, error) {
	settings.HasCA = settings.HasCA || o.get(caFileParam) != ""
	mode, err := o.postgresSSLMode(settings.HasCA)
	if err != nil {
		return nil, err
	}
	// With a root certificate, libpq verifies the server in the mode "require" too.
	if file := o.get("sslrootcert"); file != "" && file != "system" && !settings.HasCA &&
		(mode == "require" || mode == "verify-full") {
		c.TrustStoreOption = "sslrootcert"
	}
	timeout := cmp.Or(o.get("connectTimeout"), o.get("connect_timeout"))
	if _, err := strconv.ParseUint(cmp.Or(timeout, "0"), 10, 31); err != nil {
		return nil, errors.New("the option connectTimeout must be a number of seconds")
	}
	binding := cmp.Or(o.get("channelBinding"), o.get("channel_binding"))
	if !slices.Contains([]string{"", "disable", "prefer", "require"}, binding) {
		return nil, errors.New("the option channelBinding must be disable, prefer or require")
	}
	parameters := url.Values{}
	for name, value := range map[string]string{
		"sslmode": mode, "search_path": c.Schema, "connect_timeout": timeout, "channel_binding": binding,
		"application_name": o.get("application_name"), caFileParam: o.get(caFileParam),
	} {
		if value != "" {
			parameters.Set(name, value)
		}
	}
	return parameters, nil
}

const sslModeAdvice = "set sslmode to disable, allow, prefer, require, verify-ca or verify-full"

// postgresSSLMode returns the sslmode for the Go driver.
func (o options) postgresSSLMode(hasCA bool) (string, error) {
	mode := strings.ToLower(o.get("sslmode"))
	if !slices.Contains([]string{"", "disable", "allow", "prefer", "require", "verify-ca", "verify-full"}, mode) {
		return "", errors.New("the option sslmode is invalid; " + sslModeAdvice)
	}
	switch ssl := strings.ToLower(o.get("ssl")); {
	case ssl != "" && ssl != "true" && ssl != "false":
		return "", errors.New("the option ssl must be true or false")
	case mode == "" && o.has("ssl") && ssl != "false":
		mode = "verify-full"
	}
	switch o.get("sslfactory") {
	case "", "org.postgresql.ssl.LibPQFactory":
	case "org.postgresql.ssl.NonValidatingFactory":
		if strings.HasPrefix(mode, "verify") {
			mode = "require"
		}
	case "org.postgresql.ssl.DefaultJavaSSLFactory": // It verifies the server in every mode.
		if mode != "disable" {
			mode = "verify-full"
		}
	default:
		return "", errors.New("the option sslfactory is not supported; remove it, and set sslmode and a CA file")
	}
	// Without a private CA, verify-ca would accept any certificate of a public CA.
	if hasCA != (mode == "verify-ca") {
		return "verify-full", nil
	}
	return cmp.Or(mode, "prefer"), nil
}
