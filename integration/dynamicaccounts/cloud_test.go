package dynamicaccounts

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// allowGKEPluginInZoneTwo sets the zones, and lets dynamic accounts use the Google identity of the agent in zone two.
func allowGKEPluginInZoneTwo(config map[string]any) {
	setZone(config)
	if config["zoneId"] == "two" {
		config["kubernetes"].(map[string]any)["execPlugins"] = []any{"gke-gcloud-auth-plugin"}
	}
}

// withGKEPlugin replaces a kubeconfig's token with gcloud's exec plugin. It returns the new kubeconfig and the removed
// token.
func withGKEPlugin(t *testing.T, kubeconfig string, variables ...api.ExecEnvVar) (changed, token string) {
	t.Helper()
	config, err := clientcmd.Load([]byte(kubeconfig))
	must.NoError(t, err)
	for _, user := range config.AuthInfos {
		token, user.Token = user.Token, ""
		user.Exec = &api.ExecConfig{APIVersion: "client.authentication.k8s.io/v1beta1",
			Command: "gke-gcloud-auth-plugin", ProvideClusterInfo: true, Env: variables,
			InteractiveMode: api.IfAvailableExecInteractiveMode}
	}
	content, err := clientcmd.Write(*config)
	must.NoError(t, err)
	return string(content), token
}

// startFakeGoogle starts a fake Google token endpoint that issues token. It returns application default credentials
// that point to this endpoint.
func startFakeGoogle(t *testing.T, token string) []byte {
	t.Helper()
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	must.NoError(t, err)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{"access_token": %q, "expires_in": 600, "token_type": "Bearer"}`, token)
	}))
	t.Cleanup(s.Close)
	content, err := json.Marshal(map[string]string{"type": "service_account", "client_email": "agent@example.com",
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY",
			Bytes: x509.MarshalPKCS1PrivateKey(private)})), "token_uri": s.URL})
	must.NoError(t, err)
	return content
}

// The API server is real and validates the tokens.
func TestDynamicAccounts_UseCloudCredentials(t *testing.T) {
	t.Parallel()
	s := &fixture{t: t, Env: testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver,
		Cluster: testenv.EmbeddedCluster, Clusters: 2, Bridges: 1, ConfigureAgent: allowGKEPluginInZoneTwo})}
	ctx := must.Context(t, 2*time.Minute)
	s.reenroll(ctx, 0, "*")
	s.reenroll(ctx, 1, "*")
	add := func(name, zone, kubeconfig string) accountView {
		t.Helper()
		code, text := s.call(0, http.MethodPut, "/v1/accounts/"+name+"?activate=true&wait=30s",
			map[string]any{"name": name, "zoneId": zone, "kubeconfigContents": kubeconfig})
		if code != http.StatusOK && code != http.StatusAccepted {
			t.Errorf("%s: %d %s", name, code, text)
		}
		return s.account(0, name)
	}
	agentIdentity, token := withGKEPlugin(t, s.kubeconfig(1, "of-the-agent"))
	ownIdentity, _ := withGKEPlugin(t, s.kubeconfig(1, "own"), api.ExecEnvVar{Name: "CLOUDSDK_AUTH_ACCESS_TOKEN",
		Value: token})
	for _, agent := range s.Agents {
		home := filepath.Join(filepath.Dir(agent.Config), ".config/gcloud")
		must.NoError(t, os.MkdirAll(home, 0o700))
		must.NoError(t, os.WriteFile(filepath.Join(home, "application_default_credentials.json"),
			startFakeGoogle(t, token), 0o600))
	}
	if a := add("own", "one", ownIdentity); a.State != "ACTIVE" {
		t.Errorf("with an identity of its own: %+v", a)
	}
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return s.checkReachable(ctx, 0, "own") }))
	if a := add("of-the-agent", "two", agentIdentity); a.State != "ACTIVE" {
		t.Errorf("with the agent's identity, where its owner allows it: %+v", a)
	}
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		return s.checkReachable(ctx, 0, "of-the-agent")
	}))
	if a := add("stolen", "one", agentIdentity); a.State == "ACTIVE" ||
		!strings.Contains(a.Reason, `Add "gke-gcloud-auth-plugin" to kubernetes.execPlugins`) {
		t.Errorf("with the agent's identity, where nobody allows it: %+v", a)
	}
}
