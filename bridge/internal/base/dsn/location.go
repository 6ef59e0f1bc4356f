package dsn

import (
	"net"
	"strings"
)

// These are the values of Location.Product. MySQL includes MariaDB.
const (
	MySQL      = "MySQL"
	PostgreSQL = "PostgreSQL"
)

// Location identifies a database. It has no credentials.
type Location struct {
	Product string
	// Address is the first HOST:PORT, or the path of a socket.
	Address, Database string
	// Schema is PostgreSQL's schema. It is empty if the user's search path selects the schema.
	Schema string
}

// Locate returns the database that a DSN or JDBC URL names. It reports false if the text cannot be parsed.
func Locate(text string) (Location, bool) {
	c, err := Parse(text, Settings{User: "any"})
	if err != nil {
		return Location{}, false
	}
	schema, _, _ := strings.Cut(c.Schema, ",")
	location := Location{Product: MySQL, Address: c.Address, Database: c.Database, Schema: strings.TrimSpace(schema)}
	if c.IsPostgres {
		location.Product = PostgreSQL
	}
	return location, true
}

// IsMySQLURL reports whether text starts like a URL for MySQL or MariaDB.
func IsMySQLURL(text string) bool { return schemePattern.MatchString(text) }

// String describes the database for a message, such as "the MySQL database clouddriver at mysql:3306".
func (l Location) String() string {
	text := "the " + l.Product + " database " + l.Database + " at " + l.Address
	if l.Schema != "" {
		return "the schema " + l.Schema + " of " + text
	}
	return text
}

// IsSameDatabase reports whether two locations name the same database. A missing schema matches any schema. Different
// locations can still lead to one database, through a proxy or another DNS name.
func (l Location) IsSameDatabase(other Location) bool {
	return l.Product == other.Product && l.Database == other.Database && l.isSameServer(other) &&
		(l.Schema == "" || other.Schema == "" || strings.EqualFold(l.Schema, other.Schema))
}

// isSameServer compares the addresses. A name matches its qualified forms, such as mysql and mysql.spinnaker.svc.
func (l Location) isSameServer(other Location) bool {
	host, port, err := net.SplitHostPort(strings.ToLower(l.Address))
	otherHost, otherPort, otherErr := net.SplitHostPort(strings.ToLower(other.Address))
	if err != nil || otherErr != nil {
		return l.Address == other.Address
	}
	return port == otherPort && (strings.HasPrefix(host+".", otherHost+".") ||
		strings.HasPrefix(otherHost+".", host+".") || l.IsLocal() && other.IsLocal())
}

// IsLocal reports whether the address is a socket or a loopback address, which usually belongs to a proxy.
func (l Location) IsLocal() bool {
	host, _, err := net.SplitHostPort(l.Address)
	return err != nil || host == "localhost" || net.ParseIP(host).IsLoopback()
}
