package detect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

const (
	dsnFormat         = "USER@tcp(HOST:3306)/DATABASE"
	PostgresDSNFormat = "postgres://USER@HOST:5432/DATABASE"
	PasswordFlagsHint = "pass --database-password-file FILE or --database-password-secret SECRET/KEY"

	// DatabaseSecretName is the name of the generated Secret that holds the database password and CA. It is not
	// generated if both values come from existing Secrets. The encryption key has a separate Secret, so that a password
	// change never modifies the key.
	DatabaseSecretName = "fairlead-database"
	passwordSecretKey  = "password"
	// otherPasswordSecretKey alternates with passwordSecretKey when the database user changes.
	otherPasswordSecretKey = "password-2"
	caCertSecretKey        = "ca.crt"
)

// DatabaseSettings describe how bridges connect to their database, which is Clouddriver's in SQL mode.
type DatabaseSettings struct {
	DSN, TableNamespace string
	// trustStoreOption is the JDBC option with the CAs that bridges need, if the user has not provided them.
	trustStoreOption string
	// PasswordRef and CACertRef refer to the database password and the CA certificate. Each is nil if the connection
	// does not use that value.
	PasswordRef, CACertRef *spinnaker.SecretKeyRef
	// GeneratedSecretData is the content of the generated database Secret.
	GeneratedSecretData       map[string][]byte
	isPasswordFromClouddriver bool
}

// addToGeneratedSecret adds a value to the generated database Secret and returns a reference to the value.
func (d *DatabaseSettings) addToGeneratedSecret(key string, value []byte) *spinnaker.SecretKeyRef {
	d.GeneratedSecretData[key] = value
	return &spinnaker.SecretKeyRef{Secret: DatabaseSecretName, Key: key}
}

// databaseResolver selects and checks the database connection.
type databaseResolver struct {
	*sources
	cache     CacheSettings
	keyExists bool
	database  *DatabaseSettings
	// installedPassword is set if the running bridges use a copied password of another user.
	installedPassword []byte
}

func (d *DatabaseSettings) resolve(s *sources, cache CacheSettings, keyExists bool) error {
	r := &databaseResolver{sources: s, cache: cache, keyExists: keyExists, database: d}
	d.GeneratedSecretData = map[string][]byte{}
	for _, step := range []func() error{
		r.applyRecordedCA, r.resolveDSN, r.applyRecordedPassword, r.keepInstalledPassword, r.resolvePassword,
		r.keepRecordedPassword, r.resolveCA,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	if r.clouddriverConfig != nil {
		if namespace := r.clouddriverConfig.Get("sql.table-namespace"); namespace.Text != "" {
			d.TableNamespace = namespace.Text
			r.RecordSetting("Table namespace", namespace.Text, namespace.Origin)
		}
	}
	return r.checkDatabase()
}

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
		if slices.Contains(password, '\n') {
			r.RequireReview("--database-password-file has several lines. Check that it contains only the password.")
		}
		d.PasswordRef = r.copyPassword(password)
		r.RecordSetting(setting, "copied to Secret "+DatabaseSecretName, "--database-password-file")
		return err
	case r.DatabasePasswordSecret != "":
		ref, _ := parseSecretKey(r.DatabasePasswordSecret)
		d.PasswordRef, err = r.referenceExistingSecret(setting, ref, "--database-password-secret")
	case r.PreviousBridge.secretKeyForFileVariable(PasswordFileEnvVar) != nil &&
		DSNUser(r.installedDSN()) == DSNUser(d.DSN):
		return r.updatePassword(setting, *r.PreviousBridge.secretKeyForFileVariable(PasswordFileEnvVar))
	case r.clouddriverConfig != nil:
		password, err := r.clouddriverPassword()
		if err != nil {
			return err
		}
		return r.setDatabasePassword(setting, password)
	default:
		d.PasswordRef = &spinnaker.SecretKeyRef{Secret: DatabaseSecretName, Key: passwordSecretKey}
		if r.DatabaseCAFile != "" {
			return report.InvalidOptionf("--database-ca-file: the password must be known too, because both go into Secret %s; %s",
				DatabaseSecretName, PasswordFlagsHint)
		}
		r.RecordDefault(setting, d.PasswordRef.String(), "--database-password-file")
		r.AddPrerequisite("Store the database password, unless the Secret exists",
			fmt.Sprintf("%s create secret generic %s --from-file=%s=PASSWORD_FILE", r.KubectlCommand(true),
				DatabaseSecretName, passwordSecretKey))
	}
	return err
}

