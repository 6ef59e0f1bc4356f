package fakekube

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// Fleet serves the API servers of many clusters on one listener.
type Fleet struct {
	// CompressesLists makes the clusters compress large lists, as an API server does. Faults then cannot delay or break
	// a part of a list. It must be set before the first request.
	CompressesLists bool

	listener    net.Listener
	certificate tls.Certificate
	ca          []byte
	token       string

	mu       sync.Mutex
	clusters map[string]*Cluster
	// connections maps each connection to the cluster of its latest request.
	connections map[net.Conn]string
}

// New returns an empty fleet that listens on a free loopback port. Call Run to serve it.
func New() (*Fleet, error) {
	f := &Fleet{clusters: map[string]*Cluster{}, connections: map[net.Conn]string{}, token: rand.Text()}
	if err := f.generateCertificate(); err != nil {
		return nil, err
	}
	var err error
	f.listener, err = net.Listen("tcp", "127.0.0.1:0")
	return f, err
}

// Start runs a fleet until the test ends.
func Start(t testing.TB) *Fleet {
	t.Helper()
	f, err := New()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- f.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return f
}

// Run serves the fleet until ctx is canceled.
func (f *Fleet) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	server := &http.Server{
		Handler:           f,
		TLSConfig:         &tls.Config{Certificates: []tls.Certificate{f.certificate}, MinVersion: tls.VersionTLS12},
		ReadHeaderTimeout: 30 * time.Second,
		ErrorLog:          log.New(io.Discard, "", 0), // Clients are expected to disconnect mid-request.
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connectionKey{}, c)
		},
		ConnState: func(c net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				f.mu.Lock()
				delete(f.connections, c)
				f.mu.Unlock()
			}
		},
	}
	g.Go(func() error {
		if err := server.ServeTLS(f.listener, "", ""); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
	g.Go(func() error {
		<-ctx.Done()
		return server.Close()
	})
	return g.Wait()
}

type connectionKey struct{}

// Add creates a cluster that contains only the default namespaces. name becomes part of its URL.
func (f *Fleet) Add(name string) *Cluster {
	c := newCluster(f, name)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.clusters[name] = c
	return c
}

// ServeHTTP implements http.Handler for a standalone cluster. It does not authenticate requests.
func (c *Cluster) ServeHTTP(w http.ResponseWriter, r *http.Request) { c.serve(w, r, r.URL.Path, nil) }

// URL returns the address of the cluster's API server.
func (c *Cluster) URL() string {
	return "https://" + c.fleet.listener.Addr().String() + "/clusters/" + c.Name
}

// Kubeconfig returns a kubeconfig file with full permissions in the cluster.
func (c *Cluster) Kubeconfig() ([]byte, error) {
	return clientcmd.Write(api.Config{
		Clusters:       map[string]*api.Cluster{"fake": {Server: c.URL(), CertificateAuthorityData: c.fleet.ca}},
		AuthInfos:      map[string]*api.AuthInfo{"fake": {Token: c.fleet.token}},
		Contexts:       map[string]*api.Context{"fake": {Cluster: "fake", AuthInfo: "fake"}},
		CurrentContext: "fake",
	})
}

// ResetConnections resets every connection to the cluster, which ends its watches.
func (c *Cluster) ResetConnections() {
	c.fleet.mu.Lock()
	var connections []net.Conn
	for connection, name := range c.fleet.connections {
		if name == c.Name {
			connections = append(connections, connection)
		}
	}
	c.fleet.mu.Unlock()
	for _, connection := range connections {
		resetConnection(connection)
	}
}

// resetConnection closes a connection with a TCP reset, as if the process had crashed.
func resetConnection(connection net.Conn) {
	if tlsConn, ok := connection.(*tls.Conn); ok {
		connection = tlsConn.NetConn()
	}
	if tcpConn, ok := connection.(*net.TCPConn); ok {
		_ = tcpConn.SetLinger(0)
	}
	_ = connection.Close()
}

// ServeHTTP implements http.Handler for all clusters.
func (f *Fleet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, path, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/clusters/"), "/")
	connection, _ := r.Context().Value(connectionKey{}).(net.Conn)
	f.mu.Lock()
	c := f.clusters[name]
	if c != nil && connection != nil {
		f.connections[connection] = name
	}
	f.mu.Unlock()
	switch {
	case c == nil:
		http.NotFound(w, r)
	case r.Header.Get("Authorization") != "Bearer "+f.token:
		writeError(w, unauthorizedError())
	case f.CompressesLists && acceptsCompressedList(r):
		compressor := &compressingWriter{ResponseWriter: w}
		c.serve(compressor, r, "/"+path, connection)
		compressor.close()
	default:
		c.serve(w, r, "/"+path, connection)
	}
}

// generateCertificate creates the fleet's self-signed certificate, which is also its CA.
func (f *Fleet) generateCertificate() error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: "fakekube"},
		NotBefore:             time.Now().Add(-time.Hour),
		NotAfter:              time.Now().Add(48 * time.Hour),
		IPAddresses:           []net.IP{net.IPv4(127, 0, 0, 1)},
		BasicConstraintsValid: true,
		IsCA:                  true,
		KeyUsage:              x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return err
	}
	f.certificate = tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
	f.ca = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	return nil
}
