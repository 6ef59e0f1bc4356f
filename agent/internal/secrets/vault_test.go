package secrets

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

func TestMain(m *testing.M) {
	// Ignore the idle connections of process-wide HTTP clients.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("internal/poll.runtime_pollWait"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
}

// vaultFixture is a real Vault server with a record of its requests.
type vaultFixture struct {
	*testenv.VaultServer

	t     *testing.T
	proxy *httpproxy.Proxy

	mu            sync.Mutex
	requestCounts map[string]int
	lastHeader    http.Header
	unavailable   bool
}

// newVaultFixture starts Vault behind a proxy that counts requests and can simulate an outage.
func newVaultFixture(t *testing.T) *vaultFixture {
	t.Helper()
	s := &vaultFixture{VaultServer: testenv.Vault(t), t: t, requestCounts: map[string]int{}}
	s.proxy = httpproxy.Start(t, httpproxy.Hooks{
		Request: func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			s.mu.Lock()
			s.requestCounts[r.URL.Path]++
			s.lastHeader = r.Header.Clone()
			unavailable := s.unavailable
			s.mu.Unlock()
			if unavailable {
				panic(http.ErrAbortHandler)
			}
			next.ServeHTTP(w, r)
		},
	}, s.URL)
	return s
}

func (s *vaultFixture) requestCount(path string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requestCounts["/v1/"+path]
}

func (s *vaultFixture) setUnavailable(unavailable bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unavailable = unavailable
}

func (s *vaultFixture) call(method, path string, body any) map[string]any {
	s.t.Helper()
	response, err := s.Call(s.t.Context(), method, path, body)
	if err != nil {
		s.t.Fatal(err)
	}
	return response
}

// putSecret writes a secret to the KV version 2 engine.
func (s *vaultFixture) putSecret(path, key, value string) {
	s.t.Helper()
	s.call("POST", "secret/data/"+path, map[string]any{"data": map[string]any{key: value}})
}

func (s *vaultFixture) rootToken() string {
	s.t.Helper()
	content, err := os.ReadFile(s.TokenFile)
	if err != nil {
		s.t.Fatal(err)
	}
	return string(content)
}

// startReader returns a reader with the given login, which runs until the test ends.
func (s *vaultFixture) startReader(login LoginConfig, edit func(*VaultConfig)) *Reader {
	s.t.Helper()
	v := VaultConfig{URL: s.proxy.URL, NoProxy: true, Login: login}
	if edit != nil {
		edit(&v)
	}
	r, err := New(Options{Vault: &v})
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(s.t.Context()))
	var wg sync.WaitGroup
	wg.Go(func() { r.Run(ctx) })
	s.t.Cleanup(func() { stop(); wg.Wait() })
	return r
}

// createReadPolicy creates the policy "agent", which allows reading all of secret/ and kv1/.
func (s *vaultFixture) createReadPolicy() {
	s.t.Helper()
	s.call("PUT", "sys/policies/acl/agent",
		map[string]any{"policy": `path "secret/data/*" { capabilities = ["read"] } path "kv1/*" { capabilities = ["read"] }`})
}

