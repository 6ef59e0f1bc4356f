package config

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/internal/accountname"
)

// fixture provides a temporary root directory and environment variables.
type fixture struct {
	t         *testing.T
	root      string
	variables map[string]string
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	return &fixture{t: t, root: t.TempDir(), variables: map[string]string{"FAIRLEAD_TOKEN": "token"}}
}

func (e *fixture) writeFile(name, content string) string {
	e.t.Helper()
	file := filepath.Join(e.root, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		e.t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(content, "ROOT", e.root)), 0o600); err != nil {
		e.t.Fatal(err)
	}
	return file
}

func (e *fixture) getenv(name string) string { return e.variables[name] }

// load loads content as if it were passed with --config.
func (e *fixture) load(content string) (*Config, error) {
	e.t.Helper()
	e.writeFile("kubeconfig", "")
	return Load(Options{File: e.writeFile("armory-agent.yml", content), Getenv: e.getenv})
}

func (e *fixture) mustLoad(content string) *Config {
	e.t.Helper()
	c, err := e.load(content)
	if err != nil {
		e.t.Fatal(err)
	}
	return c
}

func TestLoad_EmptyFileUsesDefaults(t *testing.T) {
	for _, content := range []string{"", "# nothing\n", "---\n", "{}"} {
		c := newFixture(t).mustLoad(content)
		if c.Clouddriver.Address != "spin-clouddriver-grpc:9091" || c.Clouddriver.Insecure || c.Server.Port != 8082 ||
			len(c.Accounts) != 0 {
			t.Errorf("%q: %+v", content, c)
		}
		if want := (Backoff{Base: time.Second, Max: 2 * time.Minute, Multiplier: 1.6,
			Jitter: 0.2}); c.Clouddriver.Backoff != want {
			t.Errorf("%q: backoff %+v", content, c.Clouddriver.Backoff)
		}
	}
}

func TestLoad_ReadsSupportedKeys(t *testing.T) {
	e := newFixture(t)
	e.writeFile("token", "secret-token\n")
	e.variables = map[string]string{}
	c := e.mustLoad(`
clouddriver:
  grpc: bridge.example.com:443
  noProxy: true
  auth: {tokenFile: ROOT/token}
  tls: {pin: "sha256:` + strings.Repeat("aB", 32) + `", serverName: bridge}
  backoff: {baseDelay: 2000000000, maxDelay: 60000000000, multiplier: 2, jitter: 0.5}
kubernetes:
  noProxy: true
  reconnectTimeoutMs: 1000
  serverSideApply: {enabled: Never, kinds: [{kind: ConfigMap, enabled: always}]}
  execPlugins: [get-token]
  accounts:
  - name: prod
    kubeConfigFile: ROOT/kubeconfig
    context: main
    insecure: true
    noProxy: true
    namespaces: [a, b]
    omitKinds: [pod]
    onlySpinnakerManaged: true
    metrics: true
    permissions: {READ: [ops], WRITE: [ops, " dev "]}
    environment: live
    accountType: k8s
    namingStrategy: kubernetesAnnotations
    debug: true
    requiredGroupMembership: [g]
    cacheAllApplicationRelationships: true
    customResources:
    - {kubernetesKind: CronTab.stable.example.com, spinnakerKind: serverGroups, deployPriority: 50, versioned: true, namespaced: false}
    cachingPolicies: [{kubernetesKind: pod, maxEntriesPerAgent: 7}]
    customResourceDefinitions: [{kind: Foo.example.com}, {kind: Bar.example.com, scope: Cluster}]
  - {name: here, serviceAccount: true, onlyNamespacedResources: true, namespaces: [x], kinds: [deployment]}
server: {host: 127.0.0.1, port: 1}
prometheus: {enabled: true, port: 2}
pprof: {enabled: true, port: 3}
logging: {level: WARN, format: json, fields: {team: ops}}
timeoutSeconds: 9
zoneId: zone
`)
	if token, err := c.Clouddriver.Token.Token(); err != nil || token.Reveal() != "secret-token" {
		t.Errorf("token %q %v", token.Reveal(), err)
	}
	c.Clouddriver.Token = TokenSource{}
	want := Clouddriver{
		Address: "bridge.example.com:443", NoProxy: true, TLS: TLS{Pin: "sha256:" + strings.Repeat("ab", 32),
			ServerName: "bridge"},
		Backoff: Backoff{Base: 2 * time.Second, Max: time.Minute, Multiplier: 2, Jitter: 0.5},
	}
	if c.Clouddriver != want {
		t.Errorf("clouddriver\n%+v, want\n%+v", c.Clouddriver, want)
	}
	if c.Server != (Server{Host: "127.0.0.1", Port: 1}) || c.Prometheus != (Prometheus{Enabled: true, Port: 2}) ||
		c.Pprof != (Pprof{true, 3}) || c.Timeout != 9*time.Second ||
		c.Zone != "zone" || c.Logging.Level != slog.LevelWarn || c.Logging.Format != "json" ||
		c.Logging.Fields["team"] != "ops" {
		t.Errorf("%+v", c)
	}
	if diff := cmp.Diff(Kubernetes{NoProxy: true, Reconnect: time.Second, WatchCheckInterval: 2 * time.Minute,
		CacheFields:     "reduced",
		ServerSideApply: ServerSideApply{"never", map[string]string{"configmap": "always"}},
		ExecPlugins:     []string{"get-token"}}, c.Kubernetes); diff != "" {
		t.Error(diff)
	}
	if len(c.Refused) > 0 {
		t.Fatal(c.Refused)
	}
	declared, err := json.Marshal(c.Accounts[0].Link())
	if err != nil {
		t.Fatal(err)
	}
	const account = `{"name":"prod","environment":"live","account_type":"k8s","namespaces":["a","b"],"omit_kinds":["pod"],"custom_resources":[` +
		`{"kubernetes_kind":"CronTab.stable.example.com","spinnaker_kind":"serverGroups","deploy_priority":"50","versioned":true},` +
		`{"kubernetes_kind":"Foo.example.com","namespaced":true},{"kubernetes_kind":"Bar.example.com"}],"only_spinnaker_managed":true,"metrics":true,"debug":true,` +
		`"naming_strategy":"kubernetesAnnotations","permissions":{"READ":{"roles":["ops"]},"WRITE":{"roles":["ops","dev"]}},"required_group_membership":["g"],` +
		`"caching_policies":[{"kubernetes_kind":"pod","max_entries_per_agent":7}],"cache_all_application_relationships":true,` +
		`"unset_settings":["defaultNamespace","kinds","omitNamespaces","rawResourcesEndpointConfig"]}`
	if diff := cmp.Diff(account, string(declared)); diff != "" {
		t.Error(diff)
	}
	if a := c.Accounts[0]; a.KubeconfigFile != filepath.Join(e.root, "kubeconfig") || a.Context != "main" ||
		!a.Insecure || !a.NoProxy {
		t.Errorf("%+v", a)
	}
	if a := c.Accounts[1]; !a.ServiceAccount || !a.OnlyNamespaced || !slices.Equal(a.Kinds, []string{"deployment"}) {
		t.Errorf("%+v", a)
	}
}

