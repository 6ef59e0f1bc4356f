package install

import (
	"fmt"
	"path"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/dsn"
)

const (
	dsnFormat         = "USER@tcp(HOST:3306)/DATABASE"
	postgresDSNFormat = "postgres://USER@HOST:5432/DATABASE"
	passwordFlagsHint = "pass --database-password-file FILE or --database-password-secret SECRET/KEY"

	// databaseSecretName is the name of the generated Secret that holds the database password and CA. It is not
	// generated if both values come from existing Secrets. The encryption key has a separate Secret, so that a password
	// change never modifies the key.
	databaseSecretName = "fairlead-database"
	passwordSecretKey  = "password"
	caCertSecretKey    = "ca.crt"
)

// databaseSettings describe how bridges connect to their database, which is Clouddriver's in SQL mode.
type databaseSettings struct {
	dsn, tableNamespace string
	// trustStoreOption is the JDBC option with the CAs that bridges need, if the user has not provided them.
	trustStoreOption string
	// passwordRef and caCertRef refer to the database password and the CA certificate. Each is nil if the connection
	// does not use that value.
	passwordRef, caCertRef *secretKeyRef
	// generatedSecretData is the content of the generated database Secret.
	generatedSecretData map[string][]byte
}

// addToGeneratedSecret adds a value to the generated database Secret and returns a reference to the value.
func (d *databaseSettings) addToGeneratedSecret(key string, value []byte) *secretKeyRef {
	d.generatedSecretData[key] = value
	return &secretKeyRef{databaseSecretName, key}
}

// secretMountPath returns the directory at which containers mount a Secret.
func secretMountPath(secret string) string {
	if secret == keySecretName {
		return "/etc/fairlead"
	}
	return path.Join("/etc/fairlead-secrets", secret)
}

func (s secretKeyRef) mountedFilePath() string { return path.Join(secretMountPath(s.secret), s.key) }

func (p *plan) resolveDatabase() error {
	p.database.generatedSecretData = map[string][]byte{}
	for _, step := range []func() error{p.resolveDSN, p.resolvePassword, p.resolveCA} {
		if err := step(); err != nil {
			return err
		}
	}
	if p.clouddriverConfig != nil {
		if namespace := p.clouddriverConfig.get("sql.table-namespace"); namespace.text != "" {
			p.database.tableNamespace = namespace.text
			p.recordSetting("Table namespace", namespace.text, namespace.origin)
		}
	}
	return p.checkDatabase()
}

// defaultPoolPrefix finds the connection pool that Clouddriver's cache uses, and returns the prefix of the pool's
// settings, such as "sql.connectionPools.default".
func (c *springConfig) defaultPoolPrefix() string {
	const pools = "sql.connectionPools."
	for _, key := range c.keysWithPrefix(pools) {
		name, ok := strings.CutSuffix(strings.TrimPrefix(key, normalizeKey(pools)), "default")
		if ok && c.isTrue(key) {
			return pools + name
		}
	}
	if _, ok := c.lookup("sql.connectionPool.jdbcUrl"); ok {
		return "sql.connectionPool"
	}
	return pools + "default"
}

// databaseUserPrefix returns the prefix of the Clouddriver settings that define the database user for the bridges. It
// prefers Clouddriver's migration user (sql.migration), because bridges need permission to create tables.
//
// On PostgreSQL, it returns the pool of the cache instead. That pool's user creates the cache tables, and so is the
// only one who is certain to have access to them.
func (c *springConfig) databaseUserPrefix() string {
	if c.usesPostgres() {
		return c.defaultPoolPrefix()
	}
	if url, _ := c.lookup("sql.migration.jdbcUrl"); url.text != "" || url.secret != nil {
		return "sql.migration"
	}
	return c.defaultPoolPrefix()
}

// usesPostgres reports whether Clouddriver's database is PostgreSQL.
func (c *springConfig) usesPostgres() bool { return c.databaseProduct() == dsn.PostgreSQL }

// isEncrypted reports whether a value refers to one of Spinnaker's secret engines, such as S3 or Vault.
func isEncrypted(value string) bool {
	return strings.HasPrefix(value, "encrypted:") || strings.HasPrefix(value, "encryptedFile:") ||
		strings.HasPrefix(value, "{cipher}")
}

