package dynamic

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"
)

const twoContextKubeconfig = `apiVersion: v1
kind: Config
current-context: a
clusters:
- {name: a, cluster: {server: "https://a.example.com:6443", certificate-authority-data: QUFB}}
- {name: b, cluster: {server: "https://b.example.com", certificate-authority: /etc/ca}}
users:
- {name: a, user: {token: s3cret-a}}
- {name: b, user: {exec: {command: /bin/sh, apiVersion: client.authentication.k8s.io/v1}}}
contexts:
- {name: a, context: {cluster: a, user: a, namespace: shop}}
- {name: b, context: {cluster: b, user: b}}
`

func TestMinifyKubeconfig_KeepsOnlySelectedContext(t *testing.T) {
	for _, content := range []string{twoContextKubeconfig,
		base64.StdEncoding.EncodeToString([]byte(twoContextKubeconfig))} {
		minified, err := MinifyKubeconfig([]byte(content), "", nil)
		if err != nil {
			t.Fatal(err)
		}
		if text := string(
			minified,
		); strings.Contains(text, "b.example.com") || !strings.Contains(text, "s3cret-a") ||
			!strings.Contains(text, "namespace: shop") {
			t.Errorf("%s", text)
		}
		if second, err := MinifyKubeconfig(minified, "", nil); err != nil || string(second) != string(minified) {
			t.Errorf("second minification: %v\n%s", err, second)
		}
	}
}

func TestMinifyKubeconfig_RejectsWithoutQuotingSecrets(t *testing.T) {
	buildKubeconfig := func(cluster, user string) string {
		return `{"current-context":"c","clusters":[{"name":"c","cluster":{` + cluster +
			`}}],"users":[{"name":"u","user":{` + user +
			`}}],"contexts":[{"name":"c","context":{"cluster":"c","user":"u"}}]}`
	}
	oidc := func(issuer, extra string) string {
		return `{"name":"oidc","config":{"idp-issuer-url":"` + issuer + `","client-id":"k","refresh-token":"s3cret"` +
			extra + `}}`
	}
	const server, token = `"server":"https://a"`, `"token":"s3cret"`
	for _, c := range []struct {
		content, context string
		servers          []string
		want             string
	}{
		{"s3cret", "", nil, "not a valid kubeconfig"},
		{"[s3cret]", "", nil, "not a valid kubeconfig"},
		{"{s3cret: s3cret}", "", nil, "no contexts or clusters"},
		{twoContextKubeconfig, "b", nil, "certificate-authority: "},
		{twoContextKubeconfig, "c", nil, `context "c" does not exist`},
		{buildKubeconfig(server, `"tokenFile":"/x"`), "", nil, "tokenFile: "},
		{buildKubeconfig(server, `"client-key":"/x"`), "", nil, "client-key: "},
		{buildKubeconfig(server, `"client-certificate":"/x"`), "", nil, "client-certificate: "},
		{buildKubeconfig(server, `"exec":{"command":"s3cret"}`), "", nil, "exec: "},
		{buildKubeconfig(server, `"auth-provider":{"name":"gcp"}`), "", nil, "auth-provider: "},
		{buildKubeconfig(server, `"auth-provider":`+oidc("https://idp", `,"idp-certificate-authority":"/x"`)), "", nil,
			"idp-certificate-authority: "},
		{buildKubeconfig(server, `"auth-provider":`+oidc("https://idp", "")), "", []string{"https://a"},
			"idp-issuer-url: https://idp is not allowed by"},
		{buildKubeconfig(server, `"auth-provider":`+oidc("https://idp", "")), "", nil, ""},
		{buildKubeconfig(server+`,"colour":"blue"`, token), "", nil, ""},
		{buildKubeconfig(server+`,"proxy-url":"http://s3cret"`, token), "", nil, "proxy-url: "},
		{buildKubeconfig(server, ``), "", nil, "token or client-certificate-data is required"},
		{buildKubeconfig(`"server":"http://a"`, token), "", nil, "in plaintext"},
		{buildKubeconfig(`"server":"http://a"`, token), "", []string{"http://a"}, ""},
		{buildKubeconfig(`"server":"https://user:s3cret@a"`, token), "", nil, "invalid URL"},
		{buildKubeconfig(`"server":"file:///etc/s3cret"`, token), "", nil, "invalid URL"},
		{buildKubeconfig(server, token), "", []string{"https://*.example.com"}, "accounts.dynamic.servers"},
		{buildKubeconfig(`"server":"https://A.Example.com"`, token), "", []string{"https://*.example.com"}, ""},
		{buildKubeconfig(`"server":"https://evil.com/.example.com"`, token), "", []string{"https://*.example.com"},
			"accounts.dynamic.servers"},
		{buildKubeconfig(`"server":"https://evil.com#.example.com"`, token), "", []string{"https://*.example.com"},
			"accounts.dynamic.servers"},
		{strings.Repeat("s3cret", MaxKubeconfigBytes), "", nil, "too large"},
		{"&a [*a]", "", nil, "not a valid kubeconfig"},
		{"\x00\xff", "", nil, "not a valid kubeconfig"},
	} {
		_, err := MinifyKubeconfig([]byte(c.content), c.context, c.servers)
		switch {
		case c.want == "" && err != nil:
			t.Errorf("%.80s: %v", c.content, err)
		case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%.80s: %v, want %q", c.content, err, c.want)
		case err != nil && strings.Contains(err.Error(), "s3cret"):
			t.Errorf("quotes a secret: %v", err)
		}
	}
}