// sampleConfig returns a configuration that sets the known keys to placeholder values.
func sampleConfig(known map[string]keySpec, inAccount bool) map[string]any {
	content := map[string]any{}
	for name, k := range known {
		switch k.valueType {
		case typeMapping:
			content[name] = sampleConfig(k.children, inAccount)
		case typeMappingList:
			content[name] = []any{sampleConfig(k.children, true)}
		case typeString:
			content[name] = "1"
		case typeBool:
			content[name] = false
		case typeInt, typeNumber:
			content[name] = 1
		case typeStringList:
			content[name] = []any{}
		case typeAny:
			content[name] = map[string]any{"READ": []any{"x"}}
		}
	}
	return content
}

func TestLoad_NotesIgnoredKeysOnce(t *testing.T) {
	e := newFixture(t)
	var accounts strings.Builder
	for i := range 9 {
		fmt.Fprintf(&accounts, "  - {name: a%d, kubeconfigFile: ROOT/kubeconfig, cacheThreads: 4, zoneId: z}\n", i)
	}
	c := e.mustLoad("tasks: {totalBudget: 1}\nhub: {anything: {at: all}}\nkubernetes:\n  serverSideApply: {enabled: allowed, clearManagedFields: always, kinds: [{kind: x, enabled: never}]}\n  accounts:\n" + accounts.String())
	var lines []string
	for _, n := range c.Notes {
		lines = append(lines, n.String())
	}
	want := []string{
		"tasks: obsolete: " + reasonNoThrottling,
		"hub: obsolete: Armory Cloud has been discontinued; set the bridge address in clouddriver.grpc",
		"kubernetes.serverSideApply.clearManagedFields: obsolete: as with kubectl, an apply never clears managed fields, so the fields that only another field manager owns stay",
		"kubernetes.accounts[].cacheThreads (a0, a1, a2, a3, a4, …): obsolete: " + reasonNoPolling,
		"kubernetes.accounts[].zoneId (a0, a1, a2, a3, a4, …): obsolete: " + reasonDynamicAccountsAPI,
	}
	if diff := cmp.Diff(want, lines); diff != "" {
		t.Error(diff)
	}
}