func (p *plan) resolvePassword() (err error) {
	const setting = "Database password"
	d := &p.database
	switch {
	case p.DatabasePasswordFile != "":
		password, err := readPasswordFile(p.DatabasePasswordFile)
		d.passwordRef = d.addToGeneratedSecret(passwordSecretKey, password)
		p.recordSetting(setting, "copied to Secret "+databaseSecretName, "--database-password-file")
		return err
	case p.DatabasePasswordSecret != "":
		ref, _ := parseSecretKey(p.DatabasePasswordSecret)
		d.passwordRef, err = p.referenceExistingSecret(setting, ref, "--database-password-secret")
	case p.previousBridge.secretKeyForFileVariable(passwordFileEnvVar) != nil &&
		dsnUser(p.installedDSN()) == dsnUser(d.dsn):
		ref := *p.previousBridge.secretKeyForFileVariable(passwordFileEnvVar)
		// An earlier run copied the password to the generated Secret, and the copy may be stale. Prefer the password in
		// Clouddriver's configuration if it can be read.
		if ref.secret == databaseSecretName {
			if current, err := p.clouddriverPassword(); err == nil && (current.text != "" || current.secret != nil) {
				return p.setDatabasePassword(setting, current)
			}
		}
		d.passwordRef, err = p.referenceExistingSecret(setting, ref, previousBridgeSource)
	case p.clouddriverConfig != nil:
		password, err := p.clouddriverPassword()
		if err != nil {
			return err
		}
		return p.setDatabasePassword(setting, password)
	default:
		d.passwordRef = &secretKeyRef{databaseSecretName, passwordSecretKey}
		if p.DatabaseCAFile != "" {
			return invalidOptionf("--database-ca-file: the password must be known too, because both go into Secret %s; %s",
				databaseSecretName, passwordFlagsHint)
		}
		p.recordDefault(setting, d.passwordRef.String(), "--database-password-file")
		p.prerequisites = append(p.prerequisites, Step{"Store the database password, unless the Secret exists",
			[]string{fmt.Sprintf("%s create secret generic %s --from-file=%s=PASSWORD_FILE", p.kubectlCommand(true),
				databaseSecretName, passwordSecretKey)}})
	}
	return err
}

func dsnUser(text string) string {
	if connection, err := dsn.Parse(text, dsn.Settings{}); err == nil {
		return connection.User
	}
	return ""
}

// clouddriverPassword finds the password of the DSN's user in Clouddriver's configuration.
func (p *plan) clouddriverPassword() (springProperty, error) {
	if !p.mayUseClouddriverPassword() {
		return springProperty{}, invalidOptionf("cannot detect the password for the bridges' database, because it is not "+
			"Clouddriver's database; %s", passwordFlagsHint)
	}
	user := dsnUser(p.database.dsn)
	for _, account := range []string{p.clouddriverConfig.databaseUserPrefix(),
		p.clouddriverConfig.defaultPoolPrefix(), "sql.migration"} {
		// Ignore unresolvable placeholders in the URL, which is not needed if the user passed --database-dsn.
		c := p.clouddriverConfig.ignoringErrors()
		configuredUser, urlPassword := c.get(account+".user").text, ""
		if url, err := dsn.Parse(c.get(account+".jdbcUrl").text, dsn.Settings{User: configuredUser}); err == nil {
			configuredUser, urlPassword = url.User, url.Password
		}
		if configuredUser != user {
			continue
		}
		c = p.clouddriverConfig.ignoringErrors()
		password := c.getWithoutReadingSecret(account + ".password")
		switch {
		case c.err != nil:
			return springProperty{}, fmt.Errorf("%w; %s", c.err, passwordFlagsHint)
		case isEncrypted(password.text):
			return springProperty{}, invalidOptionf("cannot read the database password: %s.password in %s is in one of Spinnaker's "+
				"secret engines; %s", account, password.origin, passwordFlagsHint)
		case password.text == "" && password.secret == nil:
			return springProperty{text: urlPassword, origin: account + ".jdbcUrl"}, nil
		}
		return password, nil
	}
	return springProperty{}, invalidOptionf("cannot detect the password of database user %q, because Clouddriver does not connect "+
		"as that user; %s", user, passwordFlagsHint)
}