func mustParse(t *testing.T, text string) Reference {
	t.Helper()
	r, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func (s *vaultFixture) assertRead(r *Reader, reference, want string) {
	s.t.Helper()
	got, err := r.Read(s.t.Context(), mustParse(s.t, reference))
	if err != nil || string(got) != want {
		s.t.Errorf("%s: %q %v, want %q", reference, got, err, want)
	}
}

func TestVault_ReadsBothKVVersions(t *testing.T) {
	t.Parallel()
	s := newVaultFixture(t)
	s.call("POST", "sys/mounts/kv1", map[string]any{"type": "kv", "options": map[string]string{"version": "1"}})
	s.call("POST", "kv1/a/b", map[string]any{"config": "of one", "number": 7})
	s.putSecret("a/b", "config", "of two")
	s.putSecret("coded", "config", "b2Yg\ndHdv")
	r := s.startReader(LoginConfig{Method: MethodToken, Secret: s.rootToken()}, nil)
	for range 2 {
		s.assertRead(r, "encrypted:vault!e:kv1!p:a/b!k:config", "of one")
		s.assertRead(r, "encrypted:vault!e:kv1!p:a/b!k:number", "7")
		s.assertRead(r, "encryptedFile:vault!e:secret!p:a/b!k:config", "of two")
		s.assertRead(r, "encryptedFile:vault!e:secret!p:data/a/b!k:config", "of two")
		s.assertRead(r, "encryptedFile:vault!e:secret!p:coded!k:config!b:true", "of two")
	}
	if n := s.requestCount(mountsPath+"/secret/a/b") + s.requestCount(mountsPath+"/secret/coded"); n != 1 {
		t.Errorf("the engine's version was asked for %d times", n)
	}
	s.call("DELETE", "secret/data/a/b", nil)
	for reference, want := range map[string]string{
		"encrypted:vault!e:secret!p:a/b!k:config":     "not found",
		"encrypted:vault!e:secret!p:nowhere!k:config": "not found",
		"encrypted:vault!e:kv1!p:nowhere!k:config":    "not found",
		"encrypted:vault!e:kv1!p:a/b!k:other":         "key other: not found",
		// Vault does not reveal whether a mount exists.
		"encrypted:vault!e:nomount!p:a/b!k:other":     "vault returned HTTP 403",
		"encrypted:vault!e:kv1!p:a/b!k:config!b:true": "not valid base64",
	} {
		if _, err := r.Read(t.Context(), mustParse(t, reference)); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "of one") {
			t.Errorf("%s: %v, want %s", reference, err, want)
		}
	}
}

