package dsn

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/go-sql-driver/mysql"
)

const defaultPort = "3306"

// driver is a JDBC driver. The drivers differ in how they decode a URL, and in the meaning of useSSL.
type driver int

const (
	connectorJ driver = iota
	mariaDB
)

var (
	// schemePattern matches the schemes of Connector/J, the MariaDB driver, and drivers that wrap them. The last part
	// is an optional mode, such as "replication" or "aurora".
	schemePattern = regexp.MustCompile(
		`^(?i)(?:jdbc:(?:aws-wrapper:|p6spy:|otel:|tracing:)?)?(?:mysql|mariadb)(?::[a-z-]+)?://`)
	// mariaDBSchemePattern matches the schemes that Connector/J does not accept.
	mariaDBSchemePattern = regexp.MustCompile(`(?i)mariadb|:(?:aurora|sequential|failover):`)
	databasePattern      = regexp.MustCompile(`^[\pL\pN_$-]+$`)
	hostPattern          = regexp.MustCompile(`^[\w.-]+$`)
)

func parseURL(text string, settings Settings) (*Connection, error) {
	scheme := schemePattern.FindStringSubmatch(text)
	if scheme == nil {
		prefix := urlPrefixPattern.FindString(text)
		if lower := strings.ToLower(prefix); strings.Contains(lower, "mysql") || strings.Contains(lower, "mariadb") ||
			strings.Contains(lower, "postgres") || strings.Contains(lower, "secretsmanager") {
			return nil, errors.New("this form of URL is not supported; use the format " + Formats)
		}
		return nil, fmt.Errorf("unsupported prefix %q; the bridge supports only MySQL, MariaDB and PostgreSQL, in the "+
			"format %s", prefix, Formats)
	}
	d := connectorJ
	if mariaDBSchemePattern.MatchString(scheme[0]) {
		d = mariaDB
	}
	location, query, _ := strings.Cut(text[len(scheme[0]):], "?")
	jdbc, err := parseOptions(query, d)
	if err != nil {
		return nil, err
	}
	// Check the options first, because a URL with a socket factory has no host.
	if err := jdbc.checkSupported(); err != nil {
		return nil, err
	}
	authority, database, _ := strings.Cut(location, "/")
	hosts := strings.Split(authority, ",")
	c := &Connection{Config: mysql.NewConfig(), HasSeveralHosts: len(hosts) > 1}
	unescape := url.PathUnescape
	if d == connectorJ && strings.HasPrefix(strings.ToLower(text), "jdbc:") {
		unescape = url.QueryUnescape // Connector/J reads a plus sign as a space, even before the host.
	}
	if err := setHost(c.Config, hosts[0], unescape); err != nil {
		return nil, err
	}
	if !databasePattern.MatchString(database) {
		return nil, errors.New("the URL has no valid database name; use the format " + Formats)
	}
	c.Config.DBName = database
	if err := c.apply(jdbc, settings, d, tlsPreferred); err != nil {
		return nil, err
	}
	if c.Config.User == "" {
		return nil, ErrNoUser
	}
	return c, nil
}

// setHost sets the address and the credentials from text in the format [USER[:PASSWORD]@]HOST[:PORT].
func setHost(cfg *mysql.Config, text string, unescape func(string) (string, error)) (err error) {
	if cfg.User, cfg.Passwd, text, err = cutCredentials(text, unescape); err != nil {
		return err
	}
	if strings.Contains(text, "(") {
		return errors.New("hosts in the format (host=HOST) are not supported; use HOST:PORT, and move the host's " +
			"options to the end of the URL")
	}
	cfg.Net = "tcp"
	cfg.Addr, err = parseHost(text, defaultPort)
	return err
}

// cutCredentials splits text in the format [USER[:PASSWORD]@]REST.
func cutCredentials(text string, unescape func(string) (string, error)) (user, password, rest string, err error) {
	at := strings.LastIndexByte(text, '@')
	user, password, _ = strings.Cut(text[:max(at, 0)], ":")
	user, userErr := unescape(user)
	password, passwordErr := unescape(password)
	if userErr != nil || passwordErr != nil {
		return "", "", "", errInvalidEscape
	}
	return user, password, text[at+1:], nil
}

// parseHost validates text in the format HOST[:PORT], and returns HOST:PORT.
func parseHost(text, defaultPort string) (string, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.Trim(text, "[]"), defaultPort
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil ||
		!hostPattern.MatchString(host) && net.ParseIP(host) == nil {
		return "", errors.New("the URL has no valid HOST:PORT; replace any placeholders, and percent-encode special " +
			"characters in a password")
	}
	return net.JoinHostPort(host, port), nil
}

var errInvalidEscape = errors.New("the URL has an invalid percent-encoding; write a percent sign as %25")

// parseOptions parses the part of a URL that follows the question mark.
func parseOptions(query string, d driver) (options, error) {
	parsed := options{}
	for pair := range strings.SplitSeq(strings.ReplaceAll(query, "&amp;", "&"), "&") {
		name, value, _ := strings.Cut(pair, "=")
		if name = strings.TrimSpace(name); name == "" {
			continue
		}
		if d == connectorJ { // The MariaDB driver does not decode options.
			var nameErr, valueErr error
			name, nameErr = url.QueryUnescape(name)
			value, valueErr = url.QueryUnescape(value)
			if nameErr != nil || valueErr != nil {
				return nil, errInvalidEscape
			}
		}
		if err := parsed.add(name, value); err != nil {
			return nil, err
		}
	}
	return parsed, nil
}
