package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// noteLines returns a configuration's notes as strings.
func noteLines(c *Config) (lines []string) {
	for _, n := range c.Notes {
		lines = append(lines, n.String())
	}
	return lines
}

func TestAccounts_WarnsAboutUnrestrictedAccounts(t *testing.T) {
	c := newFixture(t).mustLoad(`kubernetes:
  accounts:
  - name: team-blue
    requiredGroupMembership: []
    providerVersion: V2
    permissions: {}
    dockerRegistries: []
    namespaces: []
    omitNamespaces: []
    customResources: []
    kubeconfigFile: ROOT/kubeconfig
  - {name: team-green, permissions: {READ: [ops], WRITE: [ops]}, kubeconfigFile: ROOT/kubeconfig}
  - {name: team-red, permissions: [], kubeconfigFile: ROOT/kubeconfig}
`)
	if len(c.Refused) > 0 || len(c.Accounts) != 3 {
		t.Fatal(c.Refused)
	}
	if open := "kubernetes.accounts[].permissions (team-blue, team-red): no roles are listed, so all users can access the account"; !slices.Contains(
		noteLines(c),
		open,
	) {
		t.Error(noteLines(c))
	}
	if len(c.Accounts[0].Link().GetPermissions()) != 0 || len(c.Accounts[1].Link().GetPermissions()) != 2 {
		t.Error(c.Accounts)
	}
}

func TestAccounts_RejectsNullRoleList(t *testing.T) {
	c := newFixture(
		t,
	).mustLoad("kubernetes:\n  accounts:\n  - name: team-blue\n    permissions:\n      READ:\n    kubeconfigFile: ROOT/kubeconfig\n")
	if len(c.Accounts) > 0 || len(c.Refused) != 1 ||
		!strings.HasSuffix(c.Refused[0].Err.Error(), ":5: permissions.READ: expected a list of roles, got nothing") {
		t.Error(c.Accounts, c.Refused)
	}
}

func TestAccounts_AllowsDuplicateKeyWithSameValue(t *testing.T) {
	c := newFixture(t).mustLoad(`kubernetes:
  accounts:
  - {name: same, serviceAccount: true, oauthScopes: [], oAuthScopes: [], namespaces: [a], Namespaces: [a]}
  - {name: idle, serviceAccount: true, oauthScopes: [x], oAuthScopes: [y]}
  - {name: void, serviceAccount: true, namespaces: [a], Namespaces: }
  - name: other
    serviceAccount: true
    namespaces: [a]
    Namespaces: [b]
`)
	var served []string
	for _, a := range c.Accounts {
		served = append(served, a.Name)
	}
	if diff := cmp.Diff([]string{"same", "idle", "void"}, served); diff != "" {
		t.Error(diff)
	}
	const want = ":9: kubernetes.accounts[].namespaces: set twice with different values, as namespaces (line 8) and Namespaces; remove the duplicate"
	if len(c.Refused) != 1 || !strings.HasSuffix(c.Refused[0].Err.Error(), want) {
		t.Error(c.Refused)
	}
	if slices.Contains(c.Notes[0].Accounts[1:], "same") {
		t.Error("noted twice:", noteLines(c))
	}
}

// The keys come from Halyard's KubernetesAccount (1.0 to the last release), Clouddriver's
// KubernetesConfigurationProperties (since 2017) and its KubernetesAccountProperties.ManagedAccount (up to 2026.3),
// plus two keys that are planned for streaming caching.
func TestAccounts_NotesKeysOfOtherReleases(t *testing.T) {
	c := newFixture(t).mustLoad(`kubernetes:
  accounts:
  - {name: old-halyard, cluster: c, user: u, skin: v2, kubectlPath: /usr/local/bin/kubectl, serviceAccount: true}
  - {name: next-clouddriver, streamingCaching: {enabled: true}, oAuthTokenCommand: [], serviceAccount: true,
     server: "https://api"}
`)
	if len(c.Refused) > 0 || len(c.Accounts) != 2 {
		t.Fatal(c.Refused)
	}
	if !slices.ContainsFunc(c.Accounts, func(a Account) bool { return a.Server == "https://api" }) {
		t.Error("no account has the server")
	}
	for _, key := range []string{"cluster", "user", "skin", "kubectlPath", "streamingCaching",
		"oAuthTokenCommand"} {
		if !slices.ContainsFunc(c.Notes, func(n Note) bool {
			return n.Key == "kubernetes.accounts[]."+key && strings.HasPrefix(n.Text, "obsolete: ")
		}) {
			t.Error("no note of", key)
		}
	}
}

