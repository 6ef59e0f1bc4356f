package cli

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"net/url"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// enablePostgresTLS gives the server a self-signed certificate for 127.0.0.1, and returns a file with that certificate.
func enablePostgresTLS(t *testing.T, d *storetest.DB) (caFile string) {
	t.Helper()
	source := httptest.NewTLSServer(nil)
	source.Close()
	key, err := x509.MarshalPKCS8PrivateKey(source.TLS.Certificates[0].PrivateKey)
	must.NoError(t, err)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: source.Certificate().Raw})
	// The server writes the files itself, because it must own the key.
	for name, content := range map[string][]byte{"server.crt": certificate,
		"server.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})} {
		d.Exec(t, fmt.Sprintf(`COPY (SELECT string_to_table('%s', E'\n')) TO PROGRAM 'umask 077; cat >%s'`, content, name))
	}
	d.Exec(t, "ALTER SYSTEM SET ssl = on")
	d.Exec(t, "SELECT pg_reload_conf()")
	must.Eventually(t, time.Minute, "the server applies the setting", func() bool {
		return d.CountRows(t, "pg_settings", "name = 'ssl' AND setting = 'on'") == 1
	})
	return writeTempFile(t, "ca.pem", string(certificate))
}

// useInstalledDatabase runs an install command, and sets the variables of the uninstall Job that it generates. It
// returns the DSN that a bridge derives from them.
func useInstalledDatabase(t *testing.T, flags string) (dsn string) {
	t.Helper()
	read := installOutput(t, flags)
	var job batchv1.Job
	must.NoError(t, yaml.UnmarshalStrict([]byte(read("optional/uninstall.yml")), &job))
	variables := map[string]string{}
	for _, v := range job.Spec.Template.Spec.Containers[0].Env {
		if mounted, ok := strings.CutPrefix(v.Value, "/etc/fairlead-secrets/"); ok {
			v.Value = writeTempFile(t, path.Base(mounted), read("fairlead/secrets/"+mounted))
		}
		setEnv(t, v.Name, v.Value)
		variables[v.Name] = v.Value
	}
	cfg, err := config.LoadDatabase("", func(name string) (string, bool) {
		value, ok := variables[name]
		return value, ok
	})
	must.NoError(t, err)
	password, err := cfg.Database.Password()
	must.NoError(t, err)
	return storetest.ModifyURL(t, cfg.Database.DSN, func(u *url.URL) {
		u.User = url.UserPassword(u.User.Username(), password)
	})
}

