package cluster

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
)

// newTokenEchoServer starts a TLS server that responds with the request's bearer token, or with 401 if the token is
// revoked.
func newTokenEchoServer(t *testing.T, revoked *atomic.Value) (server *httptest.Server, ca []byte) {
	t.Helper()
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		if revoked != nil && revoked.Load() == token {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		_, _ = io.WriteString(w, token)
	}))
	t.Cleanup(s.Close)
	return s, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
}

func newAccess(server string, ca []byte, token string) *credentials.ClusterAccess {
	return &credentials.ClusterAccess{RESTConfig: &rest.Config{Host: server, BearerToken: token,
		TLSClientConfig: rest.TLSClientConfig{CAData: ca}}, DefaultNamespace: "default"}
}

// receivedToken sends a request with the account's credentials and returns the token that the server received.
func receivedToken(ctx context.Context, c *Cluster) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.Server()+"/api", nil)
	if err != nil {
		return "", err
	}
	response, err := c.connection.transports.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

func newTestCluster(t *testing.T, account config.Account, opts Options) *Cluster {
	t.Helper()
	account.Name = "acct"
	c, err := New(account, opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestUpdateCredentials_SwitchesTransport(t *testing.T) {
	t.Parallel()
	var revoked atomic.Value
	server, ca := newTokenEchoServer(t, &revoked)
	rejections := 0
	c := newTestCluster(t, config.Account{}, Options{Access: newAccess(server.URL, ca, "one"), OnUnauthorized: func() {
		rejections++
	}})
	if got, err := receivedToken(t.Context(), c); err != nil || got != "one" {
		t.Fatal(got, err)
	}
	revoked.Store("one")
	if _, err := receivedToken(t.Context(), c); err != nil || rejections != 1 {
		t.Errorf("%d rejections were reported, %v", rejections, err)
	}
	for range maxPreviousTransports + 3 {
		if err := c.UpdateCredentials(newAccess(server.URL, ca, "two")); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := receivedToken(t.Context(), c); err != nil || got != "two" || rejections != 1 {
		t.Error(got, err, rejections)
	}
	if n := len(c.connection.transports.previousTransports); n > maxPreviousTransports {
		t.Errorf("%d previous routes are kept", n)
	}
	err := c.UpdateCredentials(newAccess("https://other.example.com", ca, "three"))
	if !errors.Is(err, ErrDifferentServer) || !strings.Contains(err.Error(), "https://other.example.com, not "+
		server.URL) {
		t.Error(err)
	}
	if err := c.UpdateCredentials(newAccess(server.URL, []byte("no certificate"), "three")); err == nil ||
		strings.Contains(err.Error(), "three") {
		t.Error(err)
	}
	if got, err := receivedToken(t.Context(), c); err != nil || got != "two" {
		t.Error("a rejected update took effect:", got, err)
	}
}

func TestCredentialedTransport_AppliesTLSSettings(t *testing.T) {
	t.Parallel()
	server, ca := newTokenEchoServer(t, nil)
	for name, c := range map[string]struct {
		account config.Account
		edit    func(*rest.Config)
		works   bool
	}{
		"trusted CA": {edit: func(*rest.Config) {}, works: true},
		"without":    {edit: func(r *rest.Config) { r.CAData = nil }},
		"insecure by the account": {account: config.Account{Insecure: true}, edit: func(r *rest.Config) {
			r.CAData = nil
		}, works: true},
		"insecure by the kubeconfig": {edit: func(r *rest.Config) { r.CAData, r.Insecure = nil, true }, works: true},
		"matching server name":       {edit: func(r *rest.Config) { r.ServerName = "example.com" }, works: true},
		"wrong server name":          {edit: func(r *rest.Config) { r.ServerName = "elsewhere.test" }},
		"missing CA file":            {edit: func(r *rest.Config) { r.CAData, r.CAFile = nil, "/nonexistent" }},
	} {
		a := newAccess(server.URL, ca, "token")
		c.edit(a.RESTConfig)
		cluster, err := New(config.Account{Name: "acct", Insecure: c.account.Insecure}, Options{Access: a})
		if err == nil {
			_, err = receivedToken(t.Context(), cluster)
			cluster.Close()
		}
		if (err == nil) != c.works {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCredentialedTransport_AlwaysUsesKubeconfigProxy(t *testing.T) {
	t.Parallel()
	server, ca := newTokenEchoServer(t, nil)
	var proxied atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		proxied.Add(1)
		upstream, err := net.Dial("tcp", r.Host)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		downstream, _, err := w.(http.Hijacker).Hijack()
		if err != nil {
			_ = upstream.Close()
			return
		}
		_, _ = io.WriteString(downstream, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(upstream, downstream); _ = upstream.Close() }()
		go func() { _, _ = io.Copy(downstream, upstream); _ = downstream.Close() }()
	}))
	t.Cleanup(proxy.Close)
	address, err := url.Parse(proxy.URL)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		account config.Account
		options Options
	}{
		"alone":                       {},
		"with noProxy of the account": {account: config.Account{NoProxy: true}},
		"with kubernetes.noProxy":     {options: Options{NoProxy: true}},
		"with both":                   {account: config.Account{NoProxy: true}, options: Options{NoProxy: true}},
	} {
		proxied.Store(0)
		c.options.Access = newAccess(server.URL, ca, "token")
		c.options.Access.RESTConfig.Proxy = http.ProxyURL(address)
		cluster := newTestCluster(t, c.account, c.options)
		if got, err := receivedToken(t.Context(), cluster); err != nil || got != "token" || proxied.Load() == 0 {
			t.Errorf("%s: %q %v, %d connections through the proxy", name, got, err, proxied.Load())
		}
		cluster.Close()
	}
}

func TestCredentialedTransport_UsesEnvironmentProxyUnlessDisabled(t *testing.T) {
	for _, ignored := range []bool{false, true} {
		for name, c := range map[string]struct {
			account config.Account
			options Options
		}{"account": {account: config.Account{NoProxy: ignored}}, "all": {options: Options{NoProxy: ignored}}} {
			c.options.Access = newAccess("https://api.example.com", nil, "token")
			if base := newTestCluster(t, c.account,
				c.options).connection.transports.current.Load().baseTransport; (base.Proxy == nil) != ignored {
				t.Errorf("noProxy %t of the %s: uses the environment's proxy: %t", ignored, name, base.Proxy != nil)
			}
		}
	}
}

func TestUpdateCredentials_ChangesNamespaceForNewOperations(t *testing.T) {
	t.Parallel()
	server, ca := newTokenEchoServer(t, nil)
	c := newTestCluster(t, config.Account{}, Options{Access: newAccess(server.URL, ca, "token")})
	before := c.Client(t.Context())
	other := newAccess(server.URL, ca, "token")
	other.DefaultNamespace = "team-a"
	if err := c.UpdateCredentials(other); err != nil {
		t.Fatal(err)
	}
	if oldNamespace, newNamespace := before.Namespace(), c.Client(t.Context()).Namespace(); oldNamespace != "default" ||
		newNamespace != "team-a" {
		t.Errorf("an operation that had begun has %q, the next one %q", oldNamespace, newNamespace)
	}
}

func TestCredentialedTransport_HonorsDisableCompression(t *testing.T) {
	var acceptEncoding atomic.Value
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter,
		r *http.Request) {
		acceptEncoding.Store(r.Header.Get("Accept-Encoding"))
	}))
	defer server.Close()
	for _, disabled := range []bool{false, true} {
		a := newAccess(server.URL, nil, "token")
		a.RESTConfig.DisableCompression = disabled
		c := newTestCluster(t, config.Account{Insecure: true}, Options{Access: a})
		if _, err := receivedToken(t.Context(), c); err != nil || (acceptEncoding.Load() == "") != disabled {
			t.Errorf("disable-compression: %t: Accept-Encoding is %q, %v", disabled, acceptEncoding.Load(), err)
		}
		c.Close()
	}
}