func TestAccounts_ReportsUnknownKeyConcisely(t *testing.T) {
	c := newFixture(
		t,
	).mustLoad("kubernetes:\n  accounts:\n  - name: a\n    serviceAccount: true\n    weather: fine\n    cacheThread: 1\n")
	const want = ":5: unknown setting kubernetes.accounts[].weather; run `fairlead-agent config schema` to list the valid settings"
	if text := c.Refused[0].Err.Error(); !strings.Contains(text, want) ||
		!strings.Contains(text, "did you mean kubernetes.accounts[].cacheThreads?") {
		t.Error(text)
	}
}

func TestAccounts_WarnsAboutCustomResourceWithoutGroup(t *testing.T) {
	c := newFixture(t).mustLoad(`kubernetes:
  accounts:
  - name: mesh
    serviceAccount: true
    customResources:
    - {kubernetesKind: VirtualService, spinnakerKind: loadBalancers, versioned: false}
    - {kubernetesKind: ConfigMap, versioned: false}
    - {kubernetesKind: Gateway.networking.istio.io}
`)
	if len(c.Accounts) != 1 || len(c.Notes) != 1 || !c.Notes[0].Warning ||
		!strings.HasPrefix(
			c.Notes[0].String(),
			"kubernetes.accounts[].customResources (mesh): VirtualService has no API group, ",
		) {
		t.Error(c.Refused, noteLines(c))
	}
}

func TestAccounts_ReportsLineNumbers(t *testing.T) {
	c := newFixture(t).mustLoad(`kubernetes:
  accounts:
  - name: a
    serviceAccount: true
    kinds:
    - a/b
    permissions:
      READ: [ops]
      WRITE: ops
    customResourceDefinitions:
    - {kind: Foo.example.com}
    - {kind: Foo}
`)
	text := c.Refused[0].Err.Error()
	for _, want := range []string{":5: kinds: ", ":9: permissions.WRITE: ",
		":12: customResourceDefinitions[1].kind: "} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in\n%s", want, text)
		}
	}
}

func TestAccounts_ForwardsRawResourcesFilter(t *testing.T) {
	c := newFixture(t).mustLoad(`kubernetes:
  accounts:
  - {name: some, serviceAccount: true, rawResourcesEndpointConfig: {kindExpressions: [pod, "deploy.*"], omitKindExpressions: [], kindPatterns: []}}
  - {name: none, serviceAccount: true, rawResourcesEndpointConfig: {kindExpressions: [], omitKindExpressions: []}}
  - {name: both, serviceAccount: true, rawResourcesEndpointConfig: {kindExpressions: [pod], omitKindExpressions: secret}}
`)
	if len(c.Accounts) != 3 {
		t.Fatal(c.Refused)
	}
	if got := c.Accounts[0].Link().
		GetRawResources(); !slices.Equal(got.GetKindExpressions(), []string{"pod", "deploy.*"}) ||
		got.GetOmitKindExpressions() != nil {
		t.Error(got)
	}
	if c.Accounts[1].RawResources != nil || c.Accounts[2].Link().RawResources != nil {
		t.Error(c.Accounts[1:])
	}
	if got := noteLines(
		c,
	); len(got) != 1 ||
		!strings.Contains(
			got[0],
			"rawResourcesEndpointConfig (both): kindExpressions and omitKindExpressions are mutually exclusive",
		) {
		t.Error(got)
	}
}