func TestVault_LogsInOnceWithEachMethod(t *testing.T) {
	t.Parallel()
	s := newVaultFixture(t)
	s.createReadPolicy()
	s.putSecret("x", "k", "value")
	s.call("POST", "sys/auth/userpass", map[string]any{"type": "userpass"})
	s.call("POST", "sys/auth/people", map[string]any{"type": "userpass"})
	for _, mount := range []string{"userpass", "people"} {
		s.call("POST", "auth/"+mount+"/users/agent", map[string]any{"password": "pass of " + mount,
			"policies": "agent"})
	}
	s.call("POST", "sys/auth/approle", map[string]any{"type": "approle"})
	s.call("POST", "auth/approle/role/agent", map[string]any{"policies": "agent"})
	role := s.call("GET", "auth/approle/role/agent/role-id", nil)["data"].(map[string]any)["role_id"].(string)
	secret := s.call("POST", "auth/approle/role/agent/secret-id", nil)["data"].(map[string]any)["secret_id"].(string)
	s.call("POST", "auth/approle/role/unbound", map[string]any{"policies": "agent", "bind_secret_id": false,
		"secret_id_bound_cidrs": "127.0.0.0/8"})
	unbound := s.call("GET", "auth/approle/role/unbound/role-id", nil)["data"].(map[string]any)["role_id"].(string)
	clientToken := s.call("POST", "auth/token/create", map[string]any{"policies": []string{"agent"},
		"ttl": "1h"})["auth"].(map[string]any)["client_token"].(string)
	file := func(content string) string {
		path := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(path, []byte(content+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for name, login := range map[string]LoginConfig{
		"token":           {Method: MethodToken, Secret: clientToken},
		"token in a file": {Method: MethodToken, TokenFile: file(clientToken)},
		"userpass":        {Method: MethodUserpass, Username: "agent", Secret: "pass of userpass"},
		"userpass elsewhere": {Method: MethodUserpass, Username: "agent", SecretFile: file("pass of people"),
			Mount: "people"},
		"approle":                   {Method: MethodAppRole, RoleID: role, Secret: secret},
		"approle with file":         {Method: MethodAppRole, RoleID: role, SecretFile: file(secret)},
		"approle without secret ID": {Method: MethodAppRole, RoleID: unbound},
		"kubernetes":                s.setUpKubernetesAuth(),
	} {
		t.Run(name, func(t *testing.T) {
			before := s.loginCount()
			r := s.startReader(login, nil)
			for range 3 {
				s.assertRead(r, "encrypted:vault!e:secret!p:x!k:k", "value")
			}
			if n := s.loginCount() - before; n != 1 {
				t.Errorf("logged in %d times", n)
			}
		})
	}
	_, err := s.startReader(LoginConfig{Method: MethodAppRole, RoleID: role}, nil).Read(t.Context(),
		mustParse(t, "encrypted:vault!e:secret!p:x!k:k"))
	if err == nil || !strings.Contains(err.Error(), "HTTP 400") || !strings.Contains(err.Error(), "secretIdFile") {
		t.Errorf("got %v for a role that requires a secret ID, want Vault's response and the setting", err)
	}
	if _, err := s.startReader(LoginConfig{Method: MethodUserpass, Username: "agent", Secret: "wrong-password"},
		nil).Read(t.Context(), mustParse(t, "encrypted:vault!e:secret!p:x!k:k")); err == nil ||
		!strings.Contains(err.Error(), "log in to Vault (USERPASS): vault returned HTTP 400: invalid username or password") ||
		strings.Contains(err.Error(), "wrong-password") {
		t.Error(err)
	}
}

func (s *vaultFixture) loginCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for path, count := range s.requestCounts {
		if strings.Contains(path, "/login") || strings.HasSuffix(path, "/lookup-self") {
			n += count
		}
	}
	return n
}

// setUpKubernetesAuth enables login for a service account of a real cluster.
func (s *vaultFixture) setUpKubernetesAuth() LoginConfig {
	t := s.t
	config, client := testCluster(t)
	reviewer, agent := newServiceAccountToken(t, client, "vault-reviewer"), newServiceAccountToken(t, client,
		"vault-agent")
	_, err := client.RbacV1().ClusterRoleBindings().Create(t.Context(), &rbacv1.ClusterRoleBinding{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "vault-reviewer-"},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "system:auth-delegator"},
		Subjects:   []rbacv1.Subject{{Kind: "ServiceAccount", Name: "vault-reviewer", Namespace: "default"}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	s.call("POST", "sys/auth/kubernetes", map[string]any{"type": "kubernetes"})
	s.call("POST", "auth/kubernetes/config", map[string]any{"kubernetes_host": config.Host,
		"kubernetes_ca_cert": string(config.CAData), "token_reviewer_jwt": reviewer,
		"disable_iss_validation": true, "disable_local_ca_jwt": true})
	s.call("POST", "auth/kubernetes/role/fairlead", map[string]any{"bound_service_account_names": "vault-agent",
		"bound_service_account_namespaces": "default", "policies": "agent", "ttl": "1h"})
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(agent), 0o600); err != nil {
		t.Fatal(err)
	}
	return LoginConfig{Method: MethodKubernetes, Role: "fairlead", TokenFile: file}
}

func testCluster(t *testing.T) (*rest.Config, *kubernetes.Clientset) {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", testenv.Kube(t).Kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	if err := rest.LoadTLSFiles(config); err != nil {
		t.Fatal(err)
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	return config, client
}

func newServiceAccountToken(t *testing.T, client *kubernetes.Clientset, name string) string {
	t.Helper()
	if _, err := client.CoreV1().ServiceAccounts("default").Create(t.Context(),
		&corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	token, err := client.CoreV1().ServiceAccounts("default").CreateToken(t.Context(), name,
		&authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return token.Status.Token
}

func TestVault_RenewsAndReplacesTokens(t *testing.T) {
	t.Parallel()
	s := newVaultFixture(t)
	s.createReadPolicy()
	s.putSecret("x", "k", "value")
	s.call("POST", "sys/auth/userpass", map[string]any{"type": "userpass"})
	s.call("POST", "auth/userpass/users/agent", map[string]any{"password": "p", "token_policies": "agent",
		"token_ttl": "2s", "token_max_ttl": "5s"})
	r := s.startReader(LoginConfig{Method: MethodUserpass, Username: "agent", Secret: "p"}, nil)
	s.assertRead(r, "encrypted:vault!e:secret!p:x!k:k", "value")
	must.Eventually(t, 30*time.Second, "the token was renewed twice", func() bool {
		return s.requestCount("auth/token/renew-self") >= 2
	})
	must.Eventually(t, 30*time.Second, "the agent has logged in again", func() bool {
		return s.requestCount("auth/userpass/login/agent") >= 2
	})
	s.assertRead(r, "encrypted:vault!e:secret!p:x!k:k", "value")
}

func TestVault_ReplacesRevokedToken(t *testing.T) {
	t.Parallel()
	s := newVaultFixture(t)
	s.createReadPolicy()
	s.putSecret("x", "k", "value")
	s.call("POST", "sys/auth/userpass", map[string]any{"type": "userpass"})
	s.call("POST", "auth/userpass/users/agent", map[string]any{"password": "p", "token_policies": "agent"})
	r := s.startReader(LoginConfig{Method: MethodUserpass, Username: "agent", Secret: "p"}, nil)
	s.assertRead(r, "encrypted:vault!e:secret!p:x!k:k", "value")
	s.call("POST", "sys/leases/revoke-prefix/auth/userpass/login/agent", nil)
	s.assertRead(r, "encrypted:vault!e:secret!p:x!k:k", "value")
	if n := s.requestCount("auth/userpass/login/agent"); n != 2 {
		t.Errorf("logged in %d times", n)
	}
}

func TestVault_KeepsTokenOnPermissionDenied(t *testing.T) {
	t.Parallel()
	s := newVaultFixture(t)
	s.createReadPolicy()
	s.putSecret("x", "k", "value")
	s.call("POST", "sys/mounts/other", map[string]any{"type": "kv", "options": map[string]any{"version": "2"}})
	s.call("POST", "sys/auth/userpass", map[string]any{"type": "userpass"})
	s.call("POST", "auth/userpass/users/agent", map[string]any{"password": "p", "token_policies": "agent"})
	r := s.startReader(LoginConfig{Method: MethodUserpass, Username: "agent", Secret: "p"}, nil)
	for range 5 {
		s.assertRead(r, "encrypted:vault!e:secret!p:x!k:k", "value")
		if _, err := r.Read(t.Context(), mustParse(t, "encrypted:vault!e:other!p:x!k:k")); err == nil ||
			!strings.Contains(err.Error(), "vault returned HTTP 403") {
			t.Error(err)
		}
	}
	if n := s.requestCount("auth/userpass/login/agent"); n != 1 {
		t.Errorf("logged in %d times", n)
	}
	// Grant the permission, and age the token enough for it to be replaced.
	s.call("PUT", "sys/policies/acl/more", map[string]any{"policy": `path "other/data/*" { capabilities = ["read"] }`})
	s.call("POST", "other/data/x", map[string]any{"data": map[string]any{"k": "another"}})
	s.call("POST", "auth/userpass/users/agent", map[string]any{"token_policies": "agent,more"})
	r.vault.mu.Lock()
	r.vault.token.issuedAt = time.Now().Add(-minTokenAgeForReplacement)
	r.vault.mu.Unlock()
	s.assertRead(r, "encrypted:vault!e:other!p:x!k:k", "another")
	if n := s.requestCount("auth/token/revoke-self"); n != 1 {
		t.Errorf("%d tokens were revoked", n)
	}
}

func TestVault_ReadsRotatedSecretAndReportsOutage(t *testing.T) {
	t.Parallel()
	s := newVaultFixture(t)
	s.putSecret("x", "k", "one")
	r := s.startReader(LoginConfig{Method: MethodToken, Secret: s.rootToken()}, nil)
	s.assertRead(r, "encrypted:vault!e:secret!p:x!k:k", "one")
	s.putSecret("x", "k", "two")
	s.assertRead(r, "encrypted:vault!e:secret!p:x!k:k", "two")
	s.setUnavailable(true)
	if got, err := r.Read(t.Context(), mustParse(t, "encrypted:vault!e:secret!p:x!k:k")); err == nil {
		t.Errorf("read %q while Vault is unavailable", got)
	}
	s.setUnavailable(false)
	s.assertRead(r, "encrypted:vault!e:secret!p:x!k:k", "two")
}

func TestVault_VerifiesServerCertificate(t *testing.T) {
	t.Parallel()
	s := newVaultFixture(t)
	s.putSecret("x", "k", "value")
	readerWith := func(tls VaultTLS) *Reader {
		return s.startReader(LoginConfig{Method: MethodToken, Secret: s.rootToken()}, func(v *VaultConfig) {
			v.URL, v.TLS = s.TLSURL, tls
		})
	}
	s.assertRead(readerWith(VaultTLS{CAFile: s.CAFile}), "encrypted:vault!e:secret!p:x!k:k", "value")
	s.assertRead(readerWith(VaultTLS{CAFile: s.CAFile, ServerName: "localhost"}), "encrypted:vault!e:secret!p:x!k:k",
		"value")
	s.assertRead(readerWith(VaultTLS{InsecureSkipVerify: true}), "encrypted:vault!e:secret!p:x!k:k", "value")
	for _, tls := range []VaultTLS{{}, {CAFile: s.CAFile, ServerName: "other.example.com"}} {
		if _, err := readerWith(tls).Read(t.Context(), mustParse(t, "encrypted:vault!e:secret!p:x!k:k")); err == nil ||
			!strings.Contains(err.Error(), "certificate") {
			t.Errorf("%+v: %v", tls, err)
		}
	}
}

func TestVault_ReloadsCAFile(t *testing.T) {
	t.Parallel()
	s := newVaultFixture(t)
	s.putSecret("x", "k", "value")
	good, err := os.ReadFile(s.CAFile)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "ca.crt")
	write := func(content []byte) {
		t.Helper()
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(unrelatedCA(t))
	r := s.startReader(LoginConfig{Method: MethodToken, Secret: s.rootToken()}, func(v *VaultConfig) {
		v.URL, v.TLS = s.TLSURL, VaultTLS{CAFile: file}
	})
	if _, err := r.Read(t.Context(), mustParse(t, "encrypted:vault!e:secret!p:x!k:k")); err == nil {
		t.Error("an unrelated CA was accepted")
	}
	write(good)
	s.assertRead(r, "encrypted:vault!e:secret!p:x!k:k", "value")
	write([]byte("half a f"))
	s.assertRead(r, "encrypted:vault!e:secret!p:x!k:k", "value")
}

// unrelatedCA returns a CA certificate that did not sign Vault's certificate.
func unrelatedCA(t *testing.T) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IsCA: true,
		BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func TestVault_SendsNamespace(t *testing.T) {
	s := newVaultFixture(t)
	s.putSecret("x", "k", "value")
	t.Setenv("VAULT_NAMESPACE", "of the environment")
	t.Setenv("VAULT_TOKEN", "of the environment")
	r := s.startReader(LoginConfig{Method: MethodToken, Secret: s.rootToken()}, func(v *VaultConfig) {
		v.Namespace = "admin/team"
	})
	// This Vault edition has no namespaces, so only the header can be checked.
	s.assertRead(r, "encrypted:vault!e:secret!p:x!k:k", "value")
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := s.lastHeader.Get("X-Vault-Namespace"); strings.Trim(got, "/") != "admin/team" {
		t.Errorf("namespace %q", got)
	}
}

func TestVault_HonorsCancellation(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	r, err := New(Options{Vault: &VaultConfig{URL: "http://" + listener.Addr().String(), NoProxy: true,
		Login: LoginConfig{Method: MethodToken, Secret: "s"}}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	time.AfterFunc(50*time.Millisecond, func() { cancel(errors.New("enough")) })
	if _, err := r.Read(ctx, mustParse(t, "encrypted:vault!e:secret!p:x!k:k")); err == nil {
		t.Error("the read succeeded without a response")
	}
}

func TestKubernetes_ReadsSecrets(t *testing.T) {
	config, client := testCluster(t)
	namespace := fmt.Sprintf("secrets-%d", time.Now().UnixNano())
	if _, err := client.CoreV1().Namespaces().Create(t.Context(),
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := client.CoreV1().Secrets(namespace).Create(t.Context(),
		&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "s"}, Data: map[string][]byte{"config": []byte("value")}},
		metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	readerFor := func(config *rest.Config, namespace string) *Reader {
		r, err := New(Options{LoadInClusterConfig: func() (*rest.Config, string, error) {
			return config, namespace, nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	for reference, podNamespace := range map[string]string{"encryptedFile:k8s!n:s!k:config": namespace,
		"encrypted:k8s!ns:" + namespace + "!n:s!k:config": "default"} {
		if got, err := readerFor(config, podNamespace).Read(t.Context(), mustParse(t, reference)); err != nil ||
			string(got) != "value" {
			t.Errorf("%s: %q %v", reference, got, err)
		}
	}
	unauthorized := rest.AnonymousClientConfig(config)
	unauthorized.BearerToken = newServiceAccountToken(t, client, "secrets-nobody")
	failing := map[string]*Reader{
		"encrypted:k8s!n:s!k:other":      readerFor(config, namespace),
		"encrypted:k8s!n:absent!k:other": readerFor(config, namespace),
		"encrypted:k8s!n:s!k:config":     readerFor(unauthorized, namespace),
	}
	for _, reference := range slices.Sorted(maps.Keys(failing)) {
		_, err := failing[reference].Read(t.Context(), mustParse(t, reference))
		if err == nil || strings.Contains(err.Error(), "value") {
			t.Errorf("%s: %v", reference, err)
		}
		t.Log(err)
	}
	if _, err := failing["encrypted:k8s!n:absent!k:other"].Read(t.Context(),
		mustParse(t, "encrypted:k8s!n:absent!k:x")); !errors.Is(err, ErrNotFound) {
		t.Error(err)
	}
}

func TestVault_ReadsThroughProxyThatAddsToken(t *testing.T) {
	t.Parallel()
	s := newVaultFixture(t)
	s.putSecret("x", "k", "value")
	token := s.rootToken()
	// This fake has the rules of Vault Proxy with use_auto_auth_token and require_request_header.
	proxy := httpproxy.Start(t, httpproxy.Hooks{
		Request: func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if r.Header.Get("X-Vault-Request") != "true" {
				w.WriteHeader(http.StatusPreconditionFailed)
				return
			}
			if r.Header.Get("X-Vault-Token") == "" {
				r.Header.Set("X-Vault-Token", token)
			}
			next.ServeHTTP(w, r)
		},
	}, s.proxy.URL)

	const reference = "encrypted:vault!e:secret!p:x!k:k"
	s.assertRead(s.startReader(LoginConfig{}, func(v *VaultConfig) { v.URL = proxy.URL }), reference, "value")

	_, err := s.startReader(LoginConfig{}, nil).Read(t.Context(), mustParse(t, reference))
	if err == nil || !strings.Contains(err.Error(), "HTTP 403") || !strings.Contains(err.Error(), "authMethod") {
		t.Errorf("got %v without a proxy, want Vault's response and the setting", err)
	}
	if n := s.loginCount(); n != 0 {
		t.Errorf("sent %d requests about a token", n)
	}
}
