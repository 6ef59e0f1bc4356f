package admin

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"sync/atomic"

	"connectrpc.com/connect"
)

// Probes come in clear, from the node; people's tokens and kubeconfigs must not cross a network so. One port answers
// both: what a connection begins with tells which it is.

// handshake is the first byte of a TLS connection (RFC 8446 §5.1), and none of an HTTP request.
const tlsHandshakeByte = 0x16

// either takes connections with TLS and without.
type sniffingListener struct {
	net.Listener

	tlsConfig *tls.Config
}

// Accept implements net.Listener.
func (l sniffingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &sniffingConn{Conn: c, tlsConfig: l.tlsConfig}, nil
}

// conn finds out at its first read what it is, so that Accept waits for nobody.
type sniffingConn struct {
	net.Conn

	tlsConfig *tls.Config
	// spoken is what is read and written through; nil before the first read.
	inner atomic.Pointer[net.Conn]
}

// Read implements net.Conn. Nobody writes before the first read has returned: the caller of HTTP speaks first.
func (c *sniffingConn) Read(p []byte) (int, error) {
	if c.inner.Load() == nil {
		buffered := &bufferedConn{Conn: c.Conn, reader: bufio.NewReader(c.Conn)}
		first, err := buffered.reader.Peek(1)
		if err != nil {
			return 0, err
		}
		inner := net.Conn(buffered)
		if first[0] == tlsHandshakeByte {
			inner = tls.Server(buffered, c.tlsConfig)
		}
		c.inner.Store(&inner)
	}
	return (*c.inner.Load()).Read(p)
}

// Write implements net.Conn.
func (c *sniffingConn) Write(p []byte) (int, error) {
	if inner := c.inner.Load(); inner != nil {
		return (*inner).Write(p)
	}
	return c.Conn.Write(p)
}

// Close implements net.Conn.
func (c *sniffingConn) Close() error {
	if inner := c.inner.Load(); inner != nil {
		return (*inner).Close()
	}
	return c.Conn.Close()
}

// begun is a connection whose first bytes have been read.
type bufferedConn struct {
	net.Conn

	reader *bufio.Reader
}

// Read implements net.Conn.
func (b *bufferedConn) Read(p []byte) (int, error) { return b.reader.Read(p) }

type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// encrypted tells whether a request came by TLS.
func isTLS(r *http.Request) bool {
	c, ok := r.Context().Value(connKey{}).(*sniffingConn)
	if !ok {
		return false
	}
	_, usesTLS := (*c.inner.Load()).(*tls.Conn)
	return usesTLS
}

// fromHere tells whether a request has not crossed a network: "kubectl port-forward" and "exec", and the containers of
// the same pod.
func isLoopback(r *http.Request) bool {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	return err == nil && net.ParseIP(host).IsLoopback()
}

var errTLSRequired = errors.New(
	"the admin API requires HTTPS from other hosts; " +
		"use https:// instead of http://, and treat any token already sent as compromised. " +
		"The server certificate is issued by the CA that agents pin. " +
		`For the CLI, pass the CA PIN from "fairlead status" to "fairlead --pin". ` +
		`For other clients, download /ca.crt through "kubectl port-forward". ` +
		"To allow HTTP from any host, set admin.plaintext in the bridge configuration")

// shielded refuses what comes from another host in clear.
func (s *Server) requireTLS(next http.Handler) http.Handler {
	errorWriter := connect.NewErrorWriter()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.opts.Plaintext || isLoopback(r) || isTLS(r) {
			next.ServeHTTP(w, r)
			return
		}
		s.opts.Log.Warn("request rejected", "path", r.URL.Path, "remote", r.RemoteAddr, "reason",
			"plaintext request from another host")
		if errorWriter.IsSupported(r) {
			// the caller may be gone
			_ = errorWriter.Write(w, r, connect.NewError(connect.CodePermissionDenied, errTLSRequired))
			return
		}
		http.Error(w, errTLSRequired.Error(), http.StatusForbidden)
	})
}

// ca answers with the CA of this endpoint's certificate.
func (s *Server) serveCA(w http.ResponseWriter, _ *http.Request) {
	cert, err := s.opts.Certificate()
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/x-pem-file")
	// the caller may be gone
	_ = pem.Encode(w, &pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[len(cert.Certificate)-1]})
}
