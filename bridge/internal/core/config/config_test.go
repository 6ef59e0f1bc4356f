package config_test

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
)

// minimalConfig is the shortest valid configuration.
const minimalConfig = `
keyFile: /secrets/key
database:
  dsn: clouddriver:geheim@tcp(mysql:3306)/clouddriver
plugin:
  secretFile: /shared/secret
admin:
  tokenFile: /secrets/admin
`

func parseWithEnv(content string, environment map[string]string) (*config.Config, error) {
	return config.Parse("fairlead-bridge.yml", []byte(content), func(name string) (string, bool) {
		v, ok := environment[name]
		return v, ok
	})
}

func TestParse_RecognizesExplicitCheckInterval(t *testing.T) {
	for name, test := range map[string]struct {
		file        string
		environment map[string]string
		want        bool
	}{
		"unset":       {},
		"file":        {file: "cache: {checkInterval: 5m}", want: true},
		"environment": {environment: map[string]string{"FAIRLEAD_CACHE_CHECK_INTERVAL": "5m"}, want: true},
	} {
		c, err := parseWithEnv(minimalConfig+test.file, test.environment)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Cache.HasCustomCheckInterval(); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestParse_AppliesDefaultsAndFileValues(t *testing.T) {
	c, err := parseWithEnv(minimalConfig, nil)
	if err != nil {
		t.Fatal(err)
	}
	host, _ := os.Hostname()
	if c.Name != host || c.Agents.Address != ":9091" || c.Plugin.Address != "127.0.0.1:9092" ||
		c.Admin.Address != "127.0.0.1:8082" || c.Metrics.Address != ":8008" ||
		c.Operations.AgentWaitTimeout != 5*time.Minute || c.Log.Level != "info" || c.Agents.Plaintext ||
		c.Cache.MaximumBodyBytes != 3<<20 {
		t.Errorf("%+v", c)
	}
	c, err = parseWithEnv(minimalConfig+`
name: one
agents:
  plaintext: true
  tls: {names: [bridge.example.com, "10.0.0.1"]}
operations: {agentWaitTimeout: 1m}
metrics: {address: ""}
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	if c.Name != "one" || !c.Agents.Plaintext ||
		!slices.Equal(c.Agents.TLSNames, []string{"bridge.example.com", "10.0.0.1"}) ||
		c.Operations.AgentWaitTimeout != time.Minute || c.Metrics.Address != "" {
		t.Errorf("%+v", c)
	}
}

func TestParse_EnvironmentOverridesFile(t *testing.T) {
	c, err := parseWithEnv("", map[string]string{
		"FAIRLEAD_KEY_FILE": "/k", "FAIRLEAD_DATABASE_DSN": "u@tcp(h)/d", "FAIRLEAD_PLUGIN_SECRET_FILE": "/s",
		"FAIRLEAD_ADMIN_TOKEN_FILE": "/t",
		"FAIRLEAD_AGENTS_TLS_NAMES": "a, b", "FAIRLEAD_AGENTS_PLAINTEXT": "true", "FAIRLEAD_CACHE_WORKERS": "7",
	})
	if err != nil || c.KeyFile != "/k" || !slices.Equal(c.Agents.TLSNames, []string{"a", "b"}) || !c.Agents.Plaintext ||
		c.Cache.Workers != 7 {
		t.Errorf("%+v, %v", c, err)
	}
	c, err = parseWithEnv(minimalConfig+"name: file\n", map[string]string{"FAIRLEAD_NAME": "environment"})
	if err != nil || c.Name != "environment" {
		t.Errorf("%+v, %v", c, err)
	}
}

func TestParse_ExplainsInvalidInput(t *testing.T) {
	for _, c := range []struct {
		content     string
		environment map[string]string
		want        string
	}{
		{"keyfil: x", nil, "fairlead-bridge.yml:1: keyfil: unknown setting; did you mean keyFile?"},
		{"database:\n  dns: x", nil, "fairlead-bridge.yml:2: database.dns: unknown setting; did you mean database.dsn?"},
		{"agents:\n  names: [x]", nil,
			"fairlead-bridge.yml:2: agents.names: unknown setting; did you mean agents.tls.names?"},
		{"databse: {}", nil, "fairlead-bridge.yml:1: databse: unknown setting; did you mean database?"},
		{"tokenFile: x", nil, "did you mean admin.tokenFile?"},
		{strings.Replace(minimalConfig, "  dsn:", "  passwordFile: hunter2\n  dsn:", 1), nil,
			"database.passwordFile: must be a file path that exists or begins with / or ./"},
		{"somethingElseEntirely: x", nil, "unknown setting; run \"fairlead-bridge config keys\" to list all settings"},
		{"agents: 7", nil, "fairlead-bridge.yml:1: agents: expected a mapping"},
		{"- a", nil, "fairlead-bridge.yml:1: top level: expected a mapping"},
		{"name: a\nname: b", nil, "fairlead-bridge.yml:2: name: duplicate setting; remove one of the entries"},
		{"name: [a]", nil, "fairlead-bridge.yml:1: name: expected text"},
		{"agents: {tls: {names: x}}", nil, "agents.tls.names: expected a list"},
		{"agents: {tls: {names: [[x]]}}", nil, "agents.tls.names: expected a list of strings"},
		{"agents: {plaintext: maybe}", nil, `agents.plaintext: invalid value "maybe"; expected true or false`},
		{"operations: {agentWaitTimeout: 15}", nil, `operations.agentWaitTimeout: invalid value "15"; expected a duration such as 15s`},
		{"cache: {workers: many}", nil, `cache.workers: invalid value "many"; expected an integer`},
		{"a: b: c", nil, "invalid YAML"},
		{"name: a\n---\nname: b", nil, "multiple YAML documents"},
		{"", nil, "keyFile: required setting is missing; create an encryption key with \"fairlead-bridge key create FILE\""},
		{"", nil, "database.dsn: required setting is missing; use the format clouddriver@tcp(HOST:3306)/clouddriver (or set FAIRLEAD_DATABASE_DSN)"},
		{"", nil, "plugin.secretFile: required setting is missing"},
		{"", nil, "admin.tokenFile: required setting is missing"},
		{"database: {dsn: 'redis://u:geheim@db/clouddriver'}", nil,
			"database.dsn: unsupported prefix \"redis://\"; the bridge supports only MySQL, MariaDB and PostgreSQL"},
		{"database: {dsn: 'u:geheim@nonsense'}", nil, "database.dsn: invalid DSN or missing database name"},
		{"database: {dsn: 'u:geheim@tcp(h)/d?tls=skip-verify', caFile: /ca.pem}", nil,
			"database.caFile: conflicts with tls=skip-verify in database.dsn"},
		{"database: {dsn: 'u:geheim@tcp(h)/'}", nil, "database.dsn: invalid DSN or missing database name"},
		{minimalConfig + "agents: {address: 9091}", nil, `agents.address: "9091": invalid address; use HOST:PORT or :PORT`},
		{minimalConfig + "metrics: {address: ':99999'}", nil, "port must be between 0 and 65535"},
		{minimalConfig + "agents: {tls: {names: ['https://x']}}", nil,
			`agents.tls.names: invalid value "https://x": must be a DNS name or IP address`},
		{minimalConfig + "log: {level: loud}", nil, `log.level: invalid value "loud": must be one of debug, info, warn, error`},
		{minimalConfig + "log: {format: xml}", nil, `log.format: invalid value "xml": must be json or text`},
		{minimalConfig + "cache: {workers: 0}", nil, "cache.workers: invalid value 0: must be between"},
		{minimalConfig + "cache: {workers: 14}", nil, "leave at least 4 connections free (database.maxConnections is 16)"},
		{minimalConfig + "cache: {maximumBodyBytes: 10}", nil, "cache.maximumBodyBytes: invalid value 10: must be between"},
		{minimalConfig + "cache: {queueBytes: 1048576}", nil, "cache.queueBytes: invalid value 1048576: must be at least four times"},
		{minimalConfig + "cache: {tableNamespace: 'a;b'}", nil, "cache.tableNamespace"},
		{minimalConfig + "accounts: {maximumPerIdentity: -1}", nil,
			"accounts.maximumPerIdentity: invalid value -1: must not be negative; use 0 for no limit"},
		{minimalConfig + "operations: {agentWaitTimeout: -1s}", nil, "operations.agentWaitTimeout: invalid value -1s: must not be negative"},
		{minimalConfig + "operations: {retention: 0s}", nil, "operations.retention: invalid value 0s: must be greater than 0"},
		{minimalConfig + "agents: {tls: {clientCrlFile: /x}}", nil,
			"agents.tls.clientCrlFile: requires agents.tls.clientCaFile"},
		{strings.Replace(minimalConfig, "plugin:", "plugin:\n  mutualTLS: true", 1), nil,
			"plugin.secretFile: conflicts with plugin.mutualTLS, which authenticates the plugin by certificate"},
		{strings.Replace(minimalConfig, "plugin:", "plugin:\n  tls: {names: [x]}", 1), nil,
			"plugin.tls: requires plugin.mutualTLS: true"},
		{strings.Replace(minimalConfig, "  secretFile: /shared/secret", "  mutualTLS: true\n  tls: {certFile: /x}", 1), nil,
			"plugin.tls.certFile and plugin.tls.keyFile: must be set together"},
		{strings.Replace(minimalConfig, "  secretFile: /shared/secret", "  mutualTLS: true\n  tls: {caFile: /x}", 1),
			nil, "plugin.tls.keyPasswordFile and plugin.tls.caFile: require plugin.tls.certFile"},
		{strings.Replace(minimalConfig, "  secretFile: /shared/secret", "  mutualTLS: true\n  tls: {clientCaFile: /x}", 1),
			nil, "plugin.tls.clientCaFile and plugin.tls.clientNames: must be set together"},
		{strings.Replace(minimalConfig, "  secretFile: /shared/secret", "  mutualTLS: true\n  tls: {clientCrlFile: /x}", 1),
			nil, "plugin.tls.clientCrlFile: requires"},
		{strings.Replace(minimalConfig, "  secretFile: /shared/secret",
			"  mutualTLS: true\n  tls: {clientCaFile: /x, clientNames: ['*']}", 1), nil,
			`plugin.tls.clientNames: "*" matches every certificate`},
		{strings.Replace(minimalConfig, "  secretFile: /shared/secret", "  mutualTLS: true\n  tls: {names: ['https://x']}",
			1), nil, `plugin.tls.names: invalid value "https://x": must be a DNS name or IP address`},
		{minimalConfig, map[string]string{"FAIRLEAD_CACHE_WORKERS": "x"},
			`FAIRLEAD_CACHE_WORKERS: invalid value "x"; expected an integer`},
	} {
		_, err := parseWithEnv(c.content, c.environment)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v\nwant %q", c.content, err, c.want)
		}
		if err != nil && strings.Contains(err.Error(), "geheim") {
			t.Errorf("%q: the message shows the password: %v", c.content, err)
		}
	}
}

func TestParse_ReportsAllErrors(t *testing.T) {
	_, err := parseWithEnv("nme: a\nlog: {lvl: x}", nil)
	if n := len(strings.Split(err.Error(), "\n")); n != 2 {
		t.Errorf("%d lines: %v", n, err)
	}
}

func TestLoad_ReportsMissingFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "absent.yml")
	if _, err := config.Load(file, os.LookupEnv); err == nil || !strings.Contains(err.Error(), file) {
		t.Error(err)
	}
}

// The install manifests point to a file in the volume of an optional ConfigMap.
func TestLoad_AllowsMissingFileFromEnvironment(t *testing.T) {
	volume := t.TempDir()
	file := filepath.Join(volume, "fairlead-bridge.yml")
	load := func(file, envFile string) (*config.Config, error) {
		return config.Load(file, func(name string) (string, bool) {
			value := map[string]string{"FAIRLEAD_CONFIG": envFile, "FAIRLEAD_KEY_FILE": "/k",
				"FAIRLEAD_DATABASE_DSN": "u@tcp(h)/d", "FAIRLEAD_PLUGIN_SECRET_FILE": "/s",
				"FAIRLEAD_ADMIN_TOKEN_FILE": "/t"}[name]
			return value, value != ""
		})
	}
	c, err := load(file, file)
	if err != nil || !c.Absent() || c.KeyFile != "/k" {
		t.Fatalf("%+v, %v", c, err)
	}
	if err := os.WriteFile(file, []byte("# nothing yet\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if c, err = load(file, file); err != nil || c.Absent() {
		t.Errorf("with only comments: %+v, %v", c, err)
	}
	for description, names := range map[string][2]string{
		"named by an argument":  {filepath.Join(volume, "slip.yml"), file},
		"without its directory": {filepath.Join(volume, "slip", "a.yml"), filepath.Join(volume, "slip", "a.yml")},
	} {
		if _, err := load(names[0], names[1]); err == nil {
			t.Errorf("%s: a missing file is accepted", description)
		}
	}
}

// TestKeys_CoverEveryField verifies that exactly one key sets each field of Config.
func TestKeys_CoverEveryField(t *testing.T) {
	fields := -6 // File, Notes, FailAfterOverridden, IsSidecar, IsCheckIntervalSet and IsFailAfterSet are not settings
	var count func(reflect.Type)
	count = func(t reflect.Type) {
		for i := range t.NumField() {
			if f := t.Field(i).Type; f.Kind() == reflect.Struct {
				count(f)
			} else {
				fields++
			}
		}
	}
	count(reflect.TypeFor[config.Config]())
	keys := config.Keys()
	if fields != len(keys) {
		t.Errorf("%d fields, %d keys", fields, len(keys))
	}
	values := map[string]string{"text": "x", "true or false": "true", "an integer": "123456",
		"a duration such as 15s": "77h", "a list": "x", "a list of policies": "[{accounts: [x]}]",
		"a list of health rules":                "[{apiGroup: example.com, kind: Queue}]",
		"a list of groups":                      "[{name: x, accounts: [x]}]",
		"a list of certificate rules":           "[{accounts: [x], dns: [x]}]",
		"a list of service account token rules": "[{issuer: 'https://x', audience: x, subjects: [x], accounts: [x]}]",
		"a list of OIDC token rules":            "[{issuer: 'https://x', audience: x, values: [x], role: viewer}]"}
	seen, variables := map[string]string{}, map[string]bool{}
	base, err := parseWithEnv(minimalConfig, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range keys {
		if k.Doc == "" || !strings.HasSuffix(k.Doc, ".") {
			t.Errorf("%s: its documentation %q is not a sentence", k.Path, k.Doc)
		}
		if variables[k.Environment()] {
			t.Errorf("%s: variable %s is also used by another key", k.Path, k.Environment())
		}
		variables[k.Environment()] = true
		value, known := values[k.Kind()]
		if !known {
			t.Errorf("%s: kind %q", k.Path, k.Kind())
		}
		if value == k.Default {
			value = "false"
		}
		changed := changedField(base, k, value)
		if other := seen[changed]; changed == "" || other != "" {
			t.Errorf("%s sets field %q, as %q does", k.Path, changed, other)
		}
		seen[changed] = k.Path
	}
}

// changedField returns the name of the field that a key sets.
func changedField(base *config.Config, k config.Key, value string) string {
	c := *base
	config.SetForTest(&c, k, value)
	var find func(path string, a, b reflect.Value) string
	find = func(path string, a, b reflect.Value) string {
		for i := range a.NumField() {
			name := path + a.Type().Field(i).Name
			if a.Field(i).Kind() == reflect.Struct {
				if found := find(name+".", a.Field(i), b.Field(i)); found != "" {
					return found
				}
			} else if !reflect.DeepEqual(a.Field(i).Interface(), b.Field(i).Interface()) {
				return name
			}
		}
		return ""
	}
	return find("", reflect.ValueOf(*base), reflect.ValueOf(c))
}

func TestParse_SupportsYAMLAnchors(t *testing.T) {
	c, err := parseWithEnv(minimalConfig+`
cache:
  policies:
  - &all {accounts: [prod-*], kinds: &kinds [pod, service], onlySpinnakerManaged: true}
  - {<<: *all, accounts: [test-*]}
  - {accounts: [dev-*], kinds: *kinds}
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i, managed := range []bool{true, true, false} {
		if p := c.Cache.Policies[i]; p.OnlySpinnakerManaged != managed || len(p.Kinds) != 2 || len(p.Accounts) != 1 {
			t.Errorf("%d: %+v", i, p)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(minimalConfig)
	f.Add("agents: {tls: {names: [a]}}\n")
	f.Add("a: &a [*a]")
	f.Fuzz(func(_ *testing.T, content string) { _, _ = parseWithEnv(content, nil) })
}

func TestParse_NamesTheSourceOfAnInvalidValue(t *testing.T) {
	const content = minimalConfig + "health:\n  failAfter: -3s\nlog: {level: info}\ncache: {workers: 0}\n"
	_, err := parseWithEnv(content, map[string]string{"FAIRLEAD_LOG_LEVEL": "loud"})
	for _, want := range []string{"fairlead-bridge.yml:10: health.failAfter: ", "FAIRLEAD_LOG_LEVEL: log.level: ",
		"fairlead-bridge.yml:12: cache.workers: "} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestLoadDatabase_TranslatesAJDBCURL(t *testing.T) {
	c, err := config.LoadDatabase("", func(name string) (string, bool) {
		value, ok := map[string]string{"FAIRLEAD_DATABASE_USER": "cd", "FAIRLEAD_DATABASE_CA_FILE": "/ca.pem",
			"FAIRLEAD_DATABASE_DSN": "jdbc:mysql:aurora://writer,reader/cd?password=geheim"}[name]
		return value, ok
	})
	if err != nil {
		t.Fatal(err)
	}
	if c.Database.DSN != "cd:geheim@tcp(writer:3306)/cd?tls=true&caFile=%2Fca.pem" || len(c.Notes) != 1 ||
		!strings.Contains(c.Notes[0], "connects only to writer:3306") {
		t.Errorf("got %s with the notes %v", c.Database.DSN, c.Notes)
	}
	for _, setting := range c.Settings() {
		if text, ok := setting.Value.(string); ok && strings.Contains(text, "geheim") {
			t.Errorf("%s shows the password", setting.Path)
		}
	}
}

func TestParse_DoesNotQuoteAValueThatRunsIntoItsKey(t *testing.T) {
	_, err := parseWithEnv("database: {dsn:user:hunter2@tcp(db)/clouddriver}\n", nil)
	if err == nil || !strings.Contains(err.Error(), "database.dsn:") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v, want the key without the password", err)
	}
}
