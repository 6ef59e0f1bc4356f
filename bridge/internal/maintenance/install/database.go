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
	return &secretKeyRef{secret: databaseSecretName, key: key}
}

// secretMountPath returns the directory at which containers mount a Secret.
func secretMountPath(secret string) string {
	if secret == keySecretName {
		return "/etc/fairlead"
	}
	return path.Join("/etc/fairlead-secrets", secret)
}

// databaseResolver selects and checks the database connection.
type databaseResolver struct {
	*sources
	cache     cacheSettings
	keyExists bool
	database  *databaseSettings
}

func (d *databaseSettings) resolve(s *sources, cache cacheSettings, keyExists bool) error {
	r := &databaseResolver{sources: s, cache: cache, keyExists: keyExists, database: d}
	d.generatedSecretData = map[string][]byte{}
	for _, step := range []func() error{r.resolveDSN, r.resolvePassword, r.resolveCA} {
		if err := step(); err != nil {
			return err
		}
	}
	if r.clouddriverConfig != nil {
		if namespace := r.clouddriverConfig.get("sql.table-namespace"); namespace.text != "" {
			d.tableNamespace = namespace.text
			r.recordSetting("Table namespace", namespace.text, namespace.origin)
		}
	}
	return r.checkDatabase()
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

func (r *databaseResolver) resolvePassword() (err error) {
	const setting = "Database password"
	d := r.database
	switch {
	case r.DatabasePasswordFile != "":
		password, err := readPasswordFile(r.DatabasePasswordFile)
		d.passwordRef = d.addToGeneratedSecret(passwordSecretKey, password)
		r.recordSetting(setting, "copied to Secret "+databaseSecretName, "--database-password-file")
		return err
	case r.DatabasePasswordSecret != "":
		ref, _ := parseSecretKey(r.DatabasePasswordSecret)
		d.passwordRef, err = r.referenceExistingSecret(setting, ref, "--database-password-secret")
	case r.previousBridge.secretKeyForFileVariable(passwordFileEnvVar) != nil &&
		dsnUser(r.installedDSN()) == dsnUser(d.dsn):
		ref := *r.previousBridge.secretKeyForFileVariable(passwordFileEnvVar)
		// An earlier run copied the password to the generated Secret, and the copy may be stale. Prefer the password in
		// Clouddriver's configuration if it can be read.
		if ref.secret == databaseSecretName {
			if current, err := r.clouddriverPassword(); err == nil && (current.text != "" || current.secret != nil) {
				return r.setDatabasePassword(setting, current)
			}
		}
		d.passwordRef, err = r.referenceExistingSecret(setting, ref, previousBridgeSource)
	case r.clouddriverConfig != nil:
		password, err := r.clouddriverPassword()
		if err != nil {
			return err
		}
		return r.setDatabasePassword(setting, password)
	default:
		d.passwordRef = &secretKeyRef{secret: databaseSecretName, key: passwordSecretKey}
		if r.DatabaseCAFile != "" {
			return invalidOptionf("--database-ca-file: the password must be known too, because both go into Secret %s; %s",
				databaseSecretName, passwordFlagsHint)
		}
		r.recordDefault(setting, d.passwordRef.String(), "--database-password-file")
		r.addStep("Store the database password, unless the Secret exists",
			fmt.Sprintf("%s create secret generic %s --from-file=%s=PASSWORD_FILE", r.kubectlCommand(true),
				databaseSecretName, passwordSecretKey))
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
func (r *databaseResolver) clouddriverPassword() (springProperty, error) {
	if !r.mayUseClouddriverPassword() {
		return springProperty{}, invalidOptionf("cannot detect the password for the bridges' database, because it is not "+
			"Clouddriver's database; %s", passwordFlagsHint)
	}
	user := dsnUser(r.database.dsn)
	for _, account := range []string{r.clouddriverConfig.databaseUserPrefix(),
		r.clouddriverConfig.defaultPoolPrefix(), "sql.migration"} {
		// Ignore unresolvable placeholders in the URL, which is not needed if the user passed --database-dsn.
		c := r.clouddriverConfig.ignoringErrors()
		configuredUser, urlPassword := c.get(account+".user").text, ""
		if url, err := dsn.Parse(c.get(account+".jdbcUrl").text, dsn.Settings{User: configuredUser}); err == nil {
			configuredUser, urlPassword = url.User, url.Password
		}
		if configuredUser != user {
			continue
		}
		c = r.clouddriverConfig.ignoringErrors()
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
func (r *databaseResolver) setDatabasePassword(setting string, password springProperty) (err error) {
	switch {
	case password.secret != nil:
		r.database.passwordRef, err = r.referenceExistingSecret(setting, *password.secret, password.origin)
	case password.text == "":
		r.recordSetting(setting, "none", "Clouddriver's configuration")
		r.warn("Clouddriver's configuration has no database password. If the database requires one, %s.", passwordFlagsHint)
	default:
		r.database.passwordRef = r.database.addToGeneratedSecret(passwordSecretKey, []byte(password.text))
		r.recordSetting(setting, "copied to Secret "+databaseSecretName, password.origin)
	}
	return err
}

func (r *databaseResolver) resolveCA() (err error) {
	const setting = "Database CA"
	d := r.database
	switch {
	case r.DatabaseCAFile != "":
		if d.passwordRef != nil && d.passwordRef.secret == databaseSecretName &&
			d.generatedSecretData[d.passwordRef.key] == nil {
			return invalidOptionf("--database-ca-file: would overwrite Secret %s, which holds the password; use "+
				"--database-password-file or --database-ca-secret", databaseSecretName)
		}
		bundle, err := readCAFile(r.DatabaseCAFile)
		d.caCertRef = d.addToGeneratedSecret(caCertSecretKey, bundle)
		r.recordSetting(setting, "copied to Secret "+databaseSecretName, "--database-ca-file")
		return err
	case r.DatabaseCASecret != "":
		ref, _ := parseSecretKey(r.DatabaseCASecret)
		d.caCertRef, err = r.referenceExistingSecret(setting, ref, "--database-ca-secret")
	case r.previousBridge.secretKeyForFileVariable(caFileEnvVar) != nil:
		d.caCertRef, err = r.referenceExistingSecret(setting, *r.previousBridge.secretKeyForFileVariable(caFileEnvVar),
			previousBridgeSource)
	case d.trustStoreOption != "":
		r.warn("Clouddriver verifies the database's certificate with the CAs in %s, but bridges would use public CAs. "+
			"Pass --database-ca-file with those CAs in PEM format.", d.trustStoreOption)
	case strings.Contains(d.dsn, "tls=true"), strings.Contains(d.dsn, "sslmode=verify-full"):
		r.warn("Bridges verify the database's certificate against public CAs. For a private CA, such as that of " +
			"Amazon RDS, pass --database-ca-file.")
	}
	return err
}

// referenceExistingSecret records that a setting comes from an existing Secret, and returns the reference. Except in
// offline mode, it checks that the Secret contains the key.
func (r *databaseResolver) referenceExistingSecret(setting string, ref secretKeyRef, source string) (*secretKeyRef, error) {
	if ref.secret == keySecretName && !r.keyExists {
		return nil, invalidOptionf("%s: Secret %s would contain only the new encryption key; use another Secret, or pass "+
			"--existing-key if you created it", source, keySecretName)
	}
	data, err := r.readSecretOrConfigMap(objectRef{kind: secretKind, name: ref.secret})
	value, ok := data[ref.key]
	switch {
	case hasReason(err, Denied) && strings.HasPrefix(source, "--"):
		r.warn("Could not check %s, because this context cannot read it.", ref)
	case err != nil:
		return nil, err
	case !ok && r.cluster != nil:
		return nil, errorf(NotFound, "%s (from %s) was not found in namespace %q; create it, or specify a file or "+
			"another Secret with the --database flags", ref, source, r.namespace)
	case ok && ref.secret == databaseSecretName:
		// An earlier run generated this Secret. Generate it again, because "kubectl apply --prune" would otherwise
		// delete it.
		r.database.addToGeneratedSecret(ref.key, value)
	}
	r.recordSetting(setting, ref.String(), source)
	return &ref, nil
}
