// Package fakeproxy provides a fake outbound proxy on loopback. It connects every tunnel to one fixed address, so a
// test cannot reach any other host through it.
package fakeproxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"

	"k8s.io/client-go/util/cert"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// Options configure a Proxy.
type Options struct {
	// Target is the address that every tunnel leads to.
	Target string
	// SOCKS selects SOCKS5 instead of HTTP CONNECT.
	SOCKS bool
	// TLS makes the proxy accept only TLS, with a certificate from a private CA.
	TLS bool
	// Login is the required "user:password". If it is empty, the proxy requires none.
	Login string
	// Status, if set, is the response to every CONNECT request.
	Status int
}

// Proxy is a running fake proxy.
type Proxy struct {
	Address string
	// CA holds the PEM certificates that verify a proxy with Options.TLS.
	CA []byte

	options   Options
	mu        sync.Mutex
	requested []string
}

// Start runs a proxy until the test ends.
func Start(t testing.TB, options Options) *Proxy {
	t.Helper()
	p := &Proxy{options: options}
	var config *tls.Config
	if options.TLS {
		config, p.CA = NewTLSConfig(t)
	}
	p.Address = Serve(t, func(conn net.Conn) {
		if config != nil {
			conn = tls.Server(conn, config)
		}
		handshake := p.acceptConnect
		if options.SOCKS {
			handshake = p.acceptSOCKS
		}
		if reader := bufio.NewReader(conn); handshake(reader, conn) {
			p.forward(t.Context(), reader, conn)
		}
	})
	return p
}

// NewTLSConfig returns a server configuration for 127.0.0.1 and localhost, and the PEM certificates that verify it.
func NewTLSConfig(t testing.TB) (*tls.Config, []byte) {
	t.Helper()
	chain, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, []string{"localhost"})
	must.NoError(t, err)
	pair, err := tls.X509KeyPair(chain, key)
	must.NoError(t, err)
	return &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}, chain
}

// Serve calls handle for each connection to a new loopback address until the test ends, and returns the address.
func Serve(t testing.TB, handle func(net.Conn)) string {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must.NoError(t, err)
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer conn.Close()
				defer context.AfterFunc(t.Context(), func() { _ = conn.Close() })()
				handle(conn)
			})
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		wg.Wait()
	})
	return listener.Addr().String()
}

// ProxiedAddress returns a loopback address in a spelling to which proxy variables apply. Go exempts 127.0.0.1 and
// "localhost" from them, but not "LOCALHOST".
func ProxiedAddress(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return net.JoinHostPort("LOCALHOST", port)
}

// CertPool returns a pool with the proxy's CA.
func (p *Proxy) CertPool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(p.CA)
	return pool
}

// Requested returns the address that the client asked for in each tunnel that the proxy opened.
func (p *Proxy) Requested() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.requested)
}

func (p *Proxy) record(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requested = append(p.requested, address)
}

// acceptConnect reads a CONNECT request, responds to it, and reports whether the tunnel is open.
func (p *Proxy) acceptConnect(r *bufio.Reader, w io.Writer) bool {
	if first, err := r.Peek(1); err != nil || first[0] != 'C' {
		fmt.Fprint(w, "HTTP/1.1 400 Bad Request\r\n\r\n")
		return false
	}
	request, err := http.ReadRequest(r)
	if err != nil {
		return false
	}
	status, login := p.options.Status, request.Header.Get("Proxy-Authorization")
	if p.options.Login != "" && login != "Basic "+base64.StdEncoding.EncodeToString([]byte(p.options.Login)) {
		status = http.StatusProxyAuthRequired
	}
	if status != 0 {
		// The response quotes the credentials, as the error pages of some proxies do.
		fmt.Fprintf(w, "HTTP/1.1 %d Failed for %s\r\n\r\n<html>%[2]s</html>", status, login)
		return false
	}
	p.record(request.RequestURI)
	fmt.Fprint(w, "HTTP/1.1 200 Connection established\r\n\r\n")
	return true
}

// acceptSOCKS runs the handshake of RFC 1928 and RFC 1929, and reports whether the tunnel is open. It accepts only
// host names, so it rejects a client that resolves the name itself.
func (p *Proxy) acceptSOCKS(r *bufio.Reader, w io.Writer) bool {
	// After a read error, the buffer holds zeros, which the checks below reject.
	read := func(n byte) []byte {
		buffer := make([]byte, n)
		_, _ = io.ReadFull(r, buffer)
		return buffer
	}
	readField := func() string { return string(read(read(1)[0])) }
	write := func(reply ...byte) { _, _ = w.Write(reply) }
	if read(1)[0] != 5 {
		return false
	}
	switch methods := []byte(readField()); {
	case p.options.Login == "":
		write(5, 0)
	case !slices.Contains(methods, 2):
		write(5, 0xff)
		return false
	default:
		write(5, 2)
		read(1)
		if user := readField(); user+":"+readField() != p.options.Login {
			write(1, 1)
			return false
		}
		write(1, 0)
	}
	if read(4)[3] != 3 {
		return false
	}
	host := readField()
	p.record(net.JoinHostPort(host, strconv.Itoa(int(binary.BigEndian.Uint16(read(2))))))
	write(5, 0, 0, 1, 0, 0, 0, 0, 0, 0)
	return true
}

func (p *Proxy) forward(ctx context.Context, r io.Reader, client net.Conn) {
	target, err := (&net.Dialer{}).DialContext(ctx, "tcp", p.options.Target)
	if err != nil {
		return
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		defer target.Close()
		_, _ = io.Copy(target, r)
	})
	_, _ = io.Copy(client, target)
	_ = client.Close()
	wg.Wait()
}