// copyPassword adds a password to the generated Secret. Running bridges reread their password but keep their user, so
// another user's password gets another key, and the installed key stays until the next run.
func (r *databaseResolver) copyPassword(password []byte) *spinnaker.SecretKeyRef {
	if ref, _ := parseSecretKey(r.offlineRecord().Database.Password); ref.Secret == DatabaseSecretName {
		return r.copyPasswordOffline(ref.Key, password)
	}
	installed := r.PreviousBridge.secretKeyForFileVariable(PasswordFileEnvVar)
	if installed == nil || installed.Secret != DatabaseSecretName {
		return r.database.addToGeneratedSecret(passwordSecretKey, password)
	}
	key := installed.Key
	if r.installedPassword != nil {
		if key = passwordSecretKey; key == installed.Key {
			key = otherPasswordSecretKey
		}
	}
	return r.database.addToGeneratedSecret(key, password)
}

// keepInstalledPassword keeps the running bridges' password in the generated Secret if their user changes.
func (r *databaseResolver) keepInstalledPassword() error {
	ref := r.PreviousBridge.secretKeyForFileVariable(PasswordFileEnvVar)
	if ref == nil || ref.Secret != DatabaseSecretName || DSNUser(r.installedDSN()) == DSNUser(r.database.DSN) {
		return nil
	}
	data, err := r.readDeployed(spinnaker.ObjectRef{Kind: spinnaker.SecretKind, Name: ref.Secret})
	if r.installedPassword = data[ref.Key]; r.installedPassword != nil {
		r.database.addToGeneratedSecret(ref.Key, r.installedPassword)
	}
	return err
}

// asDeployed returns a resolver that reads the running Clouddriver's configuration instead of the base.
func (r *databaseResolver) asDeployed() *databaseResolver {
	s, deployed := *r.sources, *r
	s.clouddriverConfig, deployed.sources = s.deployedConfig, &s
	return &deployed
}

// updatePassword selects the password for an installed bridge, which reads it from ref. A password that came from
// Clouddriver's configuration follows that configuration. A Secret that the user chose is kept.
func (r *databaseResolver) updatePassword(setting string, ref spinnaker.SecretKeyRef) (err error) {
	isCopy := ref.Secret == DatabaseSecretName
	// An error means that Clouddriver has no readable password for the bridge's user.
	current, _ := r.clouddriverPassword()
	var deployed spinnaker.SpringProperty
	if r.deployedConfig != nil {
		deployed, _ = r.asDeployed().clouddriverPassword()
	}
	isKnown := current.Text != "" || current.Secret != nil
	if isKnown && (isCopy || deployed.Secret != nil && *deployed.Secret == ref) {
		return r.setDatabasePassword(setting, current)
	}
	_, ref.Secret = r.Base.GeneratedName(spinnaker.ObjectRef{Kind: spinnaker.SecretKind, Name: ref.Secret})
	if r.database.PasswordRef, err = r.referenceExistingSecret(setting, ref, PreviousBridgeSource); err != nil {
		return err
	}
	switch {
	case isCopy && r.mayUseClouddriverPassword():
		r.Warn("The bridge keeps its copy of the database password, because Clouddriver's configuration has no readable "+
			"password for user %q. If the password has changed, %s.", DSNUser(r.database.DSN), PasswordFlagsHint)
	case isKnown && r.readPassword(current) != r.readPassword(spinnaker.SpringProperty{Secret: &ref}):
		r.Warn("The bridge reads its password from %s, which may differ from Clouddriver's password for the same user. "+
			"Update that Secret, or %s.", ref, PasswordFlagsHint)
	}
	return nil
}

