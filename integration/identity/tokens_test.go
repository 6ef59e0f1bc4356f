package identity

import (
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
)

const issuer = "https://kubernetes.default.svc" // the issuer of the environment's API server

// testServiceAccountTokens checks that bridges accept tokens from a real API server, with its keys from a file, from a
// URL, or inline.
func testServiceAccountTokens(p *fixture) {
	keys := p.jwks()
	access, err := clientcmd.BuildConfigFromFlags("", p.env.Clusters[0].Kubeconfig)
	must.NoError(p.t, err)
	dir := p.t.TempDir()
	reader := p.requestToken("kube-system", "default", "", "jwks-reader")
	for name, source := range map[string]map[string]any{
		"from a file": {"jwksFile": writeFile(p.t, dir, "jwks.json", keys)},
		"inline":      {"jwks": string(keys)},
		"fetched": {"jwksURL": access.Host + "/openid/v1/jwks", "caFile": writeFile(p.t, dir, "ca.crt", access.CAData),
			"tokenFile": writeFile(p.t, dir, "reader", []byte(reader))},
	} {
		p.t.Run(name, func(t *testing.T) { p.withT(t).testKeySource(source) })
	}
}

func (p *fixture) testKeySource(source map[string]any) {
	rule := map[string]any{"issuer": issuer, "audience": "fairlead",
		"subjects": []any{"system:serviceaccount:kube-system:fairlead-*"}, "accounts": []any{"sa-*"}}
	for name, value := range source {
		rule[name] = value
	}
	b := p.startBridge(func(config map[string]any) { section(config, "agents")["serviceAccounts"] = []any{rule} })
	withServiceAccountToken := func(token string) func(map[string]any) {
		file := writeFile(p.t, p.t.TempDir(), "token", []byte(token))
		return func(config map[string]any) { section(config, "clouddriver", "auth")["serviceAccountTokenFile"] = file }
	}
	a := p.startAgent(b.address, withServiceAccountToken(p.requestToken("kube-system", "fairlead-agent", "fairlead",
		"")), "sa-a", "other")
	a.awaitOutput("msg=attached account=sa-a", "bridge rejected the account",
		`is not authorized for account \"other\": the bridge's agents.serviceAccounts rules allow only sa-*`)
	b.awaitOutput("subject system:serviceaccount:kube-system:fairlead-agent")
	a.stop()
	for token, message := range map[string]string{
		p.requestToken("kube-system", "fairlead-agent", "somebody-else",
			""): `has audience somebody-else, but the rule requires \"fairlead\"`,
		p.requestToken("kube-system", "default", "fairlead", ""): "no rule matches tokens from issuer " +
			issuer + " with subject system:serviceaccount:kube-system:default",
		corruptSignature(p.requestToken("kube-system", "fairlead-agent", "fairlead",
			"")): "not signed by any of the issuer's keys",
	} {
		a := p.startAgent(b.address, withServiceAccountToken(token), "sa-a")
		a.awaitOutput("the bridge could not authenticate this agent", message)
		b.awaitOutput("agent rejected", "what=session", message)
		a.stop()
	}
	// A bridge without rules reports the missing setting.
	a = p.startAgent(p.env.Bridges[0].Agents, withServiceAccountToken(p.requestToken("kube-system", "fairlead-agent",
		"fairlead", "")), "sa-a")
	a.awaitOutput("this bridge has no rules for service account tokens", "agents.serviceAccounts")
}

// corruptSignature changes a character in the middle of a token's signature.
func corruptSignature(token string) string {
	index := len(token) - 20
	c := byte('A')
	if token[index] == c {
		c = 'B'
	}
	return token[:index] + string(c) + token[index+1:]
}

// requestToken requests a token from the API server, as for a projected volume. If readerBinding is set, a
// ClusterRoleBinding of that name lets the service account read the issuer's keys.
func (p *fixture) requestToken(namespace, name, audience, readerBinding string) string {
	p.t.Helper()
	kube, err := p.env.Kube(0)
	must.NoError(p.t, err)
	ctx := p.t.Context()
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: namespace}}
	_, _ = kube.CoreV1().ServiceAccounts(namespace).Create(ctx, account, metav1.CreateOptions{}) // it may already exist
	if readerBinding != "" {
		binding := &rbacv1.ClusterRoleBinding{ObjectMeta: metav1.ObjectMeta{Name: readerBinding},
			RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole",
				Name: "system:service-account-issuer-discovery"},
			Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: namespace, Name: name}}}
		_, err := kube.RbacV1().ClusterRoleBindings().Create(ctx, binding, metav1.CreateOptions{})
		must.NoError(p.t, err)
	}
	request := &authenticationv1.TokenRequest{}
	if audience != "" {
		request.Spec.Audiences = []string{audience}
	}
	created, err := kube.CoreV1().ServiceAccounts(namespace).CreateToken(ctx, name, request, metav1.CreateOptions{})
	must.NoError(p.t, err)
	return created.Status.Token
}

// jwks returns the API server's signing keys.
func (p *fixture) jwks() []byte {
	p.t.Helper()
	out, err := p.run(p.env.Kubectl, "--kubeconfig", p.env.Clusters[0].Kubeconfig, "get", "--raw", "/openid/v1/jwks")
	must.NoError(p.t, err)
	return []byte(out)
}