func TestParseTree_AcceptsAllKnownKeys(t *testing.T) {
	content, err := json.Marshal(sampleConfig(knownKeys(), false))
	if err != nil {
		t.Fatal(err)
	}
	tree, err := parseTree("f", content)
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range tree.problems {
		t.Error(problem)
	}
	for _, problems := range tree.accountProblems {
		t.Error(problems)
	}
}

// documentedKeys lists the keys from the Armory Scale Agent's documentation and from Clouddriver's ManagedAccount.
const documentedKeys = `clouddriver.grpc clouddriver.insecure clouddriver.tls.serverName clouddriver.tls.insecureSkipVerify clouddriver.tls.clientCertFile
clouddriver.tls.clientKeyFile clouddriver.tls.clientKeyFilePassword clouddriver.tls.clientKeyPassword clouddriver.tls.cacertFile clouddriver.auth.token
clouddriver.auth.tokenCommand.command clouddriver.auth.tokenCommand.args clouddriver.auth.tokenCommand.format clouddriver.auth.tokenCommand.refreshIntervalSeconds
clouddriver.noProxy clouddriver.keepAliveHeartbeatSeconds clouddriver.keepAliveTimeOutSeconds clouddriver.keepAliveOperationSeconds clouddriver.backoff.baseDelay
clouddriver.backoff.multiplier clouddriver.backoff.jitter clouddriver.backoff.maxDelay clouddriver.responseRetries clouddriver.cacheRetryIntervalSeconds
dynamicAccountsEnabled clouddriver.dynamicAccountsEnabled kubernetes.accounts kubernetes.noProxy kubernetes.reconnectTimeoutMs kubernetes.cacheGroupSize
kubernetes.cacheGroupDelayMs kubernetes.retries kubernetes.dynamicAccountsOnly kubernetes.serverSideApply.enabled kubernetes.serverSideApply.clearManagedFields
kubernetes.serverSideApply.manifestDefaults kubernetes.serverSideApply.kinds logging.file logging.format logging.level logging.multiWrite logging.maxSizeMb logging.maxAgeDays
logging.maxBackups logging.localTime logging.compress logging.fields logging.remote pprof.enabled pprof.port prometheus.enabled prometheus.port server.host server.port
server.ssl.enabled server.ssl.certFile server.ssl.keyFile server.ssl.keyPassword server.ssl.caCertFile server.ssl.keyFilePassword server.ssl.clientAuth secrets.vault.enabled
secrets.vault.url secrets.vault.authMethod secrets.vault.role secrets.vault.path secrets.vault.username secrets.vault.password secrets.vault.userAuthPath secrets.vault.namespace
secrets.vault.token tasks timeoutSeconds zoneId balanceConnection clouddriverNamespace domainName local hub certFile dynamicAccounts
kubernetes.accounts.name kubernetes.accounts.kubeconfigFile kubernetes.accounts.kubeConfigFile kubernetes.accounts.kubeconfigContents kubernetes.accounts.serviceAccount
kubernetes.accounts.serviceAccountName kubernetes.accounts.context kubernetes.accounts.oAuthScopes kubernetes.accounts.insecure kubernetes.accounts.namespaces
kubernetes.accounts.omitNamespaces kubernetes.accounts.onlyNamespacedResources kubernetes.accounts.customResourceDefinitions.kind kubernetes.accounts.customResourceDefinitions.scope
kubernetes.accounts.kinds kubernetes.accounts.omitKinds kubernetes.accounts.metrics kubernetes.accounts.permissions kubernetes.accounts.maxResumableResourceAgeMs
kubernetes.accounts.onlySpinnakerManaged kubernetes.accounts.noProxy kubernetes.accounts.zoneId kubernetes.accounts.kubeconfigAgent kubernetes.accounts.skipServerSideApply
kubernetes.accounts.skipManifestDefaults kubernetes.accounts.environment kubernetes.accounts.accountType kubernetes.accounts.oAuthServiceAccount
kubernetes.accounts.kubectlExecutable kubernetes.accounts.kubectlRequestTimeoutSeconds kubernetes.accounts.cacheThreads kubernetes.accounts.requiredGroupMembership
kubernetes.accounts.namingStrategy kubernetes.accounts.debug kubernetes.accounts.checkPermissionsOnStartup kubernetes.accounts.customResources.kubernetesKind
kubernetes.accounts.customResources.spinnakerKind kubernetes.accounts.customResources.deployPriority kubernetes.accounts.customResources.versioned
kubernetes.accounts.customResources.namespaced kubernetes.accounts.cachingPolicies.kubernetesKind kubernetes.accounts.cachingPolicies.maxEntriesPerAgent
kubernetes.accounts.cacheIntervalSeconds kubernetes.accounts.cacheAllApplicationRelationships kubernetes.accounts.rawResourcesEndpointConfig`