func TestIdentity_UsesCAOrAddress(t *testing.T) {
	t.Parallel()
	server, ca := newTokenEchoServer(t, nil)
	first := newTestCluster(t, config.Account{}, Options{Access: newAccess(server.URL, ca, "a")}).Identity()
	second := newTestCluster(t, config.Account{},
		Options{Access: newAccess("https://another-address.example.com", append(append([]byte(nil), ca...), ca...),
			"b")}).Identity()
	if len(first) != 1 || !strings.HasPrefix(first[0], "ca:") || len(second) != 1 || first[0] != second[0] {
		t.Errorf("%v %v", first, second)
	}
	if got := newTestCluster(t, config.Account{Insecure: true},
		Options{Access: newAccess(server.URL, ca, "a")}).Identity(); len(got) != 1 || got[0] != "host:"+server.URL {
		t.Error(got)
	}
}

func TestIdentity_IncludesClusterUID(t *testing.T) {
	t.Parallel()
	for _, insecure := range []bool{false, true} {
		f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) { a.Insecure = insecure })
		first, err := f.admin.Resource(namespaceResource).Get(t.Context(), "kube-system", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		before, identified := f.cluster.Identity(), make(chan struct{}, 10)
		f.cluster.onClusterIdentified = func() { identified <- struct{}{} }
		f.run()
		<-identified
		if got := f.cluster.Identity(); !slices.Equal(got,
			append(slices.Clone(before), "uid:"+string(first.GetUID()))) || len(before) != 1 {
			t.Errorf("before %v, then %v", before, got)
		}
	}
}

