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

// The admin port accepts both TLS and plaintext, and the first byte of a connection selects the protocol. Kubernetes
// probes need plaintext. User tokens and kubeconfigs need TLS when they cross the network.

// tlsHandshakeByte is the first byte of a TLS connection (RFC 8446 §5.1). No HTTP request starts with it.
const tlsHandshakeByte = 0x16

// sniffingListener accepts both TLS and plaintext connections.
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

// sniffingConn detects the protocol on the first read, so that Accept never waits for a client.
type sniffingConn struct {
	net.Conn

	tlsConfig *tls.Config
	// inner is the TLS or plaintext connection that carries the data. It is nil until the first read.
	inner atomic.Pointer[net.Conn]
}

// Read implements net.Conn. The first call detects the protocol. The server never writes before that, because an HTTP
// client sends first.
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

// bufferedConn is a connection that reads through a buffer, which holds the peeked bytes.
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

// isTLS reports whether a request arrived over TLS.
func isTLS(r *http.Request) bool {
	c, ok := r.Context().Value(connKey{}).(*sniffingConn)
	if !ok {
		return false
	}
	_, usesTLS := (*c.inner.Load()).(*tls.Conn)
	return usesTLS
}

// isLoopback reports whether a request came from the same pod, which includes "kubectl port-forward" and "kubectl
// exec".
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

// requireTLS rejects plaintext requests from other hosts, unless Options.AllowPlaintext is set.
func (s *Server) requireTLS(next http.Handler) http.Handler {
	errorWriter := connect.NewErrorWriter()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.opts.AllowPlaintext || isLoopback(r) || isTLS(r) {
			next.ServeHTTP(w, r)
			return
		}
		s.opts.Log.Warn("request rejected", "path", r.URL.Path, "remote", r.RemoteAddr, "reason",
			"plaintext request from another host")
		if errorWriter.IsSupported(r) {
			// Ignore the write error, because the client may have disconnected.
			_ = errorWriter.Write(w, r, connect.NewError(connect.CodePermissionDenied, errTLSRequired))
			return
		}
		http.Error(w, errTLSRequired.Error(), http.StatusForbidden)
	})
}

// serveCA responds with the CA certificate of this endpoint.
func (s *Server) serveCA(w http.ResponseWriter, _ *http.Request) {
	cert, err := s.opts.Certificate()
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/x-pem-file")
	// Ignore the write error, because it only means that the client has disconnected.
	_ = pem.Encode(w, &pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[len(cert.Certificate)-1]})
}