func TestKnownKeys_IncludeDocumentedKeys(t *testing.T) {
	for _, path := range strings.Fields(documentedKeys) {
		known := knownKeys()
		for _, name := range strings.Split(path, ".") {
			_, k, ok := lookupKey(known, name)
			if !ok {
				t.Errorf("%s is not known", path)
			}
			known = k.children
		}
	}
}

func TestLoad_RejectsInvalidFiles(t *testing.T) {
	for _, c := range []struct{ content, want string }{
		{"clouddriver:\n  insecuer: true", `:2: unknown setting clouddriver.insecuer; did you mean clouddriver.insecure?`},
		{"\nclouddrivr: {}", `:2: unknown setting clouddrivr; did you mean clouddriver?`},
		{"server:\n  namespaces: [x]",
			`:2: unknown setting server.namespaces; move it to kubernetes.accounts[].namespaces`},
		{"pprof:\n  x: 1", `unknown setting pprof.x; valid settings in this section are enabled, port`},
		{"server: {port: abc}", `server.port: expected an integer, got "abc"`},
		{"server: {port: 1.5}", `server.port: expected an integer, got "1.5"`},
		{"server: {port: 70000}", `server.port: invalid value 70000: must be between 1 and 65535`},
		{"server: 8082", `server: expected a mapping, got a single value`},
		{"server: {host: 'a:1'}", `server.host: invalid value "a:1": must be a host without a port`},
		{"clouddriver: {insecure: maybe}", `clouddriver.insecure: expected true or false, got "maybe"`},
		{"clouddriver: {grpc: 'http://a:1'}", `clouddriver.grpc: invalid value "http://a:1": must be host:port`},
		{"kubernetes: {serverSideApply: {enabled: sometimes}}",
			`kubernetes.serverSideApply.enabled: invalid value "sometimes": must be always, never or allowed (manifests opt in with the annotation`},
		{"kubernetes: {serverSideApply: {kinds: [{kind: Pod, enabled: yes please}]}}",
			`kubernetes.serverSideApply.kinds[0].enabled: invalid value "yes please": must be always, never or allowed`},
		{"kubernetes: {serverSideApply: {kinds: [{enabled: always}]}}",
			`kubernetes.serverSideApply.kinds[0].kind is required; specify a kind`},
		{"clouddriver: {grpc: host}", `clouddriver.grpc: invalid value "host": must be host:port`},
		{"clouddriver: {grpc: a:1, grpc: b:2}", `clouddriver.grpc: set twice; remove the duplicate`},
		{"clouddriver: {tls: {pin: abc}}", `clouddriver.tls.pin: invalid value "abc": must be sha256: followed by 64 hexadecimal digits`},
		{"clouddriver: {tls: {pin: 'sha256:" + strings.Repeat("a", 64) + ", abc'}}",
			`clouddriver.tls.pin: invalid value "abc": must be sha256: followed by 64 hexadecimal digits`},
		{"clouddriver: {tls: {pin: ' , '}}", `clouddriver.tls.pin: invalid value " , ": must be sha256: followed by 64 hexadecimal digits`},
		{"clouddriver: {insecure: true, auth: {plaintext: true}, tls: {cacertFile: /f}}",
			`clouddriver.insecure: true disables TLS and conflicts with clouddriver.tls`},
		{"clouddriver: {auth: {tokenFile: /nonexistent/token}}\n", ""}, // The token from the environment takes precedence.
		{"clouddriver: {backoff: {baseDelay: 1}}", `clouddriver.backoff.baseDelay: invalid value 1: must be at least 1000000 nanoseconds`},
		{"clouddriver: {backoff: {jitter: 2}}", `clouddriver.backoff.jitter: invalid value 2: must be between 0 and 1`},
		{"clouddriver: {backoff: {multiplier: .nan}}", `clouddriver.backoff.multiplier: expected a number, got ".nan"`},
		{"clouddriver: {auth: {token: 'encrypted:vault!e:x'}}",
			`clouddriver.auth.token: secret reference to vault: parameter "p" (secret path) is missing`},
		{"clouddriver: {auth: {token: 'encrypted:vault!e:x!p:y!k:z'}}",
			`clouddriver.auth.token: encrypted:vault!e:x!p:y!k:z refers to Vault, but Vault is not configured`},
		{"clouddriver: {grpc: 'encrypted:k8s!n:x!k:y'}",
			`clouddriver.grpc: secret references (encrypted:, encryptedFile:) are not supported`},
		{"server: {ssl: {enabled: true}}", `server.ssl.certFile is required; specify a PEM certificate file`},
		{"server: {ssl: {enabled: true, certFile: /none}}",
			`server.ssl.certFile: stat /none: no such file or directory; mount the file at this path`},
		{"server: {ssl: {enabled: true, certFile: '-----BEGIN CERTIFICATE-----'}}",
			`server.ssl.certFile: must be a file path`},
		{"server: {ssl: {enabled: true, clientAuth: perhaps}}",
			`server.ssl.clientAuth: invalid value "perhaps": must be none, request, any, want or need`},
		{"logging: {level: loud}", `logging.level: invalid value "loud": must be error, warn, info or debug`},
		{"logging: {format: xml}", `logging.format: invalid value "xml": must be text or json`},
		{"kubernetes: {cacheFields: few}", `kubernetes.cacheFields: invalid value "few": must be reduced or full`},
		{"kubernetes: {cacheFields: ''}", `kubernetes.cacheFields: invalid value "": must be reduced or full`},
		{"kubernetes: {cacheFields: null}", `set it to reduced or full`},
		{"kubernetes: {watchCheckSeconds: -1}", `kubernetes.watchCheckSeconds: invalid value -1: must be between 0`},
		{"timeoutSeconds: -1", `timeoutSeconds: invalid value -1: must not be negative`},
		{"kubernetes: {accounts: {}}", `kubernetes.accounts: expected a list of mappings, got a mapping`},
		{"kubernetes: {accounts: [1]}", `kubernetes.accounts: entry 1: expected a mapping, got a single value`},
		{"a: b: c", "invalid YAML"},
		{"clouddriver: {auth: hunter2}", "clouddriver.auth: expected a mapping, got a single value"},
		{"- a", "expected a mapping at the top level, got a list"},
		{"{}\n---\n{}", "multiple YAML documents are not supported"},
		{"clouddriver: &a {tls: *a}", "line 1: an alias refers to itself"},
	} {
		_, err := newFixture(t).load(c.content)
		switch {
		case c.want == "" && err != nil:
			t.Errorf("%s: %v", c.content, err)
		case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%s\n gives %v,\n want  %s", c.content, err, c.want)
		}
	}
}