// This test uses stub servers, because a real API server cannot change its cluster.
func TestCheckIdentity_DetectsReplacedOrRestoredCluster(t *testing.T) {
	const list, one = `{"metadata":{"resourceVersion":"%s"},"items":[{"metadata":{"uid":"%s"}}]}`,
		`{"metadata":{"uid":"%s"}}`
	for name, test := range map[string]struct {
		answers []string // An empty response means 403.
		want    int      // Index of the response that triggers detection, or -1 for none.
	}{
		"same cluster": {[]string{fmt.Sprintf(list, "100", "a"), fmt.Sprintf(list, "100", "a"),
			fmt.Sprintf(list, "101", "a")}, -1},
		"different cluster": {[]string{fmt.Sprintf(list, "100", "a"), "", fmt.Sprintf(list, "200", "b"),
			fmt.Sprintf(list, "300", "c")}, 2},
		"restored to an earlier state": {[]string{fmt.Sprintf(list, "100", "a"), fmt.Sprintf(list, "90", "a")}, 1},
		"non-numeric revisions":        {[]string{fmt.Sprintf(list, "x100", "a"), fmt.Sprintf(list, "x90", "a")}, -1},
		"no list permission":           {[]string{fmt.Sprintf(one, "a"), fmt.Sprintf(one, "b")}, 1},
		"no permissions":               {[]string{"", "", fmt.Sprintf(list, "1", "a")}, -1},
		"restored during a denial":     {[]string{fmt.Sprintf(list, "100", "a"), "", fmt.Sprintf(list, "90", "a")}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			var response string
			server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if lists := r.URL.Path == "/api/v1/namespaces"; response == "" ||
					lists != strings.Contains(response, "items") {
					w.WriteHeader(http.StatusForbidden)
					return
				}
				_, _ = io.WriteString(w, response)
			}))
			defer server.Close()
			detections := 0
			c := newTestCluster(t, config.Account{Insecure: true}, Options{Access: newAccess(server.URL, nil, "a"),
				OnClusterReplaced: func() { detections++ }})
			defer c.Close()
			r, detectedAt := &watchManager{cluster: c}, -1
			for i := range test.answers {
				response = test.answers[i]
				r.checkIdentity(t.Context())
				if detections > 0 && detectedAt < 0 {
					detectedAt = i
				}
			}
			if detectedAt != test.want || detections > 1 {
				t.Errorf("detected after response %d, %d times, want %d", detectedAt, detections, test.want)
			}
			if next := newTestCluster(t, config.Account{Insecure: true},
				Options{Access: newAccess(server.URL, nil, "a")}); next.InheritIdentity(c) != (detectedAt < 0) {
				t.Error("wrong InheritIdentity result, want", detectedAt < 0)
			}
		})
	}
}

