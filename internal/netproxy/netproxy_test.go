package netproxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/fairlead/fairlead/internal/testing/fakeproxy"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// environment returns an Environment from pairs of names and values.
func environment(pairs ...string) *Environment {
	variables := map[string]string{}
	for pair := range slices.Chunk(pairs, 2) {
		variables[pair[0]] = pair[1]
	}
	return FromEnvironment(func(name string) string { return variables[name] })
}

func newProxy(t *testing.T, value string) *Proxy {
	t.Helper()
	proxy, err := environment("HTTPS_PROXY", value).ForAddress("bridge.example:9091")
	must.NoError(t, err)
	return proxy
}

func TestForAddress_SelectsProxy(t *testing.T) {
	const direct, bridge = "<nil>", "bridge.corp.example:9091"
	excluding := func(list string) []string { return []string{"HTTPS_PROXY", "p:1", "NO_PROXY", list} }
	for _, c := range []struct {
		variables     []string
		address, want string
	}{
		{nil, bridge, direct},
		{[]string{"HTTP_PROXY", "p:1"}, bridge, direct},
		{[]string{"https_proxy", "p:1"}, bridge, "http://p:1"},
		{[]string{"https_proxy", "p:1", "HTTPS_PROXY", "q:2"}, bridge, "http://q:2"},
		{[]string{"HTTPS_PROXY", "user:p@ss@p:1"}, bridge, "http://p:1"},
		{[]string{"HTTPS_PROXY", "HTTP://p/\n"}, bridge, "http://p:80"},
		{[]string{"HTTPS_PROXY", "https://[fd00::1]"}, bridge, "https://[fd00::1]:443"},
		{[]string{"HTTPS_PROXY", "socks5h://p"}, bridge, "socks5h://p:1080"},
		{[]string{"HTTPS_PROXY", "p:1", "no_proxy", "*"}, bridge, direct},
		{[]string{"HTTPS_PROXY", "ftp://p", "NO_PROXY", "corp.example"}, bridge, direct},
		{excluding(""), "127.0.0.1:9091", direct},
		{excluding("other.example, .corp.example"), bridge, direct},
		{excluding("orp.example"), bridge, "http://p:1"},
		{excluding("corp.example:9091"), bridge, direct},
		{excluding("corp.example:443"), bridge, "http://p:1"},
		{excluding("10.0.0.0/8"), "10.1.2.3:9091", direct},
		{excluding("10.0.0.0/16"), "10.1.2.3:9091", "http://p:1"},
		{excluding("fd00::/8"), "[fd00::2]:9091", direct},
	} {
		proxy, err := environment(c.variables...).ForAddress(c.address)
		if got := fmt.Sprint(proxy); err != nil || got != c.want {
			t.Errorf("%q for %s = %s, %v; want %s", c.variables, c.address, got, err, c.want)
		}
	}
}

func TestInvalidURL_IsRejectedWithoutItsCredentials(t *testing.T) {
	for _, value := range []string{
		"http://alice:hunter%zz@p:1", "http://alice:hunter/2@p:1", "http://alice:4711/hunter@p:1",
		"http://alice:4711#hunter@p:1", "http://alice:4711?hunter@p:1", "http://alice:hunter 2@p:1",
		"http://alice:hunter", "http://alice:hunter@", "http://alice:hunter@p:99999", "socks4://alice:hunter@p:1",
		"alice://hunter@p:1", "http:/alice:hunter@p:1", `"http://alice:hunter@p:1"`,
	} {
		_, err := environment("https_proxy", value).ForAddress("bridge.example:9091")
		for field, err := range map[string]error{"https_proxy": err, "proxy-url": ValidateKubeconfigURL(value)} {
			text := fmt.Sprint(err)
			if !strings.HasPrefix(text, field+": invalid proxy URL") || strings.Contains(text, "alice") ||
				strings.Contains(text, "hunter") || strings.Contains(text, "4711") {
				t.Errorf("%s = %s: %s", field, value, text)
			}
		}
	}
}