func TestLoad_RejectsOnlyInvalidAccounts(t *testing.T) {
	for _, c := range []struct{ account, want string }{
		{"{kubeconfigFile: ROOT/kubeconfig}", "name is required"},
		{"{name: 'a/b', kubeconfigFile: ROOT/kubeconfig}", `name: "a/b" must not contain '/', because Clouddriver`},
		{"{name: " + strings.Repeat("a", 254) + ", kubeconfigFile: ROOT/kubeconfig}", `too long (254 bytes, maximum 253)`},
		{"{name: a}", "kubeconfigFile is required; specify a kubeconfig file, or set serviceAccount: true"},
		{"{name: a, kubeconfigFile: ROOT/none}", "none: no such file or directory; mount the kubeconfig at this path"},
		{"{name: a, kubeconfigFile: ROOT}", "is a directory; specify the kubeconfig file"},
		{"{name: a, kubeconfigFile: 'encryptedFile:vault!e:x'}",
			`kubeconfigFile: secret reference to vault: parameter "p" (secret path) is missing`},
		{"{name: a, kubeconfigContents: abc}", "kubeconfigContents: inline credentials are not allowed"},
		{"{name: a, serviceAccount: true, kubeconfigFile: ROOT/kubeconfig}", "serviceAccount and kubeconfigFile"},
		{"{name: a, serviceAccount: true, context: c}", `context: "c" cannot be used with serviceAccount`},
		{"{name: GOOD, serviceAccount: true}", `name: "GOOD" duplicates the account at`},
		{"{name: a, serviceAccount: true, namespaces: [x], omitNamespaces: [y]}",
			`namespaces [x] and omitNamespaces [y] are mutually exclusive`},
		{"{name: a, serviceAccount: true, kinds: [x], omitKinds: [y]}",
			`kinds [x] and omitKinds [y] are mutually exclusive`},
		{"{name: a, serviceAccount: true, namespaces: ['UP']}", `namespaces: "UP" is not a valid namespace name`},
		{"{name: a, serviceAccount: true, namespaces: x}", `namespaces: expected a list of strings, got "x"`},
		{"{name: a, serviceAccount: true, kinds: ['a/b']}", `kinds: "a/b" is not a valid kind`},
		{"{name: a, serviceAccount: true, onlyNamespacedResources: true}",
			`onlyNamespacedResources requires namespaces`},
		{"{name: a, serviceAccount: true, namespace: [x]}",
			`unknown setting kubernetes.accounts[].namespace; did you mean kubernetes.accounts[].namespaces?`},
		{"{name: a, serviceAccount: true, customResourceDefinitions: [{kind: Foo}]}",
			`customResourceDefinitions[0].kind: invalid value "Foo": must be a kind with its API group`},
		{"{name: a, serviceAccount: true, customResourceDefinitions: [{kind: Foo.x.y, scope: all}]}",
			`customResourceDefinitions[0].scope: invalid value "all": must be Namespaced or Cluster`},
		{"{name: a, serviceAccount: true, customResources: [{kubernetesKind: 'a b'}]}",
			`customResources[0].kubernetesKind: invalid value "a b"`},
		{"{name: a, serviceAccount: true, permissions: ops}",
			`permissions: expected READ, WRITE or EXECUTE with lists of roles, got "ops"`},
		{"{name: a, serviceAccount: true, permissions: [ops]}",
			"permissions: expected entries like `READ: [role]`, got \"ops\""},
		{"{name: a, serviceAccount: true, permissions: {REED: [ops]}}",
			`permissions: invalid permission "REED": must be one of READ, WRITE, EXECUTE, CREATE`},
		{"{name: a, serviceAccount: true, permissions: {READ: ops}}",
			`permissions.READ: expected a list of roles, got "ops"`},
		{"{name: a, serviceAccount: true, permissions: {READ: []}}", `permissions.READ: must not be empty`},
		{"{name: a, serviceAccount: true, permissions: {READ: [' ']}}", `permissions.READ: " " is not a valid role name`},
		{"{name: a, serviceAccount: true, permissions: {READ: [[x]]}}",
			`permissions.READ: expected a role name, got a list`},
		{"{name: a, serviceAccount: true, permissions: {READ: [\"a\\tb\"]}}",
			`contains a line break or another invisible character`},
		{"{name: a, serviceAccount: true, permissions: [{READ: [x]}, {READ: [y]}]}", `permissions.READ is set twice`},
		{"{name: a, serviceAccount: true, permissions: [{}]}", `permissions: must not be empty`},
		{"{name: a, serviceAccount: true, permissions: {READ: }}",
			`permissions.READ: expected a list of roles, got nothing`},
		{"{name: a, serviceAccount: true, permissions: {READ: [], WRITE: []}}", `permissions.WRITE: must not be empty`},
		{"{name: a, serviceAccount: true, permissions: }", `permissions: must not be empty`},
		{"{name: a, serviceAccount: true, requiredGroupMembership: }",
			`requiredGroupMembership: must not be empty; list the roles`},
		{"{name: a, serviceAccount: true, requiredGroupMembership: [ops, ' ']}",
			`requiredGroupMembership[1]: " " is not a valid role name`},
	} {
		e := newFixture(t)
		got, err := e.load("kubernetes:\n  accounts:\n  - {name: fine, serviceAccount: true}\n  - {name: good, serviceAccount: true}\n  - " + c.account)
		if err != nil {
			t.Errorf("%s: %v", c.account, err)
			continue
		}
		var texts []string
		for _, r := range got.Refused {
			texts = append(texts, r.Err.Error())
		}
		if all := strings.Join(texts, "\n"); !strings.Contains(all, c.want) ||
			!strings.Contains(all, "armory-agent.yml:") {
			t.Errorf("%s\n gives %s\n want  %s", c.account, all, c.want)
		}
		if len(got.Accounts) == 0 || got.Accounts[0].Name != "fine" {
			t.Errorf("%s: the good account is not served: %+v", c.account, got.Accounts)
		}
	}
}