func TestUnauthorized_RepeatsRequestOnceWithNewCredentials(t *testing.T) {
	var requests atomic.Int64
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if requests.Add(1); r.Header.Get("Authorization") != "Bearer new" || string(body) != "manifest" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for _, source := range []string{"exec plugin", "file"} {
		for next, want := range map[string]int{"new": http.StatusOK, "revoked": http.StatusUnauthorized} {
			t.Run(source+"/"+next, func(t *testing.T) {
				var c *Cluster
				opts := Options{Access: newAccess(server.URL, ca, "old"),
					OnUnauthorized: func() { must.NoError(t, c.UpdateCredentials(newAccess(server.URL, ca, next))) }}
				if source == "exec plugin" {
					const version = "client.authentication.k8s.io/v1"
					const script = `token=$1; mkdir "$0/ran" 2>/dev/null && token=old
						printf '{"apiVersion":"%s","kind":"ExecCredential","status":{"token":"%s"}}' $2 $token`
					opts = Options{Access: newAccess(server.URL, ca, "")}
					opts.Access.RESTConfig.ExecProvider = &api.ExecConfig{APIVersion: version, Command: "sh",
						Args:            []string{"-c", script, t.TempDir(), next, version},
						InteractiveMode: api.NeverExecInteractiveMode}
				}
				c = newTestCluster(t, config.Account{}, opts)
				request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL,
					strings.NewReader("manifest"))
				must.NoError(t, err)
				response, err := c.connection.transports.RoundTrip(request)
				must.NoError(t, err)
				defer response.Body.Close()
				if n := requests.Swap(0); response.StatusCode != want || n != 2 {
					t.Errorf("got status %d after %d requests, want %d after 2", response.StatusCode, n, want)
				}
			})
		}
	}
}

func TestCredentialedTransport_RepeatsWriteOnlyAfterUnauthorized(t *testing.T) {
	t.Parallel()
	invariant.AtMostOnce(t)
	for name, test := range map[string]struct {
		status, wantRequests int
		err                  error
		isStreamed           bool
	}{
		"unauthorized":               {status: http.StatusUnauthorized, wantRequests: 2},
		"unauthorized streamed body": {status: http.StatusUnauthorized, isStreamed: true, wantRequests: 1},
		"forbidden":                  {status: http.StatusForbidden, wantRequests: 1},
		"server error":               {status: http.StatusInternalServerError, wantRequests: 1},
		"closed connection":          {err: net.ErrClosed, wantRequests: 1},
	} {
		requests := 0
		access := newAccess("https://"+unreachable.Address(t), nil, "token")
		access.RESTConfig.Wrap(func(http.RoundTripper) http.RoundTripper {
			return roundTripperFunc(func(*http.Request) (*http.Response, error) {
				requests++
				if test.err != nil {
					return nil, test.err
				}
				return &http.Response{StatusCode: test.status, Body: http.NoBody}, nil
			})
		})
		var body io.Reader = strings.NewReader("manifest")
		if test.isStreamed {
			body = io.NopCloser(body)
		}

		status, _, err := sendWrite(t, newTestCluster(t, config.Account{}, Options{Access: access}), body)
		if status != test.status || !errors.Is(err, test.err) || requests != test.wantRequests {
			t.Errorf("%s: got %d and %v after %d requests", name, status, err, requests)
		}
	}
}

func TestCertRotationTransport_RepeatsReadOnceAfterLocalClose(t *testing.T) {
	t.Parallel()
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	for name, test := range map[string]struct {
		err          error
		isCanceled   bool
		wantRequests int
	}{
		"closed locally":       {err: net.ErrClosed, wantRequests: 2},
		"closed by the server": {err: io.EOF, wantRequests: 1},
		"canceled":             {err: net.ErrClosed, isCanceled: true, wantRequests: 1},
	} {
		requests := 0
		rotating := certRotationTransport{roundTripperFunc(func(*http.Request) (*http.Response, error) {
			requests++
			return nil, test.err
		})}
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api", nil)
		if test.isCanceled {
			request = request.WithContext(canceled)
		}

		response, err := rotating.RoundTrip(request)
		if err == nil {
			must.NoError(t, response.Body.Close())
		}
		if !errors.Is(err, test.err) || requests != test.wantRequests {
			t.Errorf("%s: got %v after %d requests, want %d requests", name, err, requests, test.wantRequests)
		}
	}
}

func TestNew_RejectsUnusableCredentials(t *testing.T) {
	t.Parallel()
	server := "https://" + unreachable.Address(t)
	for name, restConfig := range map[string]*rest.Config{
		"invalid server":      {Host: server + "/%"},
		"unknown exec API":    {Host: server, ExecProvider: &api.ExecConfig{Command: "false", APIVersion: "v0"}},
		"token with password": {Host: server, BearerToken: "token", Username: "user", Password: "password"},
		"missing token file":  {Host: server, BearerTokenFile: filepath.Join(t.TempDir(), "missing")},
	} {
		c, err := New(config.Account{Name: "prod"}, Options{Access: &credentials.ClusterAccess{RESTConfig: restConfig}})
		if err == nil {
			c.Close()
			t.Errorf("%s: the credentials were accepted", name)
		}
	}
}