func TestParse_HandlesClouddriverAndArmoryDefinitions(t *testing.T) {
	account := func(fields map[string]any) []byte {
		base := map[string]any{"name": "prod", "kubeconfigContents": twoContextKubeconfig}
		for key, value := range fields {
			base[key] = value
		}
		text, err := json.Marshal(base)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	d, err := Parse(
		account(
			map[string]any{
				"type":              "kubernetes",
				"zoneId":            "eu",
				"cacheThreads":      1,
				"permissions":       map[string]any{},
				"environment":       nil,
				"kinds":             []string{"pod"},
				"labels":            map[string]string{"team": "a"},
				"kubectlExecutable": "/bin/kubectl",
			},
		),
		nil,
	)
	if err != nil || d.Zone != "eu" || d.AgentConfigJSON != `{"kinds":["pod"]}` || d.Labels["team"] != "a" ||
		strings.Contains(d.AgentConfigJSON, "s3cret") {
		t.Errorf("%+v, %v", d, err)
	}
	for want, fields := range map[string]map[string]any{
		"did you mean kubeconfigFile?":    {"kubeconfgFile": "x"},
		"did you mean namespaces?":        {"namspaces": []string{}},
		"with a different value":          {"Namespaces": []string{"a"}, "namespaces": []string{"b"}},
		"unknown account field; wet":      {"weather": "fine", "wet": true},
		"only in the agent configuration": {"serviceAccount": true},
		"kubeconfigFile: not supported":   {"kubeconfigFile": "/etc/k"},
		"must be kubernetes":              {"type": "aws"},
		"missing":                         {"kubeconfigContents": ""},
		"URL paths":                       {"name": "a/b"},
		"too long":                        {"name": strings.Repeat("a", 254)},
		"mutually exclusive":              {"kinds": []string{"pod"}, "omitKinds": []string{"job"}},
		"invalid type":                    {"zoneId": 1},
		"permissions: expected":           {"permissions": "s3cret"},
		"invalid label":                   {"labels": map[string]string{"a=b": "c"}},
		"kubeconfigContents:":             {"kubeconfigContents": "s3cret"},
	} {
		if _, err := Parse(
			account(fields),
			nil,
		); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%v: %v, want %q", fields, err, want)
		}
	}
}

