package plugin

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
)

// newSelfSignedCert returns a self-signed certificate with the given common name. The test decides whether to trust it.
func newSelfSignedCert(t *testing.T, name string) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
		NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// startTLSServer starts a server with TLS. identify maps the common name of a client certificate to an identity.
func startTLSServer(t *testing.T, accounts call.Accounts, identify func(name string) (identity.Identity, error),
	clientCerts ...tls.Certificate) (*testEndpoint, *Server) {
	t.Helper()
	serverCert := newSelfSignedCert(t, "bridge")
	s, err := New(Options{Address: "0.0.0.0:0", Accounts: accounts, Status: func() Status {
		return Status{Version: "v1"}
	}, Metrics: prometheus.NewRegistry(), Log: slog.New(slog.DiscardHandler),
		RemoteAuth: &RemoteAuth{TLS: identity.PluginTLSConfig(func() (*tls.Certificate, error) {
			return &serverCert, nil
		}), Identify: func(_ context.Context, chain []*x509.Certificate) (identity.Identity, error) {
			name := ""
			if len(chain) > 0 {
				name = chain[0].Subject.CommonName
			}
			return identify(name)
		}}})
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(ctx, listener) }()
	pool := x509.NewCertPool()
	leaf, _ := x509.ParseCertificate(serverCert.Certificate[0])
	pool.AddCert(leaf)
	e := &testEndpoint{t: t, url: "https://" + listener.Addr().String(),
		client: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool,
			Certificates: clientCerts}}}}
	e.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("serve: %v", err)
		}
		e.client.CloseIdleConnections()
	})
	t.Cleanup(e.stop)
	return e, s
}

// rejectionCount returns the number of rejected calls.
func rejectionCount(t *testing.T, s *Server) float64 {
	t.Helper()
	families, err := s.opts.Metrics.(*prometheus.Registry).Gather()
	if err != nil || len(families) == 0 || families[0].GetName() != "fairlead_bridge_plugin_refused_total" {
		t.Fatal(families, err)
	}
	return families[0].GetMetric()[0].GetCounter().GetValue()
}

func acceptOnlyPlugin(name string) (identity.Identity, error) {
	if name != "plugin" {
		return identity.Identity{}, &identity.AuthError{Reason: "not the plugin: " + name}
	}
	return identity.Identity{Name: "plugin certificate", ExpiresAt: time.Now().Add(time.Hour)}, nil
}

func TestRemoteAuth_RequiresPluginCertificate(t *testing.T) {
	for name, c := range map[string]struct {
		show   []tls.Certificate
		status int
		text   string
	}{
		"the plugin":     {[]tls.Certificate{newSelfSignedCert(t, "plugin")}, 200, `"version":"v1"`},
		"another one":    {[]tls.Certificate{newSelfSignedCert(t, "other")}, 401, "not the plugin: other"},
		"no certificate": {nil, 401, "not the plugin: "},
	} {
		e, s := startTLSServer(t, newFakeRegistry(), acceptOnlyPlugin, c.show...)
		r := e.newRequest(t.Context(), "POST", "GetStatus", "application/json", []byte("{}"))
		r.Host = "fairlead-bridge.spinnaker"
		response := e.send(r)
		body, _ := io.ReadAll(response.Body)
		if response.StatusCode != c.status || !strings.Contains(string(body), c.text) {
			t.Errorf("%s: %d %s", name, response.StatusCode, body)
		}
		if n := rejectionCount(t, s); (n == 0) != (c.status == 200) {
			t.Errorf("%s: %v refusals counted", name, n)
		}
		if soon := strings.Contains(s.callTracker.ExpiryWarning(), "expires at"); soon != (c.status == 200) {
			t.Errorf("%s: problem %q", name, s.callTracker.ExpiryWarning())
		}
	}
	// Plain HTTP cannot bypass TLS.
	e, _ := startTLSServer(t, newFakeRegistry(), acceptOnlyPlugin)
	if response, err := http.Get(strings.Replace(e.url, "https", "http", 1)); err == nil {
		if _ = response.Body.Close(); response.StatusCode != 400 {
			t.Errorf("plain HTTP: %s", response.Status)
		}
	}
}

func TestRemoteAuth_ClosesStreamsOfInvalidIdentity(t *testing.T) {
	for name, c := range map[string]struct {
		identity func(end chan struct{}, revoked *atomic.Bool) identity.Identity
		say      string
	}{
		"its token is revoked": {func(end chan struct{}, _ *atomic.Bool) identity.Identity {
			return identity.Identity{Name: "certificate x", Invalidated: end}
		}, "certificate x was revoked"},
		"a list revokes it": {func(_ chan struct{}, revoked *atomic.Bool) identity.Identity {
			return identity.Identity{Revalidate: func() error {
				if revoked.Load() {
					return &identity.AuthError{Reason: "on the list"}
				}
				return nil
			}}
		}, "on the list"},
		"it expires": {func(chan struct{}, *atomic.Bool) identity.Identity {
			return identity.Identity{Name: "certificate y", ExpiresAt: time.Now().Add(10 * time.Millisecond)}
		}, "certificate y has expired"},
	} {
		end, revoked := make(chan struct{}), &atomic.Bool{}
		e, _ := startTLSServer(t, newFakeRegistry(newAccount("a")), func(string) (identity.Identity, error) {
			return c.identity(end, revoked), nil
		})
		response := e.stream(t.Context(), "WatchAccounts", map[string]any{})
		readFrame(t, response.Body)
		close(end)
		revoked.Store(true)
		f := readFrame(t, response.Body)
		for !f.end {
			f = readFrame(t, response.Body)
		}
		if f.Error == nil || f.Error.Code != "unavailable" || !strings.Contains(f.Error.Message, c.say) {
			t.Errorf("%s: %+v", name, f.Error)
		}
	}
}

func TestIdentityCheck_CancelsOperationsOfRevokedButNotOfExpiredCertificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isRevoked atomic.Bool
		ctx, stop := withIdentityCheck(t.Context(), identity.Identity{ExpiresAt: time.Now(), Revalidate: func() error {
			if isRevoked.Load() {
				return io.EOF
			}
			return nil
		}}, false)
		defer stop()
		for _, want := range []bool{false, true} {
			isRevoked.Store(want)
			time.Sleep(2 * identityCheckInterval)
			if got := ctx.Err() != nil; got != want {
				t.Errorf("revoked %t: got canceled %t", want, got)
			}
		}
	})
}

func TestCertificateExpiry_IgnoresCallerWithoutExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker, expiresAt := NewCallTracker(), time.Now().Add(time.Hour)
		tracker.recordExpiry(identity.Identity{Name: "expiring", ExpiresAt: expiresAt})
		tracker.recordExpiry(identity.Identity{Name: "permanent"})
		if got := tracker.CertificateExpiry(); !got.Equal(expiresAt) {
			t.Errorf("got %s, want %s", got, expiresAt)
		}
	})
}
