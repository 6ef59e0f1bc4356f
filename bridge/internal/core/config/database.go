package config

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/internal/textfile"
)

// Database configures the connection to Clouddriver's database.
type Database struct {
	// DSN is the data source name. Load translates a JDBC URL, applies User, and appends CAFile as the parameter
	// caFile, which package store handles.
	DSN            string
	User           string
	PasswordFile   string
	CAFile         string
	MaxConnections int
}

// Password reads the password file. It returns "" if no file is configured.
func (d Database) Password() (string, error) {
	if d.PasswordFile == "" {
		return "", nil
	}
	password, err := textfile.ReadSecret(d.PasswordFile)
	if err != nil {
		return "", fmt.Errorf("database.passwordFile: %w", err)
	}
	return password, nil
}

// parse parses the DSN or JDBC URL. Its errors name the setting to change.
func (d Database) parse() (*dsn.Connection, error) {
	connection, err := dsn.Parse(d.DSN, dsn.Settings{User: d.User, HasCA: d.CAFile != ""})
	switch {
	case errors.Is(err, dsn.ErrNoUser):
		return nil, fmt.Errorf("database.dsn: %w; set database.user, and put the user's password in "+
			"database.passwordFile; in SQL mode, use Clouddriver's sql.migration.user on MySQL, or the user of its "+
			"default connection pool on PostgreSQL", err)
	case errors.Is(err, dsn.ErrCAConflict):
		return nil, fmt.Errorf("database.caFile: %w in database.dsn; remove the tls parameter", err)
	case err != nil:
		return nil, fmt.Errorf("database.dsn: %w", err)
	case connection.TrustStoreOption != "":
		return nil, fmt.Errorf("database.dsn: the bridge does not read the CAs in the option %s; set database.caFile "+
			"to a PEM file with those CAs", connection.TrustStoreOption)
	}
	return connection, nil
}

// validateDatabase validates the database connection settings.
func (c *Config) validateDatabase() []error {
	if c.Database.DSN == "" {
		return requireSetting("database.dsn", "", "use the format clouddriver@tcp(HOST:3306)/clouddriver")
	}
	if _, err := c.Database.parse(); err != nil {
		return []error{err}
	}
	return nil
}

// normalizeDSN replaces Database.DSN with the form that package store expects.
func (c *Config) normalizeDSN() error {
	d := &c.Database
	if d.DSN == "" { // Check accepts a missing DSN.
		return nil
	}
	connection, err := d.parse()
	if err != nil {
		return err
	}
	if connection.HasSeveralHosts {
		c.Notes = append(c.Notes, "database.dsn lists several hosts, but the bridge connects only to "+
			connection.Address+"; use an address that follows the writer after a failover")
	}
	if d.DSN = connection.DSN; d.CAFile != "" {
		separator := "?"
		if strings.Contains(d.DSN[strings.LastIndexByte(d.DSN, '/')+1:], "?") {
			separator = "&"
		}
		d.DSN += separator + "caFile=" + strings.ReplaceAll(url.QueryEscape(d.CAFile), "+", "%20")
	}
	return nil
}
