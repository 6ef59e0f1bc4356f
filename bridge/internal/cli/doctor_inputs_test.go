package cli

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/migratecmd"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestDoctor_AcceptsSpinnakersFormats(t *testing.T) {
	t.Parallel()
	d := storetest.StartMySQL(t).NewDatabase(t)
	cfg, err := mysql.ParseDSN(limitedUserDSN(t, d, "ALL"))
	must.NoError(t, err)
	plain := fmt.Sprintf("%s:%s@tcp(%s)/%s", cfg.User, cfg.Passwd, cfg.Addr, cfg.DBName)
	url := fmt.Sprintf("jdbc:mysql://%s/%s?password=%s", cfg.Addr, cfg.DBName, cfg.Passwd)
	const options = "useSSL=false&useUnicode=true&characterEncoding=utf8&serverTimezone=Europe/Berlin"
	expect := func(t *testing.T, flags string, code int, wants ...string) {
		t.Helper()
		out := expectOutput(t, "doctor --all "+flags, code, wants...)
		if strings.Contains(out, cfg.Passwd) || strings.Contains(out, "unreachable") {
			t.Errorf("the output has the password, or calls the database unreachable:\n%s", out)
		}
	}
	t.Run("JDBC", func(t *testing.T) {
		expect(t, bridgeConfigFlag(t, url+"&user="+cfg.User+"&"+options), 0)
		expect(t, bridgeConfigFlag(t, plain+"?"+options), 0)
		expect(t, bridgeConfigFlag(t, url), cmdutil.ExitCheckFailed, "bridge.yml:2: database.dsn", "database.user")
		setEnv(t, "FAIRLEAD_DATABASE_USER", cfg.User)
		expect(t, bridgeConfigFlag(t, url), 0)
		expect(t, bridgeConfigFlag(t, url+"&sslMode=VERIFY_CA&trustCertificateKeyStoreUrl=file:/ca.jks"),
			cmdutil.ExitCheckFailed, "database.caFile")
		// MySQL has a self-signed certificate, and MariaDB may have none. Neither must be accepted.
		expect(t, bridgeConfigFlag(t, url+"&sslMode=VERIFY_IDENTITY"), cmdutil.ExitCheckFailed, "database.caFile")
	})
	t.Run("errors from the server", func(t *testing.T) {
		expect(t, bridgeConfigFlag(t, plain+"?no_such_variable=1"), cmdutil.ExitCheckFailed,
			"responded with an error", "remove the parameter")
		expect(t, bridgeConfigFlag(t, modifyDSN(t, d.DSN, func(c *mysql.Config) { c.DBName = "absent" })),
			cmdutil.ExitCheckFailed, "responded with an error", "database name")
	})

	profile := validProfile + "kubernetes: {accounts: [{name: own}]}\n"
	indented := strings.ReplaceAll(profile, "\n", "\n        ")
	const head = "apiVersion: spinnaker.io/v1alpha2\nkind: SpinnakerService\nmetadata: {name: a}\n" +
		"spec:\n  spinnakerConfig:\n"
	service := head + "    profiles:\n      clouddriver:" + indented
	const generated = "spinnaker: {extensibility: {plugins: {Fairlead.Bridge: {enabled: true}}}}, " +
		"providers: {kubernetes: {enabled: true, accounts: [{name: own}]}}"
	const sqlOnly = "{sql: {enabled: yes, cache.enabled: on}, redis.enabled: False}"
	halyard := writeTempFile(t, "config", "deploymentConfigurations: [{name: default, "+generated+"}]")
	profiles := filepath.Join(filepath.Dir(halyard), "default", "profiles")
	must.NoError(t, os.MkdirAll(profiles, 0o700))
	for name, content := range map[string]string{"clouddriver-local.yml": sqlOnly,
		"spinnaker-local.yml": "sql.enabled: false", "clouddriver-ro.yml": "sql.constraints.maxIdLength: 1"} {
		must.NoError(t, os.WriteFile(filepath.Join(profiles, name), []byte(content), 0o600))
	}
	paths := map[string]string{"Halyard config": halyard, "Halyard directory": filepath.Dir(halyard),
		"comma in the path": writeTempFile(t, "a,b.yml", profile)}
	for name, content := range map[string]string{
		"mapping":           service,
		"document for ro":   profile + "---\nspring.config.activate.on-profile: ro | ro-deck\nsql.enabled: false",
		"block string":      head + "    profiles:\n      clouddriver: |" + indented,
		"quoted string":     head + fmt.Sprintf("    files: {profiles__clouddriver-local.yml: %q}", profile),
		"several documents": "apiVersion: v1\nkind: Namespace\n---\n" + service,
		"List":              "apiVersion: v1\nkind: List\nitems:\n- " + strings.ReplaceAll(service, "\n", "\n  "),
		"precedence": service + "\n      spinnaker: {sql.enabled: false}" +
			"\n      clouddriver-ro: {sql.enabled: false}\n    files: {profiles__clouddriver-logback.xml: '<a>: b: c'}",
		"Halyard section": head + "    config: {" + generated + "}\n    profiles: {clouddriver: " + sqlOnly + "}",
		"Secret": "apiVersion: v1\nkind: Secret\ndata:\n  clouddriver.yml: " +
			base64.StdEncoding.EncodeToString([]byte(profile)),
	} {
		paths[name] = writeTempFile(t, "input.yml", content)
	}
	flags := bridgeConfigFlag(t, plain) + " --profile "
	for name, path := range paths {
		t.Run(name, func(t *testing.T) {
			expect(t, flags+path, 0, "Clouddriver uses the SQL cache", "the Fairlead plugin is enabled")
			expectOutput(t, "config check "+path, 0, "no Armory Scale Agent plugin settings found")
			if names, _, err := migratecmd.ReadProfile(path); err != nil || !slices.Equal(names, []string{"own"}) {
				t.Errorf("got the accounts %v, %v", names, err)
			}
		})
	}
	t.Run("list of paths", func(t *testing.T) {
		expect(t, flags+paths["mapping"]+","+writeTempFile(t, "b.yml", "sql.enabled: false"), cmdutil.ExitCheckFailed,
			"does not use the SQL cache")
	})
	t.Run("ambiguous files", func(t *testing.T) {
		for content, want := range map[string]string{
			service + "\n---\n" + strings.Replace(service, "name: a", "name: b", 1): "several SpinnakerServices",
			"":                                      "no Clouddriver settings found",
			"apiVersion: v1\nkind: List\nitems: []": "no SpinnakerService",
			head + "    profiles: {clouddriver: [a]}": "x.yml:6: expected a YAML mapping",
		} {
			expect(t, flags+writeTempFile(t, "x.yml", content), cmdutil.ExitUsage, want)
		}
	})
}
