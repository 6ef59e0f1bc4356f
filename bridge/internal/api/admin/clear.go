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
const handshake = 0x16

// either takes connections with TLS and without.
type either struct {
	net.Listener

	tls *tls.Config
}

// Accept implements net.Listener.
func (l either) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, tls: l.tls}, nil
}

// conn finds out at its first read what it is, so that Accept waits for nobody.
type conn struct {
	net.Conn

	tls *tls.Config
	// spoken is what is read and written through; nil before the first read.
	spoken atomic.Pointer[net.Conn]
}

// Read implements net.Conn. Nobody writes before the first read has returned: the caller of HTTP speaks first.
func (c *conn) Read(p []byte) (int, error) {
	if c.spoken.Load() == nil {
		begun := &begun{Conn: c.Conn, reader: bufio.NewReader(c.Conn)}
		first, err := begun.reader.Peek(1)
		if err != nil {
			return 0, err
		}
		spoken := net.Conn(begun)
		if first[0] == handshake {
			spoken = tls.Server(begun, c.tls)
		}
		c.spoken.Store(&spoken)
	}
	return (*c.spoken.Load()).Read(p)
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if spoken := c.spoken.Load(); spoken != nil {
		return (*spoken).Write(p)
	}
	return c.Conn.Write(p)
}

// Close implements net.Conn.
func (c *conn) Close() error {
	if spoken := c.spoken.Load(); spoken != nil {
		return (*spoken).Close()
	}
	return c.Conn.Close()
}

// begun is a connection whose first bytes have been read.
type begun struct {
	net.Conn

	reader *bufio.Reader
}

// Read implements net.Conn.
func (b *begun) Read(p []byte) (int, error) { return b.reader.Read(p) }

type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// encrypted tells whether a request came by TLS.
func encrypted(r *http.Request) bool {
	c, ok := r.Context().Value(connKey{}).(*conn)
	if !ok {
		return false
	}
	_, is := (*c.spoken.Load()).(*tls.Conn)
	return is
}

// fromHere tells whether a request has not crossed a network: "kubectl port-forward" and "exec", and the containers of
// the same pod.
func fromHere(r *http.Request) bool {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	return err == nil && net.ParseIP(host).IsLoopback()
}

var errInClear = errors.New(
	"the admin API requires HTTPS from other hosts; " +
		"use https:// instead of http://, and treat any token already sent as compromised. " +
		"The server certificate is issued by the CA that agents pin. " +
		`For the CLI, pass the CA PIN from "fairlead status" to "fairlead --pin". ` +
		`For other clients, download /ca.crt through "kubectl port-forward". ` +
		"To allow HTTP from any host, set admin.plaintext in the bridge configuration")

// shielded refuses what comes from another host in clear.
func (s *Server) shielded(next http.Handler) http.Handler {
	refuse := connect.NewErrorWriter()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.o.Plaintext || fromHere(r) || encrypted(r) {
			next.ServeHTTP(w, r)
			return
		}
		s.o.Log.Warn("request rejected", "path", r.URL.Path, "remote", r.RemoteAddr, "reason",
			"plaintext request from another host")
		if refuse.IsSupported(r) {
			_ = refuse.Write(w, r, connect.NewError(connect.CodePermissionDenied, errInClear)) // the caller may be gone
			return
		}
		http.Error(w, errInClear.Error(), http.StatusForbidden)
	})
}

// ca answers with the CA of this endpoint's certificate.
func (s *Server) ca(w http.ResponseWriter, _ *http.Request) {
	shown, err := s.o.Certificate()
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/x-pem-file")
	// the caller may be gone
	_ = pem.Encode(w, &pem.Block{Type: "CERTIFICATE", Bytes: shown.Certificate[len(shown.Certificate)-1]})
}