func TestLoad_AcceptsAllPermissionForms(t *testing.T) {
	for _, c := range []struct {
		permissions string
		want        map[string][]string
	}{
		{"[]", map[string][]string{}},
		{"{}", map[string][]string{}},
		{"{READ: [a], WRITE: []}", map[string][]string{"READ": {"a"}}},
		{"[{READ: [a]}, {WRITE: [b, c]}]", map[string][]string{"READ": {"a"}, "WRITE": {"b", "c"}}},
		{"{read: [' a ', 'two words'], EXECUTE: [1234]}", map[string][]string{"READ": {"a", "two words"},
			"EXECUTE": {"1234"}}},
	} {
		got := newFixture(t).mustLoad("kubernetes: {accounts: [{name: a, serviceAccount: true, permissions: " +
			c.permissions + "}]}")
		if len(got.Refused) > 0 {
			t.Errorf("%s: %v", c.permissions, got.Refused)
			continue
		}
		if diff := cmp.Diff(c.want, got.Accounts[0].Permissions); diff != "" {
			t.Errorf("%s: %s", c.permissions, diff)
		}
	}
}

func TestLoad_MergesLocalOverride(t *testing.T) {
	for _, base := range []string{"opt/fairlead/config/fairlead-agent", "opt/armory/config/fairlead-agent",
		"opt/armory/config/armory-agent", "opt/spinnaker/config/kubesvc"} {
		e := newFixture(t)
		e.writeFile(base+".yaml",
			"clouddriver: {grpc: a:1, tls: {serverName: s}}\nkubernetes: {accounts: [{name: old, serviceAccount: true, cacheThreads: 1}, {name: older, bad: key}]}")
		e.writeFile(base+"-local.yml",
			"clouddriver: {grpc: b:2}\nkubernetes: {accounts: [{name: new, serviceAccount: true}]}")
		c, err := Load(Options{Root: e.root, Getenv: e.getenv})
		if err != nil {
			t.Fatal(err)
		}
		if c.Clouddriver.Address != "b:2" || c.Clouddriver.TLS.ServerName != "s" || len(c.Accounts) != 1 ||
			c.Accounts[0].Name != "new" || len(c.Refused) > 0 {
			t.Errorf("%s: %+v", base, c)
		}
		if len(c.Notes) > 0 {
			t.Errorf("%s: notes of accounts that were replaced: %v", base, c.Notes)
		}
	}
}

