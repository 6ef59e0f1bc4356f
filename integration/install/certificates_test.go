package install

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// teamCA signs agent certificates, like a user's cert-manager.
type teamCA struct {
	t           *testing.T
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// teamCertificateRules is the bridge configuration that maps the team CA's certificates to accounts.
var teamCertificateRules = []any{map[string]any{"accounts": []any{"mutual-*"}, "issuer": []any{"^CN=Team CA$"},
	"dns": []any{"*.agents.example.com"}}}

func newTeamCA(t *testing.T) *teamCA {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "Team CA"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must.NoError(t, err)
	certificate, err := x509.ParseCertificate(der)
	must.NoError(t, err)
	return &teamCA{t, certificate, key}
}

func (ca *teamCA) writeCertFile() string {
	ca.t.Helper()
	file := filepath.Join(ca.t.TempDir(), "clients.crt")
	must.NoError(ca.t, os.WriteFile(file,
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.certificate.Raw}),
		0o600))
	return file
}

// issueSecret issues a client certificate, and returns it as a Secret in cert-manager's format.
func (ca *teamCA) issueSecret(namespace, name, dns string) *object {
	ca.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.NoError(ca.t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: dns},
		DNSNames:  []string{dns},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.certificate, key.Public(), ca.key)
	must.NoError(ca.t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must.NoError(ca.t, err)
	encoded := func(kind string, der []byte) string {
		return base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return &object{Object: map[string]any{"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
		"metadata": map[string]any{"name": name, "namespace": namespace},
		"data":     map[string]any{"tls.crt": encoded("CERTIFICATE", der), "tls.key": encoded("PRIVATE KEY", private)}}}
}

// testClientCertificates runs agents that have no enrollment token and authenticate with certificates from an external
// CA. It installs them with the kustomize component and with the chart.
func (x *fixture) testClientCertificates(t *testing.T, ca *teamCA) {
	allowedOps := []operation{{"apply -o json -f -", fmt.Sprintf(deploymentJSON, "shop"), true},
		{"-o json get pod --namespace shop",
			"", true}, {"delete deployment web --namespace shop", "", true}}
	_, pin := createToken(t, x.admin, "nobody")
	x.shell(t, "for n in fairlead fairlead-certified; do kubectl create namespace $n --dry-run=client -o yaml | kubectl apply -f -; done")

	t.Run("component mtls", func(t *testing.T) {
		const account = "mutual-kustomize"
		all := renderObjects(t, func() ([]byte, error) { return buildMTLSKustomization(t, x, account, pin) })
		secret := ca.issueSecret("fairlead", "fairlead-agent-client", "kustomize.agents.example.com")
		all = append(all, secret)
		x.apply(t, all)
		d := deploymentOf(t, all, "fairlead-agent")
		for _, v := range d.Spec.Template.Spec.Volumes {
			if v.Name == "token" {
				t.Error("the pod still mounts an enrolment token")
			}
		}
		newAgentPod(t, x.env, all, d.Spec.Template, "fairlead").run()
		x.expectOperations(t, account, append(allowedOps, operation{"-o json get clusterRole", "", false}))
	})
	t.Run("chart, with a kubeconfig from a Secret", func(t *testing.T) {
		const account, namespace = "mutual-helm", "fairlead-certified"
		secrets := []*object{ca.issueSecret(namespace, "agent-tls", "helm.agents.example.com"),
			{Object: map[string]any{"apiVersion": "v1", "kind": "Secret",
				"metadata": map[string]any{"name": "far", "namespace": namespace},
				"data":     map[string]any{"config": base64.StdEncoding.EncodeToString(x.adminKubeconfig(t))}}}}
		x.apply(t, secrets)
		rel := x.installChart(t, namespace, chartValues(t, fmt.Sprintf(`
bridge: {address: %q, caPin: %q}
token: {}
clientCertificate: {secretName: agent-tls}
accounts: [{name: %s}]
kubeconfigs: {%[3]s: {secretName: far, key: config}}
rbac: {create: false}`, x.bridge.Agents, pin, account)))
		all, err := ParseObjects([]byte(rel.Manifest))
		must.NoError(t, err)
		all = append(all, secrets...)
		newAgentPod(t, x.env, all, deploymentOf(t, all, "agent-fairlead-agent").Spec.Template, namespace).run()
		// The access comes from the administrator's kubeconfig. The agent's own service account has no permissions.
		x.expectOperations(t, account, append(allowedOps, operation{"-o json get clusterRole", "", true}))
	})
	t.Run("account that matches no rule", func(t *testing.T) {
		const account = "other"
		all := append(renderObjects(t, func() ([]byte, error) {
			return buildMTLSKustomization(t, x, account, pin)
		}), ca.issueSecret("fairlead", "fairlead-agent-client", "kustomize.agents.example.com"))
		a := newAgentPod(t, x.env, all, deploymentOf(t, all, "fairlead-agent").Spec.Template, "fairlead")
		a.start()
		a.awaitLog(t, "bridge rejected the account")
		must.NoError(t, a.Probe(t.Context(), a.container, a.container.LivenessProbe))
		if a.Probe(t.Context(), a.container, a.container.ReadinessProbe) == nil {
			t.Error("the agent is ready, so it could replace a pod that may serve the account")
		}
		for _, name := range accountNames(t, x.admin) {
			if name == account {
				t.Errorf("the bridge accepted %s", account)
			}
		}
	})
}

// buildMTLSKustomization builds agent mode with the mtls component. As the component's comment describes, it removes
// the settings for an enrollment token.
func buildMTLSKustomization(t *testing.T, x *fixture, account, pin string) ([]byte, error) {
	t.Helper()
	root := t.TempDir()
	must.NoError(t, os.CopyFS(root, os.DirFS(filepath.Join(agentDeployDir, "kustomize"))))
	change := func(file string, replaced ...string) {
		t.Helper()
		file = filepath.Join(root, "agent", file)
		text := readFile(t, file)
		for i := 0; i < len(replaced); i += 2 {
			if strings.Count(text, replaced[i]) != 1 {
				t.Fatalf("%s has %q %d times", file, replaced[i], strings.Count(text, replaced[i]))
			}
			text = strings.Replace(text, replaced[i], replaced[i+1], 1)
		}
		must.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	}
	change("kustomization.yaml",
		"  - ../components/rbac-deploy ", "  - ../components/mtls\n  - ../components/rbac-deploy ",
		"secretGenerator:\n  - name: fairlead-agent-token\n    files: [token]\n", "")
	change("fairlead-agent.yml", "BRIDGE:9091", x.bridge.Agents, "CLUSTER", account,
		`tls: {pin: "PIN"}`,
		fmt.Sprintf("tls: {pin: %q, clientCertFile: /etc/fairlead/client/tls.crt, clientKeyFile: /etc/fairlead/client/tls.key}", pin),
		"  auth: {tokenFile: /etc/fairlead/token/token}\n", "")
	return Kustomize(filepath.Join(root, "agent"))
}