// setDatabasePassword sets the database password. If the password is in a Secret, the generated manifests refer to that
// Secret. A literal password is copied to the generated database Secret.
func (p *plan) setDatabasePassword(setting string, password springProperty) (err error) {
	switch {
	case password.secret != nil:
		p.database.passwordRef, err = p.referenceExistingSecret(setting, *password.secret, password.origin)
	case password.text == "":
		p.recordSetting(setting, "none", "Clouddriver's configuration")
		p.warn("Clouddriver's configuration has no database password. If the database requires one, %s.", passwordFlagsHint)
	default:
		p.database.passwordRef = p.database.addToGeneratedSecret(passwordSecretKey, []byte(password.text))
		p.recordSetting(setting, "copied to Secret "+databaseSecretName, password.origin)
	}
	return err
}

func (p *plan) resolveCA() (err error) {
	const setting = "Database CA"
	d := &p.database
	switch {
	case p.DatabaseCAFile != "":
		if d.passwordRef != nil && d.passwordRef.secret == databaseSecretName &&
			d.generatedSecretData[d.passwordRef.key] == nil {
			return invalidOptionf("--database-ca-file: would overwrite Secret %s, which holds the password; use "+
				"--database-password-file or --database-ca-secret", databaseSecretName)
		}
		bundle, err := readCAFile(p.DatabaseCAFile)
		d.caCertRef = d.addToGeneratedSecret(caCertSecretKey, bundle)
		p.recordSetting(setting, "copied to Secret "+databaseSecretName, "--database-ca-file")
		return err
	case p.DatabaseCASecret != "":
		ref, _ := parseSecretKey(p.DatabaseCASecret)
		d.caCertRef, err = p.referenceExistingSecret(setting, ref, "--database-ca-secret")
	case p.previousBridge.secretKeyForFileVariable(caFileEnvVar) != nil:
		d.caCertRef, err = p.referenceExistingSecret(setting, *p.previousBridge.secretKeyForFileVariable(caFileEnvVar),
			previousBridgeSource)
	case d.trustStoreOption != "":
		p.warn("Clouddriver verifies the database's certificate with the CAs in %s, but bridges would use public CAs. "+
			"Pass --database-ca-file with those CAs in PEM format.", d.trustStoreOption)
	case strings.Contains(d.dsn, "tls=true"), strings.Contains(d.dsn, "sslmode=verify-full"):
		p.warn("Bridges verify the database's certificate against public CAs. For a private CA, such as that of " +
			"Amazon RDS, pass --database-ca-file.")
	}
	return err
}

// referenceExistingSecret records that a setting comes from an existing Secret, and returns the reference. Except in
// offline mode, it checks that the Secret contains the key.
func (p *plan) referenceExistingSecret(setting string, ref secretKeyRef, source string) (*secretKeyRef, error) {
	if ref.secret == keySecretName && !p.encryptionKey.alreadyExists {
		return nil, invalidOptionf("%s: Secret %s would contain only the new encryption key; use another Secret, or pass "+
			"--existing-key if you created it", source, keySecretName)
	}
	data, err := p.readSecretOrConfigMap(objectRef{secretKind, ref.secret})
	value, ok := data[ref.key]
	switch {
	case hasReason(err, Denied) && strings.HasPrefix(source, "--"):
		p.warn("Could not check %s, because this context cannot read it.", ref)
	case err != nil:
		return nil, err
	case !ok && p.cluster != nil:
		return nil, errorf(NotFound, "%s (from %s) was not found in namespace %q; create it, or specify a file or "+
			"another Secret with the --database flags", ref, source, p.namespace)
	case ok && ref.secret == databaseSecretName:
		// An earlier run generated this Secret. Generate it again, because "kubectl apply --prune" would otherwise
		// delete it.
		p.database.addToGeneratedSecret(ref.key, value)
	}
	p.recordSetting(setting, ref.String(), source)
	return &ref, nil
}
