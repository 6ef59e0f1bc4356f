package settings

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "write docs/reference/kubesvc-settings.md")

// documentedSettings lists all settings in the Armory Scale Agent's documentation and release notes.
const documentedSettings = `cluster cluster-kubernetes.kubeconfigFile cluster-kubernetes.verifySsl cluster-kubernetes.namespace cluster-kubernetes.httpPortName
cluster-kubernetes.clouddriverServiceNamePrefix cluster-kubernetes.useDNS cluster-kubernetes.domainName cluster-kubernetes.failFast loadBalancer disableV2Provider
credentials.poller.reloadFrequencyMs cache.accountCleanupFrequencySeconds cache.agentCleanupFrequencySeconds cache.cleanDataWithUnusedAccounts
cache.eventsCleanupFrequencySeconds cache.namespaceExpiryMinutes cache.onDemandQuickWaitMs cache.operationWaitMs cache.cacheDefaults cache.cacheKinds cache.cacheOmitKinds
cache.cacheAll cache.cacheStreamingPoolCoreSize cache.cacheStreamingPoolMaxSize grpc.server.address grpc.server.port grpc.server.healthServiceEnabled
grpc.server.maxInboundMessageSize grpc.server.security.enabled grpc.server.security.certificateChain grpc.server.security.privateKey grpc.server.security.privateKeyPassword
grpc.server.security.trustCertCollection grpc.server.security.clientAuth grpc.server.security.ciphers grpc.server.security.protocols
grpc.server.security.keepAliveHeartbeatSeconds grpc.server.security.KeepAliveTimeOutSeconds grpc.auth.x509.enabled grpc.auth.x509.filters heartbeat.initialDelay heartbeat.period
heartbeat.periodUnit heartbeat.enabled locks.waitToGetMilliseconds locks.cleanupFrequencyMilliseconds operations.retry.maxRetries operations.retry.backoffMs
operations.database.scan.batchSize operations.database.scan.initialDelay operations.database.scan.maxDelay jobs.operation-history.purge.weeks jobs.operation-history.purge.cron
runtime.defaults.onlySpinnakerManaged runtime.defaults.customResources runtime.accounts.prod.onlySpinnakerManaged runtime.accounts.prod.customResources v2-cache-eviction.disable
v2-cache-eviction.batch-size v2-cache-eviction.millis ops.processTime.metric.result.maxLength dynamicAccounts.enabled dynamicAccounts.maxRetries
dynamicAccounts.retryFrequencySeconds dynamicAccounts.interceptor.enabled dynamicAccounts.scan dynamicAccounts.scanBatchSize dynamicAccounts.scanFrequencySeconds
dynamicAccounts.namePatterns dynamicAccounts.credentialScanNamePatterns localShortCircuit enabled`

func TestCheck_ClassifiesEveryDocumentedSetting(t *testing.T) {
	for path := range strings.FieldsSeq(documentedSettings) {
		for _, root := range []string{"kubesvc", "armory.kubesvc"} {
			found, err := Check("clouddriver.yml", []byte(root+"."+path+": x"))
			if err != nil || len(found) != 1 || found[0].Status == Unknown || found[0].Advice == "" ||
				found[0].Path != path {
				t.Errorf("%s.%s: %+v %v", root, path, found, err)
			}
		}
	}
}

func TestCheck_UsesSpringRelaxedBinding(t *testing.T) {
	found, err := Check("clouddriver.yml", []byte(`
kubernetes: {enabled: true}
kubesvc:
  cluster: kubernetes
  clusterKubernetes: {httpPortName: http}
  cache:
    cacheKinds: [Deployment.apps]
    opertionWaitMs: 60000
  grpc.server.security:
    clientAuth: NONE
  dynamicAccounts: {enabled: false, namePatterns: ["^prod-"]}
  runtime:
    defaults:
      customResources:
      - {kubernetesKind: x.y}
    accounts: {"prod-1": {onlySpinnakerManaged: true}}
  disableV2Provider: false
`))
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, s := range found {
		lines = append(lines, fmt.Sprintf("%d %s %s", s.Line, s.Path, s.Status))
	}
	want := []string{"4 cluster obsolete", "5 clusterKubernetes.httpPortName obsolete", "7 cache.cacheKinds moved",
		"8 cache.opertionWaitMs unknown",
		"10 grpc.server.security.clientAuth obsolete", "11 dynamicAccounts.enabled moved",
		"11 dynamicAccounts.namePatterns moved", "14 runtime.defaults.customResources moved",
		"16 runtime.accounts.prod-1.onlySpinnakerManaged moved", "17 disableV2Provider obsolete"}
	if diff := cmp.Diff(want, lines); diff != "" {
		t.Error(diff)
	}
	if text := found[3].Advice; !strings.Contains(text, "did you mean cache.operationWaitMs?") {
		t.Error(text)
	}
}

func TestCheck_TerminatesOnPathologicalProfiles(t *testing.T) {
	for _, profile := range []string{"", "a: &a {kubesvc: *a}", "[]", "kubesvc: 7", "kubesvc:\n",
		"? [x]\n: y", strings.Repeat("{kubesvc: ", 500) + "x" + strings.Repeat("}", 500)} {
		found, err := Check("clouddriver.yml", []byte(profile))
		t.Logf("%.40q: %v %v", profile, found, err)
		for _, s := range found {
			if s.Status != Unknown {
				t.Errorf("%+v", s)
			}
		}
	}
}