func TestTransport_TunnelsThroughEveryScheme(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent)
	}))
	t.Cleanup(server.Close)
	for _, scheme := range []string{"http", "https", "socks5", "socks5h"} {
		p := fakeproxy.Start(t, fakeproxy.Options{Target: server.Listener.Addr().String(), Login: "a@b:p:/#%",
			TLS: scheme == "https", SOCKS: strings.HasPrefix(scheme, "socks")})
		roots := p.CertPool()
		roots.AddCert(server.Certificate())
		// The server name is valid only for the target, so the request fails if it also applies to the proxy.
		base := &http.Transport{DisableKeepAlives: true,
			TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "example.com"}}
		e := environment("HTTPS_PROXY", scheme+"://a%40b:p%3A%2F%23%25@"+p.Address)
		response, err := (&http.Client{Transport: e.Transport(base)}).Get("https://LOCALHOST:9091")
		must.NoError(t, err)
		must.NoError(t, response.Body.Close())
		if response.StatusCode != http.StatusNoContent || !slices.Equal(p.Requested(), []string{"LOCALHOST:9091"}) {
			t.Errorf("%s: status %d, tunnels %v", scheme, response.StatusCode, p.Requested())
		}
	}
}

func TestTransport_ExplainsRejectedHTTPRequest(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusProxyAuthRequired)
	}))
	t.Cleanup(proxy.Close)
	client := &http.Client{Transport: environment("HTTP_PROXY", proxy.URL).Transport(&http.Transport{})}
	response, err := client.Get("http://LOCALHOST:8082")
	if err == nil {
		must.NoError(t, response.Body.Close())
	}
	if !strings.Contains(fmt.Sprint(err), "(HTTP_PROXY) requires a user name and password") {
		t.Errorf("err = %v", err)
	}
}

func TestDial_SendsNoPasswordToUnverifiedProxy(t *testing.T) {
	config, _ := fakeproxy.NewTLSConfig(t)
	received := make(chan []byte, 1)
	address := fakeproxy.Serve(t, func(conn net.Conn) {
		data, _ := io.ReadAll(tls.Server(conn, config))
		received <- data
	})
	_, err := newProxy(t, "https://alice:hunter@"+address).Dial(t.Context(), "LOCALHOST:9091")
	if data := <-received; len(data) > 0 || !strings.Contains(fmt.Sprint(err), "SSL_CERT_FILE") {
		t.Errorf("the proxy received %q; err = %v", data, err)
	}
}

// respondWith returns the address of a fake proxy that sends a fixed response to each request.
func respondWith(t *testing.T, response string) string {
	return fakeproxy.Serve(t, func(conn net.Conn) {
		if _, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
			fmt.Fprint(conn, response)
		}
	})
}

func TestDial_KeepsDataThatFollowsTheResponse(t *testing.T) {
	want := strings.Repeat("x", 2*maxResponseBytes)
	conn, err := newProxy(t, respondWith(t, "HTTP/1.0 200 OK\r\n\r\n"+want)).Dial(t.Context(), "LOCALHOST:9091")
	must.NoError(t, err)
	defer conn.Close()
	if got, err := io.ReadAll(conn); err != nil || string(got) != want {
		t.Errorf("read %d bytes, want %d; err = %v", len(got), len(want), err)
	}
}

func TestDial_ExplainsResponse(t *testing.T) {
	for response, want := range map[string]string{
		"407 No\r\nProxy-Authenticate: NTLM":                              "NTLM or Kerberos",
		"407 No\r\nProxy-Authenticate: NTLM\r\nProxy-Authenticate: Basic": "http://USER:PASSWORD@127.0.0.1",
		"400 No": "https:// if the proxy requires TLS",
		"405 No": "forward proxy that supports CONNECT",
		"200 OK\r\nX: " + strings.Repeat("x", maxResponseBytes): "did not respond with HTTP",
	} {
		_, err := newProxy(t, respondWith(t, "HTTP/1.1 "+response+"\r\n\r\n")).Dial(t.Context(), "LOCALHOST:9091")
		if !errors.As(err, new(*Error)) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v", response, err)
		}
	}
}

func TestOpenTunnel_GivesUpOnSilentProxy(t *testing.T) {
	for _, scheme := range []string{"http", "https", "socks5"} {
		synctest.Test(t, func(t *testing.T) {
			conn, silent := net.Pipe()
			defer silent.Close()
			ctx, cancel := context.WithTimeout(t.Context(), tunnelTimeout)
			defer cancel()
			proxy := &Proxy{url: &url.URL{Scheme: scheme, Host: "p:1"}}
			if _, err := proxy.openTunnel(ctx, conn, "b:1"); !strings.Contains(fmt.Sprint(err), "to b:1 in time") {
				t.Errorf("%s: %v", scheme, err)
			}
		})
	}
}