// readPassword returns a password for comparison. If its Secret cannot be read, it returns the reference instead.
func (r *databaseResolver) readPassword(p spinnaker.SpringProperty) string {
	if p.Secret == nil {
		return p.Text
	}
	data, _ := r.readSecretOrConfigMap(spinnaker.ObjectRef{Kind: spinnaker.SecretKind, Name: p.Secret.Secret})
	return cmp.Or(strings.TrimSpace(string(data[p.Secret.Key])), p.Secret.String())
}

// DSNUser returns the user of a DSN, or "" if the DSN is invalid.
func DSNUser(text string) string {
	if connection, err := dsn.Parse(text, dsn.Settings{}); err == nil {
		return connection.User
	}
	return ""
}

// clouddriverPassword finds the password of the DSN's user in Clouddriver's configuration.
func (r *databaseResolver) clouddriverPassword() (spinnaker.SpringProperty, error) {
	if !r.mayUseClouddriverPassword() {
		return spinnaker.SpringProperty{}, report.InvalidOptionf("cannot detect the password for the bridges' database, because it is not "+
			"Clouddriver's database; %s", PasswordFlagsHint)
	}
	user := DSNUser(r.database.DSN)
	for _, account := range []string{r.clouddriverConfig.DatabaseUserPrefix(),
		r.clouddriverConfig.DefaultPoolPrefix(), "sql.migration"} {
		// Ignore unresolvable placeholders in the URL, which is not needed if the user passed --database-dsn.
		c := r.clouddriverConfig.IgnoringErrors()
		configuredUser, urlPassword := c.Get(account+".user").Text, ""
		if url, err := dsn.Parse(c.Get(account+".jdbcUrl").Text, dsn.Settings{User: configuredUser}); err == nil {
			configuredUser, urlPassword = url.User, url.Password
		}
		if configuredUser != user {
			continue
		}
		c = r.clouddriverConfig.IgnoringErrors()
		password := c.GetWithoutReadingSecret(account + ".password")
		switch {
		case c.Err != nil:
			return spinnaker.SpringProperty{}, fmt.Errorf("%w; %s", c.Err, PasswordFlagsHint)
		case isEncrypted(password.Text):
			return spinnaker.SpringProperty{}, report.InvalidOptionf("cannot read the database password: %s.password in %s is in one of Spinnaker's "+
				"secret engines; %s", account, password.Origin, PasswordFlagsHint)
		case password.Text == "" && password.Secret == nil:
			return spinnaker.SpringProperty{Text: urlPassword, Origin: account + ".jdbcUrl"}, nil
		}
		return password, nil
	}
	return spinnaker.SpringProperty{}, report.InvalidOptionf("cannot detect the password of database user %q, because Clouddriver does not connect "+
		"as that user; %s", user, PasswordFlagsHint)
}

// setDatabasePassword sets the database password. If the password is in a Secret, the generated manifests refer to that
// Secret. A literal password is copied to the generated database Secret.
func (r *databaseResolver) setDatabasePassword(setting string, password spinnaker.SpringProperty) (err error) {
	r.database.isPasswordFromClouddriver = true
	switch {
	case password.Secret != nil:
		r.database.PasswordRef, err = r.referenceExistingSecret(setting, *password.Secret, password.Origin)
	case password.Text == "":
		r.RecordSetting(setting, "none", "Clouddriver's configuration")
		r.Warn("Clouddriver's configuration has no database password. If the database requires one, %s.", PasswordFlagsHint)
	default:
		r.database.PasswordRef = r.copyPassword([]byte(password.Text))
		r.RecordSetting(setting, "copied to Secret "+DatabaseSecretName, password.Origin)
	}
	return err
}

