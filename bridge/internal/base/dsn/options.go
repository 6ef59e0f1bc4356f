package dsn

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// options maps the lowercase names of JDBC options to the options.
type options map[string]option

type option struct{ name, value string }

// translatedOptions are the options that affect the connection. tlsOptions lists more of them.
var translatedOptions = []string{"user", "password", "connectTimeout", "wrapperPlugins"}

// ignoredOptions are common options that tune the JDBC driver, or that set what a bridge sets itself. A URL can have
// other such options. In a DSN, other names are rejected, because they may be misspelled parameters of the Go driver.
var ignoredOptions = []string{
	"allowMultiQueries", "allowPublicKeyRetrieval", "autoReconnect", "autoReconnectForPools", "cachePrepStmts",
	"cacheResultSetMetadata", "cacheServerConfiguration", "characterEncoding", "characterSetResults",
	"connectionCollation", "connectionTimeZone", "createDatabaseIfNotExist", "elideSetAutoCommits",
	"failOverReadOnly", "maintainTimeStats", "maxReconnects", "permitMysqlScheme", "prepStmtCacheSize",
	"prepStmtCacheSqlLimit", "rewriteBatchedStatements", "serverTimezone", "sessionVariables", "socketTimeout",
	"tcpKeepAlive", "tinyInt1isBit", "useJDBCCompliantTimezoneShift", "useLegacyDatetimeCode",
	"useLocalSessionState", "useServerPrepStmts", "useUnicode", "zeroDateTimeBehavior",
}

const (
	reasonNeedsTCP      = "a bridge connects only to a TCP address; use the address of the database or of a proxy"
	reasonNeedsPassword = "a bridge authenticates only with a password; use a database user that has one"
	reasonNoClientCert  = "a bridge cannot present a client certificate; use a database user that needs none"
	reasonNoCiphers     = "a bridge uses Go's default cipher suites; remove the option to accept them"
)

// unsupportedOptions maps the options that a bridge can neither translate nor safely ignore to the reason.
var unsupportedOptions = map[string]string{
	"socketfactory": reasonNeedsTCP, "localsocket": reasonNeedsTCP, "socksproxyhost": reasonNeedsTCP,
	"credentialtype": reasonNeedsPassword, "useawsiam": reasonNeedsPassword,
	"clientcertificatekeystoreurl": reasonNoClientCert, "keystore": reasonNoClientCert,
	"tlsciphersuites": reasonNoCiphers, "enabledsslciphersuites": reasonNoCiphers,
}

var (
	// credentialPluginPattern matches the plugins of the AWS JDBC wrapper that replace the password.
	credentialPluginPattern = regexp.MustCompile(`(?i)\b(iam|awsSecretsManager|federatedAuth|okta)\b`)
	// joinedOptionPattern matches a value that includes the next option, because the separator is wrong.
	joinedOptionPattern = regexp.MustCompile(`[;?,\s]\w+=`)
)

func isListed(names []string, name string) bool {
	return slices.ContainsFunc(names, func(listed string) bool { return strings.EqualFold(listed, name) })
}

func isJDBCOption(name string) bool {
	return isListed(slices.Concat(translatedOptions, ignoredOptions, tlsOptions), name) ||
		unsupportedOptions[strings.ToLower(name)] != ""
}

func (o options) add(name, value string) error {
	key := strings.ToLower(name)
	if previous, ok := o[key]; ok && previous.value != value &&
		(isJDBCOption(name) || slices.Contains(postgresOptions, key)) {
		return fmt.Errorf("the option %s is set twice with different values; remove one of them", name)
	}
	o[key] = option{name, value}
	return nil
}

func (o options) get(name string) string { return o[strings.ToLower(name)].value }

func (o options) has(name string) bool {
	_, ok := o[strings.ToLower(name)]
	return ok
}

// describe returns the subject for an error about an option. It omits an unknown name that could be the part of a
// password after an unescaped "&" or "?". That is possible if the options include a password, or the "@" that ends one.
func (o options) describe(name string) string {
	for key, opt := range o {
		if (strings.HasSuffix(key, "password") || strings.Contains(key+opt.value, "@")) && !isJDBCOption(name) {
			return "one of the options"
		}
	}
	return "the option " + name
}

// checkSupported returns an error if ignoring an option would change where or how securely a bridge connects.
func (o options) checkSupported() error {
	for _, key := range slices.Sorted(maps.Keys(o)) {
		name, value := o[key].name, o[key].value
		switch {
		case unsupportedOptions[key] != "" && value != "" && !strings.EqualFold(value, "false"):
			return fmt.Errorf("the option %s is not supported: %s", name, unsupportedOptions[key])
		case key == "wrapperplugins" && credentialPluginPattern.MatchString(value):
			return fmt.Errorf("the option %s has an authentication plugin: %s", name, reasonNeedsPassword)
		case !isJDBCOption(name) && tlsNamePattern.MatchString(name):
			return fmt.Errorf("%s is not a known TLS option; set sslMode to DISABLED, PREFERRED, REQUIRED, "+
				"VERIFY_CA or VERIFY_IDENTITY instead", o.describe(name))
		case joinedOptionPattern.MatchString(value) && !strings.HasSuffix(key, "password") && key != "sessionvariables":
			return fmt.Errorf("%s includes another option in its value; separate options with &", o.describe(name))
		}
	}
	return nil
}

// apply translates JDBC options and separate settings into c.Config, and updates c.DSN. defaultTLS applies if no
// option selects a TLS mode.
func (c *Connection) apply(o options, settings Settings, d driver, defaultTLS string) error {
	if err := o.checkSupported(); err != nil {
		return err
	}
	cfg := c.Config
	cfg.User = cmp.Or(settings.User, o.get("user"), cfg.User)
	cfg.Passwd = cmp.Or(o.get("password"), cfg.Passwd)
	if o.has("connectTimeout") {
		milliseconds, err := strconv.ParseUint(o.get("connectTimeout"), 10, 31)
		if err != nil {
			return errors.New("the option connectTimeout must be a number of milliseconds")
		}
		cfg.Timeout = cmp.Or(cfg.Timeout, time.Duration(milliseconds)*time.Millisecond)
	}
	if err := c.applyTLS(o, settings, d, defaultTLS); err != nil {
		return err
	}
	c.DSN = cfg.FormatDSN()
	return nil
}
