package config

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "regenerate docs/reference/bridge-configuration.md")

// policiesSection documents the policy settings, whose fields are not in the key table. Each ~ is replaced by a
// backtick.
var policiesSection = strings.ReplaceAll(`
## Caching policies

By default, Fairlead caches Deployments, ReplicaSets, StatefulSets, DaemonSets, Jobs, CronJobs, Pods, Services, Ingresses and NetworkPolicies.
Use ~cache.policies~ to change this per account. The first policy that matches the account name applies.

    cache:
      policies:
      - accounts: ["prod-*"]
        kinds: [deployment, replicaSet, pod, service, configMap, CronTab.stable.example.com]
        omitKinds: [job]
        onlySpinnakerManaged: true
        customResources:
        - {kubernetesKind: CronTab.stable.example.com, spinnakerKind: serverGroups, deployPriority: "100", versioned: false, namespaced: true}
        cachingPolicies:
        - {kubernetesKind: pod, maxEntriesPerAgent: 5000}
      - accounts: ["*"]
        all: true

| Setting | Clouddriver and Armory Scale Agent equivalent | Description |
|---|---|---|
| ~accounts~ | | Required. Account name patterns, with ~*~ as a wildcard. |
| ~kinds~ | ~cacheKinds~ | Kinds to cache instead of the defaults. |
| ~all~ | ~cacheAll~ | Cache every kind that Clouddriver supports and all custom resources, including CRDs installed later. |
| ~omitKinds~ | ~cacheOmitKinds~ | Kinds to exclude. |
| ~onlySpinnakerManaged~ | same name | Cache only resources that Spinnaker deployed. The agent does not send other resources. |
| ~customResources~ | same name | How Clouddriver handles custom resources. The account's own configuration takes precedence for the kinds that it lists. |
| ~cachingPolicies~ | same name | Maximum number of cached resources of a kind, selected in order of namespace and name. |

* A kind is cached only if both the policy and the account allow it. The agent configuration can restrict caching further with ~kinds~, ~omitKinds~ and filters.
* Events are cached if ~kinds~ includes them or ~all~ is true. Cached events are removed after two hours.
* Use ~onlySpinnakerManaged~ instead of Clouddriver's ~kubernetes.cache.checkApplicationInFront50~. Unlike Clouddriver's setting, it also excludes resources that other tools deployed for a Spinnaker application.

## Account policies

Use ~accounts.policies~ to set the log level, limits, health settings and life cycle per account. The first matching policy applies, except that ~replaceAfter~ and ~removeAfter~ each come from the first matching policy that sets them. Request limits are per API server: if several of an agent's accounts use the same API server, they share the strictest limits.

    accounts:
      policies:
      - accounts: ["prod-*"]
        logLevel: debug
        limits: {requestsPerSecond: 100, maxConcurrentRequests: 20, maxConcurrentOperations: 8}

| Setting | Default | Description |
|---|---|---|
| ~accounts~ | | Required. Account name patterns, with ~*~ as a wildcard. |
| ~logLevel~ | the agent's level | The agent's log level for the account: ~debug~, ~info~, ~warn~ or ~error~. |
| ~limits.requestsPerSecond~, ~.requestBurst~ | 1000, 2000 | Rate limit and burst for API server requests made by operations. The burst defaults to twice the rate. |
| ~limits.maxConcurrentRequests~ | 100 | Maximum number of concurrent API server requests made by operations. Reads use at most three quarters of them. |
| ~limits.maxConcurrentOperations~ | 64 | Maximum number of concurrent changes, and separately of log reads and of other reads. Additional operations are queued. |
| ~limits.inventoryRequestsPerSecond~, ~.inventoryRequestBurst~ | 40, 80 | Rate limit and burst for list and watch requests. |
| ~health.failAfter~ | the top-level ~health.failAfter~ | How long a definite cause may last before the stage [fails](../guides/deploy.md#fail-early). ~0s~ means never. |
| ~health.logLines~ | 0 | Number of [container log lines](health-rules.md#log-lines) that a stage shows, up to 50. |
| ~replaceAfter~ | never | Bind each account to one agent, and let a [rebuilt cluster](accounts.md#rebuilt-and-deleted-clusters) take the name after the account has been disconnected for this long. At least ~30s~. ~0s~ turns off the binding. |
| ~removeAfter~ | ~accounts.removeAfter~ | Remove an account after it has been disconnected for this long. At least ~1m~, and at least ~replaceAfter~. ~0s~ means never. |

## Changing policies

The bridge checks its configuration file every few seconds. Changes to these settings take effect immediately:

* ~cache.policies~. Changing kinds or filters makes the agent list the account's resources again.
* ~accounts.policies~, ~accounts.groups~ and ~accounts.circuitBreakerPercent~.
* ~health.failAfter~ and ~health.rules~.
* The [identity rules of agents](access.md#change-the-rules): ~agents.certificates~, ~agents.serviceAccounts~, ~agents.tls.clientCaFile~ and ~agents.tls.clientCrlFile~.

If the file is invalid, the bridge logs the error and keeps its previous configuration. Changes to other settings require a restart, and the bridge logs their names. Changes to environment variables also require a restart.
`, "~", "`")

func TestDocs_ListEveryKey(t *testing.T) {
	var page strings.Builder
	page.WriteString("# Bridge configuration\n\nStart the bridge with `fairlead-bridge --config fairlead-bridge.yml`. " +
		"To validate the file without starting the bridge, run `fairlead-bridge config check --config fairlead-bridge.yml`. " +
		"Every setting has an environment variable that overrides the file. Unknown settings are rejected. " +
		"An unknown variable is ignored, with a warning if its name is close to a known one.\n\n" +
		"| Setting | Environment variable | Default | Description |\n|---|---|---|---|\n")
	for _, k := range Keys() {
		value := k.Default
		if value != "" {
			value = "`" + value + "`"
		}
		fmt.Fprintf(&page, "| `%s` | `%s` | %s | %s |\n", k.Path, k.Environment(), value, strings.ReplaceAll(k.Doc, "|",
			"\\|"))
	}
	page.WriteString(policiesSection)
	file := filepath.Join("..", "..", "..", "..", "docs", "reference/bridge-configuration.md")
	if *update {
		if err := os.WriteFile(file, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != page.String() {
		t.Error("docs/reference/bridge-configuration.md is out of date; run go test ./bridge/internal/core/config -update")
	}
}
