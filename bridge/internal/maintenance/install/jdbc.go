package install

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

const mysqlPort = "3306"

// jdbcURL is the part of a MySQL or MariaDB connection URL that a bridge needs.
type jdbcURL struct {
	// address is the first server, which is the writer in a replication or failover list.
	address, database string
	parameters        url.Values
}

// jdbcPattern matches the URLs of Connector/J, the MariaDB driver and the AWS wrapper, with an optional mode such as
// "replication" or "aurora".
var jdbcPattern = regexp.MustCompile(
	`^jdbc:(?:aws-wrapper:)?(?:mysql|mariadb)(?::[a-z]+)?://([^/?,]*)[^/?]*/([\w$-]+)(?:\?(.*))?$`)

// parseJDBC parses a JDBC URL. Its errors never quote the URL, because the URL may contain a password.
func parseJDBC(text string) (*jdbcURL, error) {
	m := jdbcPattern.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return nil, errors.New("is not in the format jdbc:mysql://HOST:PORT/DATABASE")
	}
	parameters, err := url.ParseQuery(m[3])
	if err != nil {
		return nil, errors.New("has invalid parameters")
	}
	if parameters.Has("socketFactory") {
		return nil, errors.New("connects through a socketFactory, but bridges need a TCP address")
	}
	host, port, err := net.SplitHostPort(m[1])
	if err != nil {
		host, port = strings.Trim(m[1], "[]"), mysqlPort
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil || !isHost(strings.ToLower(host)) {
		return nil, errors.New("has no valid HOST:PORT")
	}
	return &jdbcURL{address: net.JoinHostPort(host, port), database: m[2], parameters: parameters}, nil
}

// tlsMode returns the Go driver's equivalent of the URL's TLS settings, or "" if the URL disables TLS.
func (u *jdbcURL) tlsMode() string {
	is := func(name, value string) bool { return strings.EqualFold(u.parameters.Get(name), value) }
	switch mode := strings.ToLower(u.parameters.Get("sslMode")); {
	case strings.HasPrefix(mode, "verify"), mode == "" && is("verifyServerCertificate", "true"):
		return "true"
	case mode == "required", mode == "trust", mode == "" && is("requireSSL", "true"):
		return "skip-verify"
	case strings.HasPrefix(mode, "disable"), mode == "" && is("useSSL", "false"):
		return ""
	}
	return "preferred"
}

// dsn returns the URL in the format of the bridge's database.dsn, without a password.
func (u *jdbcURL) dsn(user string) string {
	dsn := cmp.Or(user, u.parameters.Get("user")) + "@tcp(" + u.address + ")/" + u.database
	if mode := u.tlsMode(); mode != "" {
		dsn += "?tls=" + mode
	}
	return dsn
}
