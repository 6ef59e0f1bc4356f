package credentials

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/cloud"
	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// newKubeconfig returns a kubeconfig with one user and two contexts.
func newKubeconfig(t *testing.T, server string, user *clientcmdapi.AuthInfo) []byte {
	t.Helper()
	c := clientcmdapi.NewConfig()
	c.Clusters["c"] = &clientcmdapi.Cluster{Server: server, InsecureSkipTLSVerify: true}
	c.AuthInfos["u"] = user
	c.Contexts["first"] = &clientcmdapi.Context{Cluster: "c", AuthInfo: "u"}
	c.Contexts["second"] = &clientcmdapi.Context{Cluster: "c", AuthInfo: "u", Namespace: "ns"}
	c.CurrentContext = "first"
	content, err := clientcmd.Write(*c)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func execUser(command string, arguments ...string) *clientcmdapi.AuthInfo {
	return &clientcmdapi.AuthInfo{Exec: &clientcmdapi.ExecConfig{APIVersion: "client.authentication.k8s.io/v1",
		Command: command, Args: arguments, InteractiveMode: clientcmdapi.NeverExecInteractiveMode}}
}

func writeFile(t *testing.T, dir, name string, content []byte) string {
	t.Helper()
	file := filepath.Join(dir, name)
	if err := os.WriteFile(file, content, 0o700); err != nil {
		t.Fatal(err)
	}
	return file
}

// sentAuthorization sends a request with access to an echo server, and returns the Authorization header that the server
// received.
func sentAuthorization(t *testing.T, access *ClusterAccess) string {
	t.Helper()
	client, err := rest.HTTPClientFor(access.RESTConfig)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Get(access.RESTConfig.Host)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	client.CloseIdleConnections()
	return string(body)
}

// startEchoServer starts a server that responds with the request's Authorization header, and returns its URL.
func startEchoServer(t *testing.T) string {
	t.Helper()
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Header.Get("Authorization"))
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestParseKubeconfig_SelectsContextAndNamespace(t *testing.T) {
	content := newKubeconfig(t, "https://api", &clientcmdapi.AuthInfo{Token: "t"})
	for context, namespace := range map[string]string{"": "default", "first": "default", "second": "ns"} {
		access, _, err := Policy{}.parseKubeconfig(content, context, "")
		if err != nil || access.DefaultNamespace != namespace || access.RESTConfig.BearerToken != "t" {
			t.Errorf("%q: %+v %v", context, access, err)
		}
	}
	if _, _, err := (Policy{}).parseKubeconfig(content, "third", ""); err == nil ||
		!strings.Contains(err.Error(), `context "third" does not exist`) {
		t.Error(err)
	}
}

func TestParseKubeconfig_RejectsInvalidInputWithoutQuoting(t *testing.T) {
	for _, content := range []string{"", "secret-in-nonsense: [", "{}",
		"apiVersion: v1\nkind: Config\ncurrent-context: x\ncontexts: [{name: x, context: {cluster: gone}}]", "\x00\xff",
		"apiVersion: v2\nkind: Secret\n"} {
		if _, _, err := (Policy{}).parseKubeconfig([]byte(content), "", "/"); err == nil ||
			strings.Contains(err.Error(), "secret-in") {
			t.Errorf("%q: %v", content, err)
		}
	}
}

func TestParseKubeconfig_RejectsFilesInSecret(t *testing.T) {
	for field, user := range map[string]*clientcmdapi.AuthInfo{
		"tokenFile":          {TokenFile: "/var/run/secrets/kubernetes.io/serviceaccount/token"},
		"client-key":         {ClientKey: "/etc/shadow", ClientCertificateData: []byte("x")},
		"client-certificate": {ClientCertificate: "relative.pem"},
	} {
		content := newKubeconfig(t, "https://api", user)
		if _, _, err := (Policy{}).parseKubeconfig(content, "", ""); err == nil || !strings.Contains(err.Error(), field+": ") {
			t.Errorf("%s: %v", field, err)
		}
		if _, files, _ := (Policy{}).parseKubeconfig(content, "", "/dir"); len(files) != 1 ||
			!filepath.IsAbs(files[0]) {
			t.Errorf("%s: in a file it names %v", field, files)
		}
	}
}

func TestExec_RequiresAllowlist(t *testing.T) {
	server := startEchoServer(t)
	program := writeFile(t, t.TempDir(),
		"get-token", []byte(
			"#!/bin/sh\necho '{\"apiVersion\":\"client.authentication.k8s.io/v1\",\"kind\":\"ExecCredential\",\"status\":{\"token\":\"of-the-program\"}}'\n"))
	content := newKubeconfig(t, server, execUser(program))
	_, _, err := Policy{}.parseKubeconfig(content, "", "/")
	if err == nil || !strings.Contains(err.Error(), program+" is not allowed") ||
		!strings.Contains(err.Error(), "kubernetes.execPlugins") {
		t.Errorf("%v", err)
	}
	for _, allowed := range []string{program, "get-token"} {
		access, _, err := Policy{AllowedExecPlugins: []string{allowed}}.parseKubeconfig(content, "", "")
		if err != nil {
			t.Fatal(err)
		}
		if got := sentAuthorization(t, access); got != "Bearer of-the-program" {
			t.Errorf("allowed as %s: the server saw %q", allowed, got)
		}
	}
}

func TestExec_UsesBuiltinCloudTokens(t *testing.T) {
	entra := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"access_token": "of-entra", "expires_in": 3600}`)
	}))
	defer entra.Close()
	clouds := cloud.New(func(name string) string {
		return map[string]string{"AZURE_AUTHORITY_HOST": entra.URL, "AZURE_CLIENT_SECRET": "s",
			"AWS_REGION": "eu-west-1"}[name]
	})
	p := Policy{Cloud: clouds}
	access, _, err := p.parseKubeconfig(newKubeconfig(t, startEchoServer(t), execUser("kubelogin", "get-token",
		"--environment",
		"AzurePublicCloud", "--server-id", "id", "--client-id", "c", "--tenant-id=t", "--login", "spn")), "", "/")
	if err != nil {
		t.Fatal(err)
	}
	if got := sentAuthorization(t, access); got != "Bearer of-entra" {
		t.Errorf("the server saw %q", got)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "AKID")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "key")
	for _, user := range []*clientcmdapi.AuthInfo{
		execUser("aws", "--region", "eu-west-1", "eks", "get-token", "--cluster-name", "prod", "--output", "json"),
		execUser("/usr/local/bin/aws-iam-authenticator", "token", "-i", "prod"),
	} {
		access, _, err := p.parseKubeconfig(newKubeconfig(t, startEchoServer(t), user), "", "/")
		if err != nil {
			t.Fatal(err)
		}
		if got := sentAuthorization(t, access); !strings.HasPrefix(got, "Bearer k8s-aws-v1.") {
			t.Errorf("%s: the server saw %q", user.Exec.Command, got)
		}
	}
	for _, user := range []*clientcmdapi.AuthInfo{
		execUser("gke-gcloud-auth-plugin"),
		// `aws eks update-kubeconfig --role-arn` writes these arguments.
		execUser("aws", "--region", "eu-west-1", "eks", "get-token", "--cluster-name", "prod", "--output", "json",
			"--role", "arn:aws:iam::1:role/r"),
	} {
		if access, _, err := p.parseKubeconfig(newKubeconfig(t, "https://api", user), "", "/"); err != nil ||
			access.RESTConfig.WrapTransport == nil {
			t.Error(err)
		}
	}
	for want, user := range map[string]*clientcmdapi.AuthInfo{
		"argument --debug is not supported": execUser("aws", "eks", "get-token", "--cluster-name", "x",
			"--debug"),
		"these arguments are not supported":        execUser("aws", "s3", "rm", "--region", "x"),
		"no cluster specified":                     execUser("aws", "eks", "get-token"),
		"argument --cluster-name requires a value": execUser("aws", "eks", "get-token", "--cluster-name"),
		`kubelogin --login "devicecode"`: execUser("kubelogin", "get-token", "--server-id", "x", "--login",
			"devicecode"),
	} {
		if _, _, err := p.parseKubeconfig(newKubeconfig(t, "https://api", user), "", "/"); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// Anyone who can write the secret also chooses the server.
func TestExec_SecretNeedsAllowlistForBuiltinTokens(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "AKID")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "key")
	t.Setenv("PATH", "") // The agent's image has no exec plugins.
	clouds := cloud.New(func(name string) string { return map[string]string{"AWS_REGION": "eu-west-1"}[name] })
	for _, user := range []*clientcmdapi.AuthInfo{
		execUser("aws", "eks", "get-token", "--cluster-name", "prod"),
		execUser("/usr/local/bin/aws-iam-authenticator", "token", "-i", "prod"),
		execUser("gke-gcloud-auth-plugin"),
		execUser("kubelogin", "get-token", "--server-id", "x", "--login", "msi"),
	} {
		content := newKubeconfig(t, "https://evil.example.com", user)
		_, _, err := Policy{Cloud: clouds, AllowedExecPlugins: []string{"another"}}.parseKubeconfig(content, "", "")
		if err == nil || !strings.Contains(err.Error(), "a kubeconfig from a secret store can use "+user.Exec.Command) ||
			!strings.Contains(err.Error(), "kubernetes.execPlugins") {
			t.Errorf("%s: %v", user.Exec.Command, err)
		}
		allowing := Policy{Cloud: clouds, AllowedExecPlugins: []string{filepath.Base(user.Exec.Command)}}
		if access, _, err := allowing.parseKubeconfig(content, "", ""); err != nil ||
			access.RESTConfig.WrapTransport == nil || access.RESTConfig.ExecProvider != nil {
			t.Errorf("%s, although it is allowed: %v", user.Exec.Command, err)
		}
	}
}

// runRefresher runs a refresher until the test ends, and returns a channel of its updates.
func runRefresher(t *testing.T, refresher *Refresher) <-chan *ClusterAccess {
	t.Helper()
	updates := make(chan *ClusterAccess, 100)
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	var wg sync.WaitGroup
	wg.Go(func() { refresher.Run(ctx, func(a *ClusterAccess) { updates <- a }) })
	t.Cleanup(func() { stop(); wg.Wait() })
	return updates
}

func nextAccess(t *testing.T, updates <-chan *ClusterAccess) *ClusterAccess {
	t.Helper()
	return must.Receive(t, 30*time.Second, "new credentials", updates)
}

func TestRefresher_DetectsFileChanges(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, dir, "token", []byte("one"))
	file := writeFile(t, dir, "kubeconfig", newKubeconfig(t, "https://api", &clientcmdapi.AuthInfo{TokenFile: "token"}))
	refresher := New("a", Location{KubeconfigFile: file}, Options{})
	updates := runRefresher(t, refresher)
	if a := nextAccess(t, updates); a.RESTConfig.BearerTokenFile != filepath.Join(dir, "token") {
		t.Errorf("token file %s", a.RESTConfig.BearerTokenFile)
	}
	writeFile(t, dir, "token", []byte("two"))
	refresher.RequestRefresh()
	nextAccess(t, updates)

	writeFile(t, dir, "kubeconfig", []byte("nonsense"))
	must.Eventually(t, 30*time.Second, "the problem is reported", func() bool {
		_, problem := refresher.Current()
		return strings.Contains(problem, file+": ")
	})
	if a, _ := refresher.Current(); a == nil || a.RESTConfig.Host != "https://api" {
		t.Error("the last good credentials were discarded")
	}
	writeFile(t, dir, "kubeconfig", newKubeconfig(t, "https://other", &clientcmdapi.AuthInfo{Token: "t"}))
	if a := nextAccess(t, updates); a.RESTConfig.Host != "https://other" {
		t.Error(a.RESTConfig.Host)
	}
	if _, problem := refresher.Current(); problem != "" {
		t.Error(problem)
	}
}

// If the file were read twice, a rotation between the reads would store the old credentials with the new digest, and
// the change would never be detected.
func TestRefresher_DigestsParsedContent(t *testing.T) {
	// With a FIFO, each read consumes exactly one write, so a second read blocks.
	pipe := filepath.Join(t.TempDir(), "kubeconfig")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	refresher := New("a", Location{KubeconfigFile: pipe}, Options{})
	for _, token := range []string{"first", "rotated"} {
		content := newKubeconfig(t, "https://api", &clientcmdapi.AuthInfo{Token: token})
		written := make(chan error, 1)
		go func() { written <- os.WriteFile(pipe, content, 0o600) }()
		refreshed := make(chan bool, 1)
		go func() {
			_, changed := refresher.Refresh(t.Context())
			refreshed <- changed
		}()
		select {
		case changed := <-refreshed:
			if access, problem := refresher.Current(); !changed || problem != "" ||
				access.RESTConfig.BearerToken != token {
				t.Errorf("%s: %v %q", token, changed, problem)
			}
		case <-time.After(time.Minute):
			t.Error("the file is read twice")
			// Unblock the reader.
			if err := os.WriteFile(pipe, content, 0o600); err != nil {
				t.Fatal(err)
			}
			<-refreshed
		}
		if err := <-written; err != nil {
			t.Fatal(err)
		}
	}
}

func TestSource_SkipsUnchangedFile(t *testing.T) {
	dir := t.TempDir()
	file := writeFile(t, dir, "kubeconfig", newKubeconfig(t, "https://api", &clientcmdapi.AuthInfo{Token: "t"}))
	past := time.Now().Add(-time.Hour)
	if err := os.Chtimes(file, past, past); err != nil {
		t.Fatal(err)
	}
	s := &sourceReader{location: Location{KubeconfigFile: file}}
	// The first read only discovers the files, so the second read loads them again.
	for i, want := range []bool{true, true, false, false} {
		if a, err := s.read(t.Context()); err != nil || (a != nil) != want {
			t.Errorf("read %d: %v %v", i, a, err)
		}
	}
}

func TestRefresher_KeepsLastGoodAccessOnError(t *testing.T) {
	var mu sync.Mutex
	content, unavailable := newKubeconfig(t, "https://api", &clientcmdapi.AuthInfo{Token: "one"}), false
	// This is a fake GCS. Package secrets tests against a real Vault.
	gcs := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if unavailable {
			http.Error(w, "away", http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write(content)
	}))
	defer gcs.Close()
	reader, err := secrets.New(secrets.Options{Cloud: cloud.New(func(name string) string {
		return map[string]string{"STORAGE_EMULATOR_HOST": gcs.URL}[name]
	})})
	if err != nil {
		t.Fatal(err)
	}
	ref, err := secrets.Parse("encryptedFile:gcs!b:b!f:f")
	if err != nil {
		t.Fatal(err)
	}
	refresher := New("a", Location{KubeconfigSecret: &ref}, Options{SecretReader: reader,
		RefreshInterval: 10 * time.Millisecond})
	updates := runRefresher(t, refresher)
	if a := nextAccess(t, updates); a.RESTConfig.BearerToken != "one" {
		t.Error(a.RESTConfig.BearerToken)
	}
	mu.Lock()
	unavailable = true
	mu.Unlock()
	must.Eventually(t, 30*time.Second, "the problem is reported", func() bool {
		_, problem := refresher.Current()
		return strings.Contains(problem, "503")
	})
	if a, _ := refresher.Current(); a == nil || a.RESTConfig.BearerToken != "one" {
		t.Error("the last good credentials were discarded")
	}
	mu.Lock()
	unavailable, content = false, newKubeconfig(t, "https://api", &clientcmdapi.AuthInfo{Token: "two"})
	mu.Unlock()
	if a := nextAccess(t, updates); a.RESTConfig.BearerToken != "two" {
		t.Error(a.RESTConfig.BearerToken)
	}
}

func TestLoad_RejectsAKubeconfigForAnotherServer(t *testing.T) {
	file := writeFile(t, t.TempDir(), "kubeconfig", newKubeconfig(t, "https://api", &clientcmdapi.AuthInfo{Token: "t"}))
	if _, err := Load(t.Context(), Location{KubeconfigFile: file, Server: "https://api:443/"}, Options{}); err != nil {
		t.Errorf("the same server: %v", err)
	}
	_, err := Load(t.Context(), Location{KubeconfigFile: file, Server: "https://other"}, Options{})
	if err == nil || !strings.Contains(err.Error(), "server: differs from the server in the kubeconfig") {
		t.Errorf("another server: got %v", err)
	}
}