func (r *databaseResolver) resolveCA() (err error) {
	const setting = "Database CA"
	d := r.database
	switch {
	case r.DatabaseCAFile != "":
		if d.PasswordRef != nil && d.PasswordRef.Secret == DatabaseSecretName &&
			d.GeneratedSecretData[d.PasswordRef.Key] == nil {
			return report.InvalidOptionf("--database-ca-file: would overwrite Secret %s, which holds the password; use "+
				"--database-password-file or --database-ca-secret", DatabaseSecretName)
		}
		bundle, err := readCAFile(r.DatabaseCAFile)
		d.CACertRef = d.addToGeneratedSecret(caCertSecretKey, bundle)
		r.RecordSetting(setting, "copied to Secret "+DatabaseSecretName, "--database-ca-file")
		return err
	case r.DatabaseCASecret != "":
		ref, _ := parseSecretKey(r.DatabaseCASecret)
		d.CACertRef, err = r.referenceExistingSecret(setting, ref, "--database-ca-secret")
	case r.PreviousBridge.secretKeyForFileVariable(CAFileEnvVar) != nil:
		ref := *r.PreviousBridge.secretKeyForFileVariable(CAFileEnvVar)
		if r.cluster == nil && ref.Secret == DatabaseSecretName && len(d.GeneratedSecretData) > 0 {
			return report.InvalidOptionf("cannot keep the database CA in Secret %s without access to the cluster; pass --database-ca-file", ref.Secret)
		}
		_, ref.Secret = r.Base.GeneratedName(spinnaker.ObjectRef{Kind: spinnaker.SecretKind, Name: ref.Secret})
		d.CACertRef, err = r.referenceExistingSecret(setting, ref, PreviousBridgeSource)
	case d.trustStoreOption != "":
		r.Warn("Clouddriver verifies the database's certificate with the CAs in %s, but bridges would use public CAs. "+
			"Pass --database-ca-file with those CAs in PEM format.", d.trustStoreOption)
	case strings.Contains(d.DSN, "tls=true"), strings.Contains(d.DSN, "sslmode=verify-full"):
		r.Warn("Bridges verify the database's certificate against public CAs. For a private CA, such as that of " +
			"Amazon RDS or Cloud SQL, pass --database-ca-file.")
	}
	return err
}

// referenceExistingSecret records that a setting comes from an existing Secret, and returns the reference. Except in
// offline mode, it checks that the Secret contains the key.
func (r *databaseResolver) referenceExistingSecret(setting string, ref spinnaker.SecretKeyRef,
	source string) (*spinnaker.SecretKeyRef, error) {
	if ref.Secret == KeySecretName && !r.keyExists {
		return nil, report.InvalidOptionf("%s: Secret %s would contain only the new encryption key; use another Secret, or pass "+
			"--existing-key if you created it", source, KeySecretName)
	}
	data, err := r.readSecretOrConfigMap(spinnaker.ObjectRef{Kind: spinnaker.SecretKind, Name: ref.Secret})
	value, ok := data[ref.Key]
	switch {
	case report.HasReason(err, report.Denied) && strings.HasPrefix(source, "--"):
		r.Warn("Could not check %s, because this context cannot read it.", ref)
	case err != nil:
		return nil, err
	case !ok && r.cluster != nil:
		return nil, report.Errorf(report.NotFound, "%s (from %s) was not found in namespace %q; create it, or specify a file or "+
			"another Secret with the --database flags", ref, source, r.Namespace)
	case ok && ref.Secret == DatabaseSecretName:
		// An earlier run generated this Secret. Generate it again, because "kubectl apply --prune" would otherwise
		// delete it.
		r.database.addToGeneratedSecret(ref.Key, value)
	}
	r.RecordSetting(setting, ref.String(), source)
	return &ref, nil
}
