package session

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/fakeproxy"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	proxyUser     = `CORP\svc@eu`
	proxyPassword = "p:@ss/$w0rd#%"
	proxyLogin    = proxyUser + ":" + proxyPassword
)

func proxyURL(scheme string, p *fakeproxy.Proxy) string {
	return (&url.URL{Scheme: scheme, User: url.UserPassword(proxyUser, proxyPassword), Host: p.Address}).String()
}

func setProxy(t *testing.T, value string) {
	t.Setenv("HTTPS_PROXY", value)
	t.Setenv("NO_PROXY", "")
	t.Setenv("no_proxy", "")
}

func useProxy(cfg *Config, _ *fakeBackend) { cfg.NoProxy = false }

// expectProblem waits for the agent's first failure, and checks that its readiness check and its log explain it.
func (a *testAgent) expectProblem(wants ...string) {
	a.t.Helper()
	var problem string
	must.Eventually(a.t, waitTimeout, "a failed connection", func() bool {
		problem = a.ReadinessChecks()[0].Problem
		return problem != "" && strings.Contains(a.log.String(), "not connected to a bridge") &&
			problem != "not connected yet"
	})
	log := a.log.String()
	for _, want := range wants {
		if !strings.Contains(problem, want) || !strings.Contains(log, want) {
			a.t.Errorf("the readiness check or the log lacks %q: %s", want, problem)
		}
	}
	for _, secret := range []string{"w0rd", base64.StdEncoding.EncodeToString([]byte(proxyLogin)), "<html>"} {
		if strings.Contains(problem+log, secret) {
			a.t.Errorf("the readiness check or the log contains %q", secret)
		}
	}
}

func TestDial_ConnectsThroughProxy(t *testing.T) {
	for _, scheme := range []string{"socks5", "socks5h", "http", ""} {
		t.Run(scheme, func(t *testing.T) {
			b := newFakeBridge(t)
			p := fakeproxy.Start(t, fakeproxy.Options{Target: b.address, Login: proxyLogin,
				SOCKS: strings.HasPrefix(scheme, "socks")})
			setProxy(t, strings.TrimPrefix(proxyURL(scheme, p), "//"))
			address := fakeproxy.ProxiedAddress(b.address)
			startAgent(t, address, useProxy)
			b.nextSession().sendWelcome(1 << 20)
			if got := p.Requested(); !slices.Equal(got, []string{address}) {
				t.Errorf("tunnels = %v, want one to %s", got, address)
			}
		})
	}
}

func TestDial_UsesProxyForDrainAddress(t *testing.T) {
	first, second := newFakeBridge(t), newFakeBridge(t)
	p := fakeproxy.Start(t, fakeproxy.Options{Target: second.address, SOCKS: true})
	setProxy(t, "socks5://"+p.Address)
	startAgent(t, first.address, useProxy)
	session, next := first.nextSession(), fakeproxy.ProxiedAddress(second.address)
	session.sendWelcome(1 << 20)
	session.send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Drain{Drain: &linkv1.Drain{Addresses: []string{next}}}})
	second.nextSession().receiveHello()
	if got := p.Requested(); !slices.Equal(got, []string{next}) {
		t.Errorf("tunnels = %v, want one to %s", got, next)
	}
}

func TestNew_RejectsInvalidProxyUnlessIgnored(t *testing.T) {
	setProxy(t, "http://svc:p%ssw0rd@127.0.0.1:3128")
	cfg := Config{Address: "LOCALHOST:9091", Plaintext: true, AgentInfo: &linkv1.Agent{Instance: "i", Name: "agent"}}
	if _, err := New(cfg, nil); err == nil || !strings.Contains(err.Error(), "HTTPS_PROXY") ||
		strings.Contains(err.Error(), "w0rd") {
		t.Errorf("err = %v, want an error that names HTTPS_PROXY without its password", err)
	}
	cfg.NoProxy = true
	_, err := New(cfg, nil)
	must.NoError(t, err)
}

