package dsn

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// These are the values of the Go driver's tls parameter, from the weakest to the strongest.
const (
	tlsDisabled  = "false"
	tlsPreferred = "preferred"
	tlsRequired  = "skip-verify"
	tlsVerified  = "true"
)

// tlsVerifiedCA verifies the CA but not the host name. The Go driver has no such mode, so a DSN expresses it as
// tls=true&sslMode=VERIFY_CA. Package store honors that only with a CA file.
const tlsVerifiedCA = "VERIFY_CA"

// tlsOptions are the known TLS options of Connector/J and the MariaDB driver.
var tlsOptions = []string{
	"sslMode", "useSSL", "requireSSL", "verifyServerCertificate", "trustServerCertificate",
	"disableSslHostnameVerification", "tlsVersions", "enabledTLSProtocols", "enabledSslProtocolSuites",
	"trustCertificateKeyStoreUrl", "trustCertificateKeyStoreType", "trustCertificateKeyStorePassword",
	"trustStore", "trustStoreType", "trustStorePassword", "serverSslCert", "fallbackToSystemTrustStore",
	"fallbackToSystemKeyStore", "clientCertificateKeyStoreType", "clientCertificateKeyStorePassword",
	"keyStoreType", "keyStorePassword",
}

// tlsNamePattern matches the names of options that may concern TLS, such as a misspelled sslMode.
var tlsNamePattern = regexp.MustCompile(`(?i)ssl|tls|cert|keystore|truststore|caFile`)

// sslModes maps the values of sslMode in both JDBC drivers to the Go driver's.
var sslModes = map[string]string{
	"disabled": tlsDisabled, "disable": tlsDisabled, "false": tlsDisabled, "preferred": tlsPreferred,
	"required": tlsRequired, "trust": tlsRequired,
	"verify_ca": tlsVerifiedCA, "verify_identity": tlsVerified, "verify_full": tlsVerified, "true": tlsVerified,
}

func (c *Connection) applyTLS(o options, settings Settings, d driver, defaultMode string) error {
	mode, err := o.tlsMode(d)
	if err != nil {
		return err
	}
	cfg := c.Config
	if mode == tlsVerifiedCA {
		// Only sslMode relaxes an explicit tls=true.
		if mode = tlsVerified; cfg.TLSConfig == "" || o.has("sslMode") {
			params := map[string]string{"sslMode": tlsVerifiedCA}
			maps.Copy(params, cfg.Params)
			cfg.Params = params
		}
	}
	switch {
	case cfg.TLSConfig != "" && mode != "" && mode != cfg.TLSConfig:
		return fmt.Errorf("tls=%s conflicts with the JDBC options for TLS; remove one of them", cfg.TLSConfig)
	case cfg.TLSConfig != "":
	case settings.HasCA:
		cfg.TLSConfig = tlsVerified
	case cmp.Or(mode, defaultMode) != tlsDisabled:
		cfg.TLSConfig = cmp.Or(mode, defaultMode)
	}
	if cfg.TLSConfig == "" || cfg.TLSConfig == tlsDisabled {
		return nil
	}
	for _, name := range []string{"tlsVersions", "enabledTLSProtocols", "enabledSslProtocolSuites"} {
		if versions := o.get(name); strings.Contains(versions, "1.3") && !strings.Contains(versions, "1.2") {
			return fmt.Errorf("the option %s excludes TLS 1.2, which a bridge accepts; remove the option, and "+
				"require TLS 1.3 on the server", name)
		}
	}
	for _, name := range []string{"trustCertificateKeyStoreUrl", "trustStore", "serverSslCert"} {
		if o.get(name) != "" && cfg.TLSConfig == tlsVerified && !settings.HasCA {
			c.TrustStoreOption = name
		}
	}
	return nil
}

// tlsMode returns the Go driver's equivalent of the TLS options, or "" if they select no mode. If the options
// contradict each other, the strongest applies, unless the JDBC driver would ignore it in favor of sslMode.
func (o options) tlsMode(d driver) (string, error) {
	// The MariaDB driver also accepts jdbc:mysql URLs, and Connector/J has none of these options.
	if slices.ContainsFunc([]string{"serverSslCert", "trustStore", "permitMysqlScheme"}, o.has) {
		d = mariaDB
	}
	mode := sslModes[strings.ReplaceAll(strings.ToLower(o.get("sslMode")), "-", "_")]
	switch {
	case mode == "" && o.has("sslMode"):
		return "", errors.New("the option sslMode must be DISABLED, PREFERRED, REQUIRED, VERIFY_CA or " +
			"VERIFY_IDENTITY (for MariaDB: disable, trust, verify-ca or verify-full)")
	// Only Connector/J lets sslMode override the older options, and its option names are case-sensitive.
	case d == connectorJ && o["sslmode"].name == "sslMode":
		return mode, nil
	}
	legacyMode, err := o.legacyTLSMode(d)
	byStrength := []string{tlsDisabled, tlsPreferred, tlsRequired, tlsVerifiedCA, tlsVerified}
	if slices.Index(byStrength, legacyMode) > slices.Index(byStrength, mode) {
		mode = legacyMode
	}
	return mode, err
}

// legacyTLSMode is like tlsMode, but reads only the options that sslMode has replaced.
func (o options) legacyTLSMode(d driver) (string, error) {
	enabled := map[string]bool{}
	for _, name := range []string{"useSSL", "requireSSL", "verifyServerCertificate", "trustServerCertificate"} {
		switch strings.ToLower(o.get(name)) {
		case "true", "yes", "1", "": // The MariaDB driver treats an option without a value as true.
			enabled[name] = o.has(name)
		case "false", "no", "0":
		default:
			return "", fmt.Errorf("the option %s must be true or false", name)
		}
	}
	// With useSSL=true, the MariaDB driver verifies the server, but Connector/J 8 does not even require TLS.
	isStrict := enabled["useSSL"] && d == mariaDB
	// Unlike Connector/J, the MariaDB driver does not read "yes" as true.
	trustsAnyServer := enabled["trustServerCertificate"] && !strings.EqualFold(o.get("trustServerCertificate"), "yes")
	switch {
	case enabled["verifyServerCertificate"], isStrict && !trustsAnyServer:
		// Connector/J checks the host name only with sslMode=VERIFY_IDENTITY.
		if d == connectorJ || strings.EqualFold(o.get("disableSslHostnameVerification"), "true") {
			return tlsVerifiedCA, nil
		}
		return tlsVerified, nil
	case enabled["requireSSL"], isStrict:
		return tlsRequired, nil
	case enabled["useSSL"]:
		return tlsPreferred, nil
	case o.has("useSSL"):
		return tlsDisabled, nil
	}
	return "", nil
}