// The keys come from Halyard's KubernetesAccount and from the planned streaming caching in Clouddriver's
// ManagedAccount.
func TestParse_ToleratesKeysFromOtherReleases(t *testing.T) {
	const kubeconfig = `{\"current-context\":\"c\",\"clusters\":[{\"name\":\"c\",\"cluster\":{\"server\":\"https://a\"}}],` +
		`\"users\":[{\"name\":\"u\",\"user\":{\"token\":\"s3cret\"}}],\"contexts\":[{\"name\":\"c\",\"context\":{\"cluster\":\"c\",\"user\":\"u\"}}]}`
	account := func(fields string) []byte {
		return []byte(
			`{"name": "next-1", "type": "kubernetes", "kubeconfigContents": "` + kubeconfig + `", "Kinds": ["pod"], ` +
				fields + `}`,
		)
	}
	for _, fields := range []string{
		`"server": "", "streamingCaching": {"enabled": false}, "permissions": {}`,
		`"cluster": "c", "user": "u", "skin": "v2", "oauthScopes": [], "oAuthScopes": ["x"]`,
		`"rawResourcesEndpointConfig": {"kindExpressions": [], "omitKindExpressions": [], "kindPatterns": []}`,
		`"somethingNew": {"enabled": false, "threads": 0, "inner": {"list": []}}`,
	} {
		if d, err := Parse(account(fields), nil); err != nil || d.AgentConfigJSON != `{"kinds":["pod"]}` {
			t.Errorf("%s: %s, %v", fields, d.AgentConfigJSON, err)
		}
	}
	if d, err := ParseStored(
		account(`"somethingNew": {"enabled": true, "threads": 4}, "kind": "x"`),
		nil,
	); err != nil ||
		d.AgentConfigJSON != `{"kinds":["pod"]}` || !strings.Contains(d.Warning, "somethingNew: unknown account field") ||
		!strings.Contains(d.Warning, "did you mean kinds?") {
		t.Errorf("stored definition: %s, %q, %v", d.AgentConfigJSON, d.Warning, err)
	}
	if d, err := Parse(
		account(`"rawResourcesEndpointConfig": {"kindExpressions": ["pod"]}`),
		nil,
	); err != nil ||
		!strings.Contains(d.AgentConfigJSON, `"kindExpressions":["pod"]`) {
		t.Errorf("%s, %v", d.AgentConfigJSON, err)
	}
}

func FuzzNarrowedKubeconfigsHoldInlineDataAlone(f *testing.F) {
	f.Add([]byte(twoContextKubeconfig), "a")
	f.Add([]byte(twoContextKubeconfig), "b")
	f.Fuzz(func(t *testing.T, content []byte, context string) {
		minified, err := MinifyKubeconfig(content, context, nil)
		if err != nil {
			return
		}
		second, err := MinifyKubeconfig(minified, "", nil)
		if err != nil || string(second) != string(minified) {
			t.Errorf("%v\n%s\n%s", err, minified, second)
		}
	})
}

// With streaming caching, Clouddriver connects to the account's server, regardless of the kubeconfig.
func TestParseStored_AcceptsStreamingAccountsOnlyForTheSameServer(t *testing.T) {
	for _, c := range []struct{ server, kubeconfig, wantError string }{
		{"", twoContextKubeconfig, ""},
		{"https://A.example.com:6443/", twoContextKubeconfig, ""},
		{"https://u:s3cret@b.example.com", twoContextKubeconfig, "server: differs from the server in the kubeconfig"},
		{"http://localhost:8001", "", "server: an address without a kubeconfig is not supported"},
	} {
		content, err := json.Marshal(map[string]any{"name": "a", "server": c.server, "kubeconfigContents": c.kubeconfig,
			"streamingCaching": map[string]any{"enabled": true, "watchTimeoutSeconds": 300}})
		if err != nil {
			t.Fatal(err)
		}
		d, err := ParseStored(content, nil)
		if c.wantError == "" && (err != nil || d.AgentConfigJSON != "{}" || d.Warning != "") {
			t.Errorf("%q: got the settings %s, the warning %q and %v", c.server, d.AgentConfigJSON, d.Warning, err)
		}
		if c.wantError != "" && (err == nil || !strings.Contains(err.Error(), c.wantError) ||
			strings.Contains(err.Error(), "s3cret")) {
			t.Errorf("%q: got %v, want %q", c.server, err, c.wantError)
		}
	}
}

func TestMinifyKubeconfig_LimitsExpansion(t *testing.T) {
	token := "&t " + strings.Repeat("x", 1000) + ", as: a, as-groups: [" + strings.Repeat("*t,", 1000) + "]"
	_, err := MinifyKubeconfig([]byte(strings.Replace(twoContextKubeconfig, "s3cret-a", token, 1)), "", nil)
	if err == nil || !strings.Contains(err.Error(), "the context expands") {
		t.Errorf("got %v, want an error about the expansion", err)
	}
}