func TestDial_ExplainsProxyFailure(t *testing.T) {
	for name, c := range map[string]struct {
		scheme  string
		options fakeproxy.Options
		wants   []string
	}{
		"407": {"http", fakeproxy.Options{Login: "other:login"},
			[]string{"HTTP 407", "user name and password"}},
		"403":            {"http", fakeproxy.Options{Status: 403}, []string{"HTTP 403", "allow CONNECT to LOCALHOST:9091"}},
		"502":            {"http", fakeproxy.Options{Status: 502}, []string{"HTTP 502", "cannot reach LOCALHOST:9091"}},
		"503":            {"http", fakeproxy.Options{Status: 503}, []string{"HTTP 503", "cannot reach LOCALHOST:9091"}},
		"504":            {"http", fakeproxy.Options{Status: 504}, []string{"HTTP 504", "cannot reach LOCALHOST:9091"}},
		"needs https":    {"http", fakeproxy.Options{TLS: true}, []string{"did not respond with HTTP", "https://"}},
		"needs http":     {"https", fakeproxy.Options{}, []string{"does not accept TLS", "http://"}},
		"needs socks5":   {"http", fakeproxy.Options{SOCKS: true}, []string{"did not respond with HTTP", "socks5://"}},
		"is not SOCKS":   {"socks5", fakeproxy.Options{}, []string{"did not respond with SOCKS5", "http://"}},
		"SOCKS password": {"socks5", fakeproxy.Options{SOCKS: true, Login: "a:b"}, []string{"user name and password"}},
		"untrusted":      {"https", fakeproxy.Options{TLS: true}, []string{"is not trusted", "SSL_CERT_FILE"}},
	} {
		t.Run(name, func(t *testing.T) {
			p := fakeproxy.Start(t, c.options)
			setProxy(t, proxyURL(c.scheme, p))
			startAgent(t, "LOCALHOST:9091", useProxy).
				expectProblem(append(c.wants, "the proxy "+c.scheme+"://"+p.Address, "HTTPS_PROXY")...)
		})
	}
	t.Run("web server", func(t *testing.T) {
		web := httptest.NewServer(nil)
		t.Cleanup(web.Close)
		setProxy(t, proxyURL("http", fakeproxy.Start(t, fakeproxy.Options{Target: web.Listener.Addr().String()})))
		startAgent(t, "LOCALHOST:9091", func(c *Config, b *fakeBackend) {
			useProxy(c, b)
			c.Plaintext = false
		}).expectProblem("does not accept TLS", "outbound proxy")
	})
	t.Run("unreachable", func(t *testing.T) {
		stopped := "http://" + unreachable.Address(t)
		setProxy(t, stopped)
		startAgent(t, "LOCALHOST:9091", useProxy).expectProblem("the proxy "+stopped, "is unreachable", "NO_PROXY")
	})
}

// startFakeBalancer runs a TLS server with a certificate from ca, and returns its address.
func startFakeBalancer(t *testing.T, ca *testCA, protocols []string, handler http.HandlerFunc) string {
	server := httptest.NewUnstartedServer(handler)
	server.EnableHTTP2 = slices.Contains(protocols, "h2")
	server.TLS = &tls.Config{NextProtos: protocols,
		Certificates: []tls.Certificate{ca.issueLeaf(t, time.Now().Add(time.Hour), true, "bridge.example")}}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func trusting(trust TLSTrust) func(*Config, *fakeBackend) {
	trust.ServerName = "bridge.example"
	return func(cfg *Config, _ *fakeBackend) {
		cfg.Plaintext, cfg.Trust = false, trust
		cfg.Backoff.BaseDelay, cfg.Backoff.MaxDelay = time.Hour, time.Hour
	}
}

func TestDial_ExplainsLoadBalancerFailure(t *testing.T) {
	ca, inspector := newTestCA(t), newTestCA(t)
	h2, pinned := []string{"h2"}, trusting(TLSTrust{CAPin: ca.pin()})
	respond := func(status int) string {
		return startFakeBalancer(t, ca, h2, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, "<html>Sign in</html>")
		})
	}
	plainHTTP := fakeproxy.Serve(t, func(conn net.Conn) {
		fmt.Fprint(conn, "HTTP/1.1 400 Bad Request\r\n\r\n")
		_, _ = io.Copy(io.Discard, conn)
	})
	// A listener that expects the PROXY protocol closes a connection that starts with anything else.
	closing := fakeproxy.Serve(t, func(conn net.Conn) { _, _ = conn.Read(make([]byte, 1)) })
	for name, c := range map[string]struct {
		address string
		edit    func(*Config, *fakeBackend)
		wants   []string
	}{
		"inspection with a pin": {startFakeBalancer(t, inspector, h2, nil), pinned,
			[]string{"does not match the pin", "issued by", "exempt", "clouddriver.tls.proxied"}},
		"inspection with a CA file": {startFakeBalancer(t, inspector, h2, nil),
			trusting(TLSTrust{CAFile: ca.writePEM(t)}), []string{"issued by", "exempt", "clouddriver.tls.cacertFile"}},
		"HTTP/1.1 only": {startFakeBalancer(t, ca, []string{"http/1.1"}, nil), pinned,
			[]string{"does not support HTTP/2", "enable HTTP/2"}},
		"no ALPN": {startFakeBalancer(t, ca, []string{}, nil), pinned,
			[]string{"does not support HTTP/2", "enable HTTP/2"}},
		"HTTP/1.1 without TLS":       {plainHTTP, nil, []string{"does not support HTTP/2", "enable HTTP/2"}},
		"no TLS":                     {plainHTTP, pinned, []string{"does not accept TLS", "clouddriver.grpc"}},
		"PROXY protocol":             {closing, pinned, []string{"closed the connection", "PROXY protocol"}},
		"PROXY protocol without TLS": {closing, nil, []string{"closed the connection", "PROXY protocol"}},
		"web page":                   {respond(200), pinned, []string{"HTTP 200", "instead of gRPC", "route"}},
		"redirect":                   {respond(302), pinned, []string{"HTTP 302", "redirect", "login"}},
		"no route":                   {respond(404), pinned, []string{"HTTP 404", "/fairlead.agent.v1.AgentService/"}},
		"no backend":                 {respond(503), pinned, []string{"HTTP 503", "cannot reach a bridge"}},
	} {
		t.Run(name, func(t *testing.T) { startAgent(t, c.address, c.edit).expectProblem(c.wants...) })
	}
}
