package admin

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// remoteListener makes connections appear to come from another host.
type remoteListener struct{ net.Listener }

type remoteConn struct{ net.Conn }

func (l remoteListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return remoteConn{c}, err
}

func (remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 4711} }

// The test calls one port with each combination of host and protocol.
func TestServer_RequiresTLSFromOtherHostsExceptProbes(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name                                  string
		remote, useTLS, http2, allowPlaintext bool
		wantStatus                            int
	}{
		{name: "local plaintext", wantStatus: http.StatusOK},
		{name: "local TLS", useTLS: true, wantStatus: http.StatusOK},
		{name: "remote plaintext", remote: true, wantStatus: http.StatusForbidden},
		{name: "remote plaintext, HTTP/2", remote: true, http2: true, wantStatus: http.StatusForbidden},
		{name: "remote TLS", remote: true, useTLS: true, wantStatus: http.StatusOK},
		{name: "remote TLS, HTTP/2", remote: true, useTLS: true, http2: true, wantStatus: http.StatusOK},
		{name: "remote plaintext when allowed", remote: true, allowPlaintext: true, wantStatus: http.StatusOK},
	} {
		t.Run(c.name, func(t *testing.T) {
			cert := &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
			s := &Server{adminToken: "the token of an operator",
				opts: Options{AllowPlaintext: c.allowPlaintext, Log: slog.New(slog.DiscardHandler),
					Certificate:       func() (*tls.Certificate, error) { return cert, nil },
					NewConnectHandler: newUnimplementedHandler}}
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			address, errCh := listener.Addr().String(), make(chan error, 1)
			if c.remote {
				listener = remoteListener{listener}
			}
			ctx, stop := context.WithCancel(t.Context())
			go func() { errCh <- s.serve(ctx, listener, s.Handler()) }()
			defer func() {
				stop()
				if err := <-errCh; err != nil {
					t.Error(err)
				}
			}()

			protocols := &http.Protocols{}
			protocols.SetHTTP1(!c.http2)
			protocols.SetHTTP2(c.http2)
			protocols.SetUnencryptedHTTP2(c.http2)
			transport := &http.Transport{Protocols: protocols,
				TLSClientConfig: &tls.Config{RootCAs: x509.NewCertPool()}}
			transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE",
				Bytes: der}))
			defer transport.CloseIdleConnections()
			scheme := "http://"
			if c.useTLS {
				scheme = "https://"
			}
			get := func(path string) (int, string) {
				request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, scheme+address+path, nil)
				if err != nil {
					t.Fatal(err)
				}
				request.Header.Set("Authorization", "Bearer "+s.adminToken)
				response, err := (&http.Client{Transport: transport}).Do(request)
				if err != nil {
					t.Fatal(err)
				}
				defer response.Body.Close()
				text, err := io.ReadAll(response.Body)
				if err != nil || response.ProtoMajor == 2 != c.http2 {
					t.Errorf("%s, %v", response.Proto, err)
				}
				return response.StatusCode, string(text)
			}
			if code, text := get("/livez"); code != http.StatusOK {
				t.Errorf("a probe gets %d: %s", code, text)
			}
			code, text := get("/debug/pprof/cmdline")
			if code != c.wantStatus || code == http.StatusForbidden && !strings.Contains(text, "https://") {
				t.Errorf("the API returned %d: %s", code, text)
			}
			if code, text := get("/ca.crt"); code != c.wantStatus || code == http.StatusOK &&
				text != string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})) {
				t.Errorf("/ca.crt returned %d: %s", code, text)
			}
		})
	}
}
