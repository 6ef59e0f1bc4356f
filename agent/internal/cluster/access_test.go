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
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
)

// echo is a server over TLS that answers with the credentials it was shown, and refuses those that are revoked: what an
// API server does with them.
func echo(t *testing.T, revoked *atomic.Value) (server *httptest.Server, ca []byte) {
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

func access(server string, ca []byte, token string) *credentials.Access {
	return &credentials.Access{Config: &rest.Config{Host: server, BearerToken: token,
		TLSClientConfig: rest.TLSClientConfig{CAData: ca}}, Namespace: "default"}
}

// shown asks with an account's credentials, and returns what the server saw.
func shown(ctx context.Context, c *Cluster) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.Server()+"/api", nil)
	if err != nil {
		return "", err
	}
	answer, err := c.connection.routes.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = answer.Body.Close() }()
	body, err := io.ReadAll(answer.Body)
	return string(body), err
}

func made(t *testing.T, account config.Account, o Options) *Cluster {
	t.Helper()
	account.Name = "acct"
	c, err := New(account, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestOtherCredentialsForTheSameServerTakeOver(t *testing.T) {
	var revoked atomic.Value
	server, ca := echo(t, &revoked)
	refused := 0
	c := made(t, config.Account{}, Options{Access: access(server.URL, ca, "one"), OnUnauthorized: func() { refused++ }})
	if got, err := shown(t.Context(), c); err != nil || got != "one" {
		t.Fatal(got, err)
	}
	revoked.Store("one")
	if _, err := shown(t.Context(), c); err != nil || refused != 1 {
		t.Errorf("%d rejections were reported, %v", refused, err)
	}
	for range maxPreviousRoutes + 3 {
		if err := c.UpdateCredentials(access(server.URL, ca, "two")); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := shown(t.Context(), c); err != nil || got != "two" || refused != 1 {
		t.Error(got, err, refused)
	}
	if n := len(c.connection.routes.previous); n > maxPreviousRoutes {
		t.Errorf("%d previous routes are kept", n)
	}
	err := c.UpdateCredentials(access("https://other.example.com", ca, "three"))
	if !errors.Is(err, ErrDifferentServer) || !strings.Contains(err.Error(), "https://other.example.com, not "+
		server.URL) {
		t.Error(err)
	}
	if err := c.UpdateCredentials(access(server.URL, []byte("no certificate"), "three")); err == nil ||
		strings.Contains(err.Error(), "three") {
		t.Error(err)
	}
	if got, err := shown(t.Context(), c); err != nil || got != "two" {
		t.Error("a rejected update took effect:", got, err)
	}
}

func TestTLSIsAsTheAccountSays(t *testing.T) {
	server, ca := echo(t, nil)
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
		a := access(server.URL, ca, "token")
		c.edit(a.Config)
		cluster, err := New(config.Account{Name: "acct", Insecure: c.account.Insecure}, Options{Access: a})
		if err == nil {
			_, err = shown(t.Context(), cluster)
			cluster.Close()
		}
		if (err == nil) != c.works {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTheProxyOfAKubeconfigIsUsedWhateverIsSaidOfTheEnvironments(t *testing.T) {
	server, ca := echo(t, nil)
	var passed atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		passed.Add(1)
		there, err := net.Dial("tcp", r.Host)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		here, _, err := w.(http.Hijacker).Hijack()
		if err != nil {
			_ = there.Close()
			return
		}
		_, _ = io.WriteString(here, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(there, here); _ = there.Close() }()
		go func() { _, _ = io.Copy(here, there); _ = here.Close() }()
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
		passed.Store(0)
		c.options.Access = access(server.URL, ca, "token")
		c.options.Access.Config.Proxy = http.ProxyURL(address)
		cluster := made(t, c.account, c.options)
		if got, err := shown(t.Context(), cluster); err != nil || got != "token" || passed.Load() == 0 {
			t.Errorf("%s: %q %v, %d connections through the proxy", name, got, err, passed.Load())
		}
		cluster.Close()
	}
}

func TestTheEnvironmentsProxyIsUsedUnlessTheAccountSaysNo(t *testing.T) {
	for _, ignored := range []bool{false, true} {
		for name, c := range map[string]struct {
			account config.Account
			options Options
		}{"account": {account: config.Account{NoProxy: ignored}}, "all": {options: Options{NoProxy: ignored}}} {
			c.options.Access = access("https://api.example.com", nil, "token")
			if base := made(t, c.account,
				c.options).connection.routes.current.Load().baseTransport; (base.Proxy == nil) != ignored {
				t.Errorf("noProxy %t of the %s: uses the environment's proxy: %t", ignored, name, base.Proxy != nil)
			}
		}
	}
}

func TestTheNamespaceOfOtherCredentialsCountsFromTheNextOperationOn(t *testing.T) {
	server, ca := echo(t, nil)
	c := made(t, config.Account{}, Options{Access: access(server.URL, ca, "token")})
	before := c.Client(t.Context())
	other := access(server.URL, ca, "token")
	other.Namespace = "team-a"
	if err := c.UpdateCredentials(other); err != nil {
		t.Fatal(err)
	}
	if was, is := before.Namespace(), c.Client(t.Context()).Namespace(); was != "default" || is != "team-a" {
		t.Errorf("an operation that had begun has %q, the next one %q", was, is)
	}
}

func TestCompressionIsDisabledWhereTheKubeconfigSaysSo(t *testing.T) {
	var asked atomic.Value
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter,
		r *http.Request) {
		asked.Store(r.Header.Get("Accept-Encoding"))
	}))
	defer server.Close()
	for _, disabled := range []bool{false, true} {
		a := access(server.URL, nil, "token")
		a.Config.DisableCompression = disabled
		c := made(t, config.Account{Insecure: true}, Options{Access: a})
		if _, err := shown(t.Context(), c); err != nil || (asked.Load() == "") != disabled {
			t.Errorf("disable-compression: %t: Accept-Encoding is %q, %v", disabled, asked.Load(), err)
		}
		c.Close()
	}
}

func TestAClusterIsKnownByItsAuthoritiesElseByItsAddress(t *testing.T) {
	server, ca := echo(t, nil)
	one := made(t, config.Account{}, Options{Access: access(server.URL, ca, "a")}).Identity()
	again := made(t, config.Account{},
		Options{Access: access("https://another-address.example.com", append(append([]byte(nil), ca...), ca...),
			"b")}).Identity()
	if len(one) != 1 || !strings.HasPrefix(one[0], "ca:") || len(again) != 1 || one[0] != again[0] {
		t.Errorf("%v %v", one, again)
	}
	if got := made(t, config.Account{Insecure: true},
		Options{Access: access(server.URL, ca, "a")}).Identity(); len(got) != 1 || got[0] != "host:"+server.URL {
		t.Error(got)
	}
}

func TestAClusterSaysWhoItIsHoweverItIsReached(t *testing.T) {
	for _, insecure := range []bool{false, true} {
		b := prepare(t, plane(t), func(a *config.Account, _ *api.Config) { a.Insecure = insecure })
		first, err := b.admin.Resource(namespaceResource).Get(t.Context(), "kube-system", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		before, told := b.cluster.Identity(), make(chan struct{}, 10)
		b.cluster.onIdentified = func() { told <- struct{}{} }
		b.run()
		<-told
		if got := b.cluster.Identity(); !slices.Equal(got,
			append(slices.Clone(before), "uid:"+string(first.GetUID()))) || len(before) != 1 {
			t.Errorf("before %v, then %v", before, got)
		}
	}
}

// The servers are the test's own: no real one changes its cluster.
func TestAClusterThatIsAnotherOrAnEarlierOneIsNoticed(t *testing.T) {
	const list, one = `{"metadata":{"resourceVersion":"%s"},"items":[{"metadata":{"uid":"%s"}}]}`,
		`{"metadata":{"uid":"%s"}}`
	for name, test := range map[string]struct {
		answers []string // "": the server fails
		want    int      // the answer after which it is noticed; -1: never
	}{
		"same cluster": {[]string{fmt.Sprintf(list, "100", "a"), fmt.Sprintf(list, "100", "a"),
			fmt.Sprintf(list, "101", "a")}, -1},
		"different cluster": {[]string{fmt.Sprintf(list, "100", "a"), "", fmt.Sprintf(list, "200", "b"),
			fmt.Sprintf(list, "300", "c")}, 2},
		"restored to an earlier state": {[]string{fmt.Sprintf(list, "100", "a"), fmt.Sprintf(list, "90", "a")}, 1},
		"non-numeric revisions":        {[]string{fmt.Sprintf(list, "x100", "a"), fmt.Sprintf(list, "x90", "a")}, -1},
		"no list permission":           {[]string{fmt.Sprintf(one, "a"), fmt.Sprintf(one, "b")}, 1},
		"no permissions":               {[]string{"", "", fmt.Sprintf(list, "1", "a")}, -1},
	} {
		t.Run(name, func(t *testing.T) {
			var answer string
			server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if lists := r.URL.Path == "/api/v1/namespaces"; answer == "" ||
					lists != strings.Contains(answer, "items") {
					w.WriteHeader(http.StatusForbidden)
					return
				}
				_, _ = io.WriteString(w, answer)
			}))
			defer server.Close()
			noticed := 0
			c := made(t, config.Account{Insecure: true}, Options{Access: access(server.URL, nil, "a"),
				OnReplaced: func() { noticed++ }})
			defer c.Close()
			r, at := &watchManager{cluster: c}, -1
			for i := range test.answers {
				answer = test.answers[i]
				r.checkIdentity(t.Context())
				if noticed > 0 && at < 0 {
					at = i
				}
			}
			if at != test.want || noticed > 1 {
				t.Errorf("detected after response %d, %d times, want %d", at, noticed, test.want)
			}
			if next := made(t, config.Account{Insecure: true},
				Options{Access: access(server.URL, nil, "a")}); next.InheritIdentity(c) != (at < 0) {
				t.Error("wrong InheritIdentity result, want", at < 0)
			}
		})
	}
}