func TestLoad_PrefersFirstLocation(t *testing.T) {
	e := newFixture(t)
	e.writeFile("opt/armory/config/armory-agent.yml", "clouddriver: {grpc: new:1}")
	e.writeFile("opt/spinnaker/config/kubesvc.yml", "clouddriver: {grpc: old:1}")
	c, err := Load(Options{Root: e.root, Getenv: e.getenv})
	if err != nil || c.Clouddriver.Address != "new:1" || len(c.Notes) != 1 ||
		!strings.Contains(c.Notes[0].String(), "kubesvc.yml: ignored because") {
		t.Error(c, err)
	}
	e.writeFile("opt/armory/config/armory-agent.yaml", "")
	if _, err := Load(Options{Root: e.root, Getenv: e.getenv}); err == nil ||
		!strings.Contains(err.Error(), "exist; remove one") {
		t.Error(err)
	}
	if _, err := Load(Options{File: e.root + "/none.yml", Getenv: e.getenv}); err == nil ||
		!strings.Contains(err.Error(), "specify the agent configuration with --config") {
		t.Error(err)
	}
	if c, err := Load(Options{Root: t.TempDir(), Getenv: e.getenv}); err != nil || len(c.Files) != 0 ||
		!strings.Contains(c.Notes[0].Text, "using the defaults") {
		t.Error(c, err)
	}
}

func TestLoad_RequiresAndRedactsToken(t *testing.T) {
	e := newFixture(t)
	e.variables = map[string]string{}
	e.writeFile("empty", "\n")
	e.writeFile("two", "one two")
	for content, want := range map[string]string{
		"": "clouddriver.auth.tokenFile is not set",
		"clouddriver: {auth: {tokenFile: ROOT/none}}":                "none: no such file or directory; create an enrollment token with `fairlead token create` and mount it",
		"clouddriver: {auth: {tokenFile: ROOT/empty}}":               "is empty",
		"clouddriver: {auth: {tokenFile: ROOT/two}}":                 "contains more than one word",
		"clouddriver: {auth: {tokenFile: ROOT/two, token: 'flt_x'}}": "are mutually exclusive",
	} {
		if _, err := e.load(content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", content, err)
		}
	}
	c := e.mustLoad("clouddriver: {auth: {token: hunter2}}")
	var log bytes.Buffer
	token, _ := c.Clouddriver.Token.Token()
	slog.New(slog.NewJSONHandler(&log, nil)).Info("x", "config", c, "token", token, "source", c.Clouddriver.Token)
	encoded, _ := json.Marshal(map[string]any{"config": c.Clouddriver, "token": token})
	for _, text := range []string{log.String(), string(encoded), fmt.Sprintf("%v %+v %#v %s %q", c, c.Clouddriver,
		c.Clouddriver, token, token)} {
		if strings.Contains(text, "hunter2") {
			t.Errorf("the token is not redacted: %s", text)
		}
	}
	if token.Reveal() != "hunter2" {
		t.Error(token.Reveal())
	}
}