func TestMaintenance_OnPostgres(t *testing.T) {
	t.Parallel()
	server := storetest.StartPostgres(t)
	caFile := enablePostgresTLS(t, server.NewDatabase(t))
	credentials := func(t *testing.T, dsn string) (user, password string) {
		u, err := url.Parse(dsn)
		must.NoError(t, err)
		password, _ = u.User.Password()
		return u.User.Username(), password
	}

	t.Run("from install to uninstall with a private CA", func(t *testing.T) {
		d := server.NewDatabase(t)
		user, password := credentials(t, d.RestrictedDSN(t))
		d.Exec(t, "ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO "+user)
		service := writeTempFile(t, "service.yml", fmt.Sprintf(`apiVersion: spinnaker.io/v1alpha2
kind: SpinnakerService
metadata: {name: spinnaker}
spec:
  spinnakerConfig:
    profiles:
      clouddriver:
        redis.enabled: false
        spinnaker.extensibility.plugins.Fairlead.Bridge.enabled: true
        sql:
          enabled: true
          cache.enabled: true
          connectionPools:
            default: {default: true, dialect: POSTGRES, user: %s, password: %s,
              jdbcUrl: "jdbc:postgresql://%s/%s?sslmode=verify-full&sslrootcert=/etc/ssl/database.pem"}
`, user, password, d.Address(t), d.Name))
		expectOutput(t, installArguments(t)+" --base "+service, 0, "Pass --database-ca-file")
		dsn := useInstalledDatabase(t, "--base "+service+" --database-ca-file "+caFile)
		configFlag := bridgeConfigFlag(t, "")
		expectOutput(t, "doctor "+configFlag+" --profile "+service, 0, "0 errors, 0 warnings", "mode sql")
		expectOutput(t, "upgrade check "+configFlag, 0, "will migrate the database schema", "no bridges are running")

		b := useBridgeInMode(t, dsn, config.CacheModeSQL)
		if n := d.CountRows(t, "pg_stat_ssl JOIN pg_stat_activity USING (pid)", "usename = ? AND ssl", user); n == 0 {
			t.Error("the bridge does not use TLS")
		}
		reportFakeSelfCheck(t, b, "sql")
		expectOutput(t, "doctor --profile "+service, 0, "0 errors")
		expectOutput(t, "upgrade check "+configFlag, 0, "schema is up to date", "1 bridge is running")
		for name, content := range readSupportBundle(t) {
			if strings.Contains(content, password) {
				t.Errorf("%s contains the database password", name)
			}
		}

		addCachedAccount(t, d, "prod")
		waitForAccountInList(t, b, "prod")
		expectOutput(t, "uninstall --check", exitDataRemains, "account prod, in Clouddriver's cache: pod")
		expectOutput(t, "uninstall --tables --yes", 1, "bridges are still using this database")
		expectOutput(t, "uninstall --accounts --yes", 0, "Removed account prod (1 cache rows deleted)")
		must.NoError(t, b.Stop())
		addCachedAccount(t, d, "late")
		d.Exec(t, "CREATE TABLE accounts (id text PRIMARY KEY, type text, body jsonb)")
		d.Exec(t, `INSERT INTO accounts VALUES ('sealed', 'kubernetes', '{"kubeconfigContents":"fairlead-sealed:sealed"}')`)
		expectOutput(t, "uninstall --tables --yes", 1, "only copy of the kubeconfigs for sealed")
		d.Exec(t, "DELETE FROM accounts")
		expectOutput(t, "uninstall --tables --yes", 0, "account late: deleted 1 cache rows", "No Fairlead data remains")
		if left := d.QueryStrings(t, "SELECT relname FROM pg_class WHERE relname LIKE 'fairlead%' UNION ALL "+
			"SELECT proname FROM pg_proc WHERE proname LIKE 'fairlead%' UNION ALL SELECT id FROM cats_v1_pod"); left != nil {
			t.Errorf("the uninstall left %v", left)
		}

		otherCA, _ := writeCertificate(t, time.Now().Add(time.Hour))
		setEnv(t, "FAIRLEAD_DATABASE_CA_FILE", otherCA)
		expectOutput(t, "doctor "+configFlag, cmdutil.ExitCheckFailed, "does not trust the certificate",
			"database.caFile")
		for _, command := range []string{"upgrade check " + configFlag, "uninstall --check"} {
			expectOutput(t, command, 1, "unknown authority", "database.caFile")
		}
	})

	t.Run("the upgrade check rejects a read-only database that needs no migration", func(t *testing.T) {
		d := server.NewDatabase(t)
		d.Open(t)
		d.Exec(t, "ALTER DATABASE "+d.Name+" SET default_transaction_read_only = on")
		expectOutput(t, "upgrade check "+bridgeConfigFlag(t, d.DSN), cmdutil.ExitCheckFailed, "is read-only",
			"writer endpoint")
	})

	t.Run("polling mode needs no access to Clouddriver's tables", func(t *testing.T) {
		d := server.NewDatabase(t)
		d.Exec(t, "CREATE TABLE accounts (id text PRIMARY KEY, type text, body jsonb)")
		user, password := credentials(t, d.NewPostgresUser(t, "polling"))
		halyard := filepath.Dir(writeTempFile(t, "config", "deploymentConfigurations: [{name: default}]"))
		dsn := useInstalledDatabase(t, fmt.Sprintf("--base %s --database-dsn postgres://%s@%s/%s --database-ca-file %s "+
			"--database-password-file %s", halyard, user, d.Address(t), d.Name, caFile, writeTempFile(t, "password", password)))
		doctor := "doctor " + bridgeConfigFlag(t, "")
		out := expectOutput(t, doctor, cmdutil.ExitCheckFailed, "1 error", "GRANT USAGE, CREATE ON SCHEMA")
		if strings.Contains(out, "cats_v1") {
			t.Error("the doctor asks for privileges on Clouddriver's tables")
		}
		d.Exec(t, "GRANT CREATE ON SCHEMA public TO "+user)
		expectOutput(t, doctor, 0, "0 errors, 0 warnings", "mode polling")
		b := useBridgeInMode(t, dsn, config.CacheModePolling)
		expectOutput(t, "doctor", 0, "0 errors")
		must.NoError(t, b.Stop())
		expectOutput(t, "uninstall --tables --yes", 0, "No Fairlead data remains")
	})

	t.Run("the upgrade check rejects a schema that bridges would reject", func(t *testing.T) {
		d := server.NewDatabase(t)
		d.Exec(t, "CREATE SCHEMA wrong")
		expectOutput(t, "upgrade check "+bridgeConfigFlag(t, d.DSN+"&currentSchema=wrong"), cmdutil.ExitCheckFailed,
			"cannot migrate", "currentSchema")
	})

	t.Run("a schema that the user's search path selects", func(t *testing.T) {
		d := server.NewDatabase(t)
		d.Exec(t, "ALTER SCHEMA public RENAME TO spin; ALTER DATABASE "+d.Name+" SET search_path = spin")
		profile := " " + profileFlags(t, fmt.Sprintf(
			"sql.connectionPools.default.jdbcUrl: jdbc:postgresql://%s/%s?currentSchema=spin", d.Address(t), d.Name))
		expectOutput(t, "doctor "+bridgeConfigFlag(t, d.DSN)+profile, 0, "0 errors, 0 warnings")
	})

	t.Run("a running bridge on another server than Clouddriver's", func(t *testing.T) {
		d := server.NewDatabase(t)
		useBridgeInMode(t, d.DSN, config.CacheModeSQL)
		expectOutput(t, "doctor "+profileFlags(t, "sql.connectionPools.default.jdbcUrl: jdbc:postgresql://127.0.0.2/"+d.Name),
			0, "warning clouddriver-cache", "Clouddriver uses the PostgreSQL database "+d.Name+" at 127.0.0.2:5432")
	})
}