func TestDocumentation_ListsEverySetting(t *testing.T) {
	var page strings.Builder
	page.WriteString(`# Armory Scale Agent plugin settings

The Armory Scale Agent plugin reads these settings from Clouddriver's profile, under ` + "`kubesvc` or `armory.kubesvc`" + `. Fairlead ignores them. Keep them during the migration and remove them afterward.
To see what to do about each of your settings, run:

    fairlead config check clouddriver-local.yml

If you use the Spinnaker Operator, pass your SpinnakerService manifest instead. The command fails for an unsupported setting,
and for ` + "`dynamicAccounts.enabled: false` unless `--bridge-config`" + ` names a file with the equivalent.
The agent honors its own ` + "`dynamicAccountsEnabled` and `kubernetes.dynamicAccountsOnly`" + `; see [its settings](agent-configuration.md).

These settings have an equivalent in [` + "`fairlead-bridge.yml`" + `](bridge-configuration.md):

| Armory setting | Bridge setting |
|---|---|
`)
	var unsupported strings.Builder
	var obsolete []string
	for _, name := range slices.Sorted(maps.Keys(knownSettings())) {
		e := knownSettings()[name]
		if e.includesNested {
			name += ".*"
		}
		if e.status == Moved {
			fmt.Fprintf(&page, "| `%s` | %s |\n", name, strings.ReplaceAll(e.advice, "|", "\\|"))
			continue
		}
		if e.status == Unsupported {
			fmt.Fprintf(&unsupported, "| `%s` | %s |\n", name, e.advice)
			continue
		}
		obsolete = append(obsolete, "`"+name+"`")
	}
	page.WriteString("\nThese settings are unsupported, unless their value matches what Fairlead does:\n\n" +
		"| Armory setting | Fairlead |\n|---|---|\n" + unsupported.String())
	fmt.Fprintf(&page, "\nObsolete, with no replacement needed: %s.\n", strings.Join(obsolete, ", "))
	file := filepath.Join("..", "..", "..", "..", "..", "docs", "reference/kubesvc-settings.md")
	if *update {
		if err := os.WriteFile(file, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil || string(got) != page.String() {
		t.Errorf("docs/reference/kubesvc-settings.md is out of date; run go test ./bridge/internal/install/armory/settings -update: %v",
			err)
	}
}

func TestCheck_ReadsMultipleDocuments(t *testing.T) {
	found, err := Check("clouddriver.yml", []byte("sql: {enabled: true}\n---\nkubesvc: {cluster: local}\n"))
	if err != nil || len(found) != 1 || found[0].Path != "cluster" || found[0].Line != 3 {
		t.Errorf("%+v %v", found, err)
	}
}

func TestCheck_ExplainsInvisibleSyntaxErrors(t *testing.T) {
	for content, want := range map[string]string{
		"kubesvc:\n\tcluster: local\n":     "clouddriver.yml:2: invalid YAML: the line is indented with a tab; use spaces",
		"```yaml\nkubesvc: {}\n```\n":      "clouddriver.yml:1: invalid YAML: the line is a Markdown code fence; remove it",
		"kubesvc: {cluster: \"\xe9\"}\n":   "clouddriver.yml:1: invalid UTF-8",
		"kubesvc:\u00A0{cluster: local}\n": "",
	} {
		_, err := Check("clouddriver.yml", []byte(content))
		if want == "" && err != nil || want != "" && (err == nil || !strings.HasPrefix(err.Error(), want)) {
			t.Errorf("%q: %v, want %q", content, err, want)
		}
	}
}

func FuzzCheck(f *testing.F) {
	f.Add([]byte("kubesvc: {cache: {cacheKinds: [a]}}"))
	f.Fuzz(func(_ *testing.T, profile []byte) { _, _ = Check("clouddriver.yml", profile) })
}

func TestCheck_NeverCallsRestrictionObsolete(t *testing.T) {
	for setting, want := range map[string]Status{
		"dynamicAccounts.enabled: false":                     Moved,
		"cache.accountCleanupFrequencySeconds: 600":          Moved,
		"grpc.server.security.ciphers: [TLS_AES_256_GCM]":    Unsupported,
		"grpc.server.security.ciphers: []":                   Obsolete,
		"grpc.server.security.protocols: [TLSv1.3]":          Unsupported,
		"grpc.server.security.protocols: [TLSv1.2, TLSv1.3]": Obsolete,
		"grpc.server.security.protocols: 'TLSv1.3, TLSv1.2'": Obsolete,
		"grpc.server.healthServiceEnabled: false":            Unsupported,
		"grpc.server.healthServiceEnabled: true":             Obsolete,
		"v2-cache-eviction.disable: true":                    Unsupported,
		"v2-cache-eviction.disable: false":                   Obsolete,
		"v2-cache-eviction.millis: 200":                      Obsolete,
	} {
		found, err := Check("clouddriver.yml", []byte("kubesvc."+setting))
		if err != nil || len(found) != 1 || found[0].Status != want {
			t.Errorf("%s: got %+v and error %v, want %s", setting, found, err, want)
		}
	}
}

func TestRequireEquivalent_RejectsEnabledDynamicAccounts(t *testing.T) {
	found, err := Check("clouddriver.yml", []byte(
		"kubesvc.dynamic-accounts.enabled: false\n---\nkubesvc.dynamicAccounts.enabled: true"))
	if err != nil || len(found) != 2 {
		t.Fatalf("got %+v and error %v", found, err)
	}
	disabled, enabled := found[0], found[1]
	got := []Status{disabled.RequireEquivalent(false).Status, disabled.RequireEquivalent(true).Status,
		enabled.RequireEquivalent(false).Status}
	if diff := cmp.Diff([]Status{Unsupported, Moved, Moved}, got); diff != "" {
		t.Error(diff)
	}
}