func TestLoad_RequiresExplicitPlaintext(t *testing.T) {
	pin := "tls: {pin: 'sha256:" + strings.Repeat("a", 64) + "'"
	for text, plaintext := range map[string]bool{
		"":                           false,
		pin + "}":                    false,
		"auth: {}":                   false,
		"tls: {cacertFile: /ca.pem}": false,
		"auth: {serviceAccountTokenFile: ROOT/token}":                  false,
		"auth: {plaintext: true, serviceAccountTokenFile: ROOT/token}": true,
		// The certificate is proven inside the stream, so no secret is sent.
		pin + ", clientCertFile: /c, clientKeyFile: /k}": true,
	} {
		e := newFixture(t)
		if strings.Contains(text, "File: ROOT") || strings.Contains(text, "clientCert") {
			e.variables = nil
		}
		e.writeFile("token", "x")
		c := e.mustLoad("clouddriver: {insecure: true, " + text + "}")
		if c.Clouddriver.Insecure != plaintext || len(c.Notes) != 1 || !c.Notes[0].Warning ||
			strings.Contains(c.Notes[0].Text, "uses TLS") == plaintext {
			t.Errorf("%s: plaintext=%t %v", text, c.Clouddriver.Insecure, c.Notes)
		}
	}
	e := newFixture(t)
	e.variables = nil
	e.writeFile("token", "x")
	if _, err := e.load("clouddriver: {" + pin + ", proxied: true}, auth: {serviceAccountTokenFile: ROOT/token}}"); err == nil ||
		!strings.Contains(err.Error(), "could reuse the token") {
		t.Error(err)
	}
	c := newFixture(t).mustLoad("clouddriver: {insecure: 'true', auth: {plaintext: true}}")
	if !c.Clouddriver.Insecure || len(c.Notes) != 1 || !c.Notes[0].Warning ||
		!strings.Contains(c.Notes[0].String(), "plaintext") {
		t.Error(c.Clouddriver.Insecure, c.Notes)
	}
}

func TestLoad_SupportsAnchorsAndMergeKeys(t *testing.T) {
	c := newFixture(t).mustLoad(`
kubernetes:
  accounts:
  - &base {name: a, serviceAccount: true, omitKinds: [pod], onlySpinnakerManaged: true}
  - {<<: *base, name: b, onlySpinnakerManaged: false}
`)
	if len(c.Accounts) != 2 || c.Accounts[1].Name != "b" || !c.Accounts[1].ServiceAccount ||
		c.Accounts[1].OnlySpinnakerManaged || !slices.Equal(c.Accounts[1].OmitKinds, []string{"pod"}) {
		t.Errorf("%+v %v", c.Accounts, c.Refused)
	}
}

func FuzzLoad(f *testing.F) {
	f.Add("clouddriver: {grpc: a:1}\nkubernetes: {accounts: [{name: a, serviceAccount: true, permissions: {READ: [x]}}]}")
	f.Add("a: &a [*a]\n<<: *a")
	f.Fuzz(func(t *testing.T, content string) {
		parsed, err := parseTree("f", []byte(content))
		if err != nil {
			return
		}
		c, _, err := build([]*configTree{parsed}, Options{Getenv: func(string) string {
			return "x"
		}, Root: "/nonexistent"})
		if err != nil {
			return
		}
		for _, a := range c.Accounts {
			if accountname.Validate(a.Name) != nil {
				t.Errorf("account %q is served", a.Name)
			}
		}
	})
}

func TestLoad_AcceptsWhatClouddriverAccepts(t *testing.T) {
	const name = "ops@gke_np-warehouse-shared-acme_us-east1_warehouse-shared-k8s-np-us-east1: zürich"
	c := newFixture(t).mustLoad(`kubernetes: {accounts: [{name: "` + name +
		`", kubeconfigFile: ROOT/kubeconfig, namespaces: [x, y, x], kinds: [pod, pod]}]}`)
	if len(c.Accounts) != 1 {
		t.Fatalf("rejected: %v", c.Refused)
	}
	a := c.Accounts[0]
	if a.Name != name || !slices.Equal(a.Namespaces, []string{"x", "y"}) || !slices.Equal(a.Kinds, []string{"pod"}) {
		t.Errorf("got %+v", a)
	}
}
