package dynamic

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"
)

const plain = `apiVersion: v1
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

func TestOfAKubeconfigOnlyTheChosenContextIsKept(t *testing.T) {
	for _, content := range []string{plain, base64.StdEncoding.EncodeToString([]byte(plain))} {
		narrow, err := MinifyKubeconfig([]byte(content), "", nil)
		if err != nil {
			t.Fatal(err)
		}
		if text := string(
			narrow,
		); strings.Contains(text, "b.example.com") || !strings.Contains(text, "s3cret-a") ||
			!strings.Contains(text, "namespace: shop") {
			t.Errorf("%s", text)
		}
		if again, err := MinifyKubeconfig(narrow, "", nil); err != nil || string(again) != string(narrow) {
			t.Errorf("second minification: %v\n%s", err, again)
		}
	}
}

func TestKubeconfigsThatAreNotInlineAreRefusedByFieldAndWithoutQuotingThem(t *testing.T) {
	with := func(cluster, user string) string {
		return `{"current-context":"c","clusters":[{"name":"c","cluster":{` + cluster +
			`}}],"users":[{"name":"u","user":{` + user +
			`}}],"contexts":[{"name":"c","context":{"cluster":"c","user":"u"}}]}`
	}
	oidc := func(issuer, more string) string {
		return `{"name":"oidc","config":{"idp-issuer-url":"` + issuer + `","client-id":"k","refresh-token":"s3cret"` +
			more + `}}`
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
		{plain, "b", nil, "certificate-authority: "},
		{plain, "c", nil, `context "c" does not exist`},
		{with(server, `"tokenFile":"/x"`), "", nil, "tokenFile: "},
		{with(server, `"client-key":"/x"`), "", nil, "client-key: "},
		{with(server, `"client-certificate":"/x"`), "", nil, "client-certificate: "},
		{with(server, `"exec":{"command":"s3cret"}`), "", nil, "exec: "},
		{with(server, `"auth-provider":{"name":"gcp"}`), "", nil, "auth-provider: "},
		{with(server, `"auth-provider":`+oidc("https://idp", `,"idp-certificate-authority":"/x"`)), "", nil,
			"idp-certificate-authority: "},
		{with(server, `"auth-provider":`+oidc("https://idp", "")), "", []string{"https://a"},
			"idp-issuer-url: https://idp is not allowed by"},
		{with(server, `"auth-provider":`+oidc("https://idp", "")), "", nil, ""},
		{with(server+`,"colour":"blue"`, token), "", nil, ""},
		{with(server+`,"proxy-url":"http://s3cret"`, token), "", nil, "proxy-url: "},
		{with(server, ``), "", nil, "token or client-certificate-data is required"},
		{with(`"server":"http://a"`, token), "", nil, "in plaintext"},
		{with(`"server":"http://a"`, token), "", []string{"http://a"}, ""},
		{with(`"server":"https://user:s3cret@a"`, token), "", nil, "invalid URL"},
		{with(`"server":"file:///etc/s3cret"`, token), "", nil, "invalid URL"},
		{with(server, token), "", []string{"https://*.example.com"}, "accounts.dynamic.servers"},
		{with(`"server":"https://A.Example.com"`, token), "", []string{"https://*.example.com"}, ""},
		{with(`"server":"https://evil.com/.example.com"`, token), "", []string{"https://*.example.com"},
			"accounts.dynamic.servers"},
		{with(`"server":"https://evil.com#.example.com"`, token), "", []string{"https://*.example.com"},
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

func TestDefinitionsAreTakenAsClouddriverAndTheReplacedProductWriteThem(t *testing.T) {
	account := func(members map[string]any) []byte {
		base := map[string]any{"name": "prod", "kubeconfigContents": plain}
		for key, value := range members {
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
	if err != nil || d.Zone != "eu" || d.JSON != `{"kinds":["pod"]}` || d.Labels["team"] != "a" ||
		strings.Contains(d.JSON, "s3cret") {
		t.Errorf("%+v, %v", d, err)
	}
	for want, members := range map[string]map[string]any{
		"did you mean kubeconfigFile?":    {"kubeconfgFile": "x"},
		"did you mean namespaces?":        {"namspaces": []string{}},
		"with a different value":          {"Namespaces": []string{"a"}, "namespaces": []string{"b"}},
		"unknown account field; wet":      {"weather": "fine", "wet": true},
		"only in the agent configuration": {"serviceAccount": true},
		"kubeconfigFile: not supported":   {"kubeconfigFile": "/etc/k"},
		"must be kubernetes":              {"type": "aws"},
		"missing":                         {"kubeconfigContents": ""},
		"letters, digits":                 {"name": "a/b"},
		"too long":                        {"name": strings.Repeat("a", 64)},
		"mutually exclusive":              {"kinds": []string{"pod"}, "omitKinds": []string{"job"}},
		"invalid type":                    {"zoneId": 1},
		"permissions: expected":           {"permissions": "s3cret"},
		"invalid label":                   {"labels": map[string]string{"a=b": "c"}},
		"kubeconfigContents:":             {"kubeconfigContents": "s3cret"},
	} {
		if _, err := Parse(
			account(members),
			nil,
		); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%v: %v, want %q", members, err, want)
		}
	}
}

// The keys are those of Halyard's KubernetesAccount and of what streaming caching is to add to Clouddriver's
// ManagedAccount.
func TestAKeyThatAnotherReleaseHasMoreKeepsNoAccountOut(t *testing.T) {
	const kubeconfig = `{\"current-context\":\"c\",\"clusters\":[{\"name\":\"c\",\"cluster\":{\"server\":\"https://a\"}}],` +
		`\"users\":[{\"name\":\"u\",\"user\":{\"token\":\"s3cret\"}}],\"contexts\":[{\"name\":\"c\",\"context\":{\"cluster\":\"c\",\"user\":\"u\"}}]}`
	account := func(members string) []byte {
		return []byte(
			`{"name": "next-1", "type": "kubernetes", "kubeconfigContents": "` + kubeconfig + `", "Kinds": ["pod"], ` +
				members + `}`,
		)
	}
	for _, members := range []string{
		`"server": "", "streamingCaching": {"enabled": false}, "permissions": {}`,
		`"cluster": "c", "user": "u", "skin": "v2", "oauthScopes": [], "oAuthScopes": ["x"]`,
		`"rawResourcesEndpointConfig": {"kindExpressions": [], "omitKindExpressions": [], "kindPatterns": []}`,
		`"somethingNew": {"enabled": false, "threads": 0, "inner": {"list": []}}`,
	} {
		if d, err := Parse(account(members), nil); err != nil || d.JSON != `{"kinds":["pod"]}` {
			t.Errorf("%s: %s, %v", members, d.JSON, err)
		}
	}
	if d, err := ParseStored(
		account(`"somethingNew": {"enabled": true, "threads": 4}, "kind": "x"`),
		nil,
	); err != nil ||
		d.JSON != `{"kinds":["pod"]}` || !strings.Contains(d.Warning, "somethingNew: unknown account field") ||
		!strings.Contains(d.Warning, "did you mean kinds?") {
		t.Errorf("stored definition: %s, %q, %v", d.JSON, d.Warning, err)
	}
	if d, err := Parse(
		account(`"rawResourcesEndpointConfig": {"kindExpressions": ["pod"]}`),
		nil,
	); err != nil ||
		!strings.Contains(d.JSON, `"kindExpressions":["pod"]`) {
		t.Errorf("%s, %v", d.JSON, err)
	}
}

func FuzzNarrowedKubeconfigsHoldInlineDataAlone(f *testing.F) {
	f.Add([]byte(plain), "a")
	f.Add([]byte(plain), "b")
	f.Fuzz(func(t *testing.T, content []byte, context string) {
		narrow, err := MinifyKubeconfig(content, context, nil)
		if err != nil {
			return
		}
		again, err := MinifyKubeconfig(narrow, "", nil)
		if err != nil || string(again) != string(narrow) {
			t.Errorf("%v\n%s\n%s", err, narrow, again)
		}
	})
}
