package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/netproxy"
	"github.com/fairlead/fairlead/internal/wake"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/connrotation"
)

// credentialedTransport is an HTTP transport to an API server that authenticates with one set of credentials.
type credentialedTransport struct {
	server string
	// clusterIdentity holds the hashes of the cluster's CA keys, or the server address if no CA is configured. These
	// values distinguish the cluster from other clusters.
	clusterIdentity []string
	// namespace is the default namespace, which comes from the account, or else from the kubeconfig context or the pod.
	namespace string
	// access holds the credentials that the transport was built from.
	access        *credentials.ClusterAccess
	authTransport http.RoundTripper
	// baseTransport is the transport that authTransport wraps.
	baseTransport *http.Transport
	dialer        *connrotation.Dialer
	// replaced is closed when the account switches to a transport with new credentials.
	replaced chan struct{}
	// hasNoReplacement is true if a reload has found no other credentials, and these are still being rejected.
	hasNoReplacement atomic.Bool
	// lostConnections increases whenever a connection ends, because the next one may reach another cluster.
	lostConnections *atomic.Uint64
	lastUID         atomic.Pointer[uidReading]
}

// transportSet holds an account's current transport and its previous transports. New credentials create a new
// transport, which all later requests use. Requests in flight finish on their original transport.
type transportSet struct {
	account config.Account
	noProxy bool
	current atomic.Pointer[credentialedTransport]
	// onUnauthorized is called for every 401 response. It may be nil.
	onUnauthorized func()
	// checkBinding returns an error if a request must not be sent. It may be nil.
	checkBinding func(context.Context, *credentialedTransport) error
	// authCheckRequests signals that the credentials need to be checked. Its capacity is one.
	authCheckRequests chan struct{}
	metrics           *metrics

	mu sync.Mutex
	// previousTransports holds the transports of earlier credentials, on which watches may still be running.
	previousTransports []*credentialedTransport
}

// maxPreviousTransports limits how many replaced transports stay open. A replaced transport is needed only until its
// watches end, which takes at most ten minutes. Credentials rarely change this many times in ten minutes.
const maxPreviousTransports = 8

// credentialsReloadTimeout is how long a rejected request waits for new credentials from a file or a secret store.
const credentialsReloadTimeout = 2 * time.Second

// RoundTrip implements http.RoundTripper. After a 401, it repeats the request once with refreshed credentials. That is
// safe for a write too, because the API server authenticates a request before it handles it.
func (r *transportSet) RoundTrip(request *http.Request) (*http.Response, error) {
	used := r.current.Load()
	response, err := r.send(used, request)
	if err != nil || response.StatusCode != http.StatusUnauthorized {
		used.hasNoReplacement.Store(false)
		return response, err
	}
	hasBody := request.Body != nil && request.Body != http.NoBody
	if hasBody && request.GetBody == nil || !r.awaitRefresh(request.Context(), used) {
		return response, nil
	}
	_ = response.Body.Close()
	if request = request.Clone(request.Context()); hasBody {
		if request.Body, err = request.GetBody(); err != nil {
			return nil, err
		}
	}
	return r.send(r.current.Load(), request)
}

// awaitRefresh reports whether another request may have other credentials than a rejected one.
func (r *transportSet) awaitRefresh(ctx context.Context, rejected *credentialedTransport) bool {
	if c := rejected.access.RESTConfig; c.ExecProvider != nil || c.WrapTransport != nil {
		return true // client-go has discarded the token of an exec plugin or a token source.
	}
	if r.onUnauthorized != nil && !rejected.hasNoReplacement.Load() {
		select {
		case <-rejected.replaced:
		case <-ctx.Done():
		case <-time.After(credentialsReloadTimeout):
			rejected.hasNoReplacement.Store(true)
		}
	}
	return r.current.Load() != rejected
}

func (r *transportSet) send(t *credentialedTransport, request *http.Request) (*http.Response, error) {
	if r.checkBinding != nil {
		if err := r.checkBinding(request.Context(), t); err != nil {
			return failUnsentRequest(request, err)
		}
	}
	// Send a copy, because an exec plugin's transport adds its token to the request, and never replaces a token.
	response, err := t.authTransport.RoundTrip(utilnet.CloneRequest(request))
	if r.metrics != nil {
		r.metrics.observeRequest(response, err)
	}
	if err == nil && response.StatusCode == http.StatusUnauthorized && r.onUnauthorized != nil {
		r.onUnauthorized()
	}
	if err == nil && needsAuthCheck(request, response) {
		r.requestAuthCheck()
	}
	return response, err
}

// CloseIdleConnections closes the idle connections of all transports in the set. http.Client.CloseIdleConnections calls
// this method.
func (r *transportSet) CloseIdleConnections() {
	r.current.Load().baseTransport.CloseIdleConnections()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.previousTransports {
		f.baseTransport.CloseIdleConnections()
	}
}

// close closes all connections.
func (r *transportSet) close() {
	r.CloseIdleConnections()
	r.current.Load().dialer.CloseAll()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.previousTransports {
		f.dialer.CloseAll()
	}
}

// ErrDifferentServer means that new credentials are for a different API server, and therefore for a different cluster.
var ErrDifferentServer = errors.New("the new credentials are for a different API server")

// updateCredentials switches to a new transport that uses access. The new credentials must be for the same API server.
func (r *transportSet) updateCredentials(access *credentials.ClusterAccess) error {
	next, err := newCredentialedTransport(r.account, access, r.noProxy)
	if err != nil {
		return err
	}
	if server := r.current.Load().server; server != next.server {
		return fmt.Errorf("%w: %s, not %s", ErrDifferentServer, next.server, server)
	}
	previous := r.current.Swap(next)
	close(previous.replaced)
	previous.baseTransport.CloseIdleConnections()
	r.requestAuthCheck()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.previousTransports = append(r.previousTransports, previous)
	if len(r.previousTransports) > maxPreviousTransports {
		r.previousTransports[0].dialer.CloseAll()
		r.previousTransports = append([]*credentialedTransport(nil), r.previousTransports[1:]...)
	}
	return nil
}

// newCredentialedTransport builds a transport without contacting the API server.
func newCredentialedTransport(account config.Account, access *credentials.ClusterAccess,
	noProxy bool) (*credentialedTransport, error) {
	c := rest.CopyConfig(access.RESTConfig)
	if account.Insecure {
		c.Insecure = true
		c.CAData, c.CAFile = nil, ""
	}
	server, _, err := rest.DefaultServerUrlFor(c)
	if err != nil {
		return nil, fmt.Errorf("API server %q: %w", c.Host, err)
	}
	tlsConfig, err := rest.TLSConfigFor(c)
	if err != nil {
		return nil, fmt.Errorf("TLS for API server %s: %w", server, err)
	}
	lostConnections := &atomic.Uint64{}
	tcpDialer := &net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}
	dialer := connrotation.NewDialer(countLostConnections(tcpDialer.DialContext, lostConnections))
	// Give client-go the dialer. When an exec plugin rotates the client certificate, client-go closes the connections
	// that use the previous certificate, but only if they were opened through its dialer.
	c.Dial = dialer.DialContext
	transportConfig, err := c.TransportConfig()
	if err != nil {
		return nil, fmt.Errorf("credentials for API server %s: %w", server, err)
	}
	proxy := c.Proxy
	if proxy == nil {
		proxy = utilnet.NewProxierWithNoProxyCIDR(netproxy.FromEnvironment(os.Getenv).ProxyURL)
	}
	base := utilnet.SetTransportDefaults(&http.Transport{
		Proxy:               proxy,
		TLSClientConfig:     tlsConfig,
		TLSHandshakeTimeout: 10 * time.Second,
		DialContext:         transportConfig.DialHolder.Dial,
		MaxIdleConnsPerHost: 25,
		IdleConnTimeout:     90 * time.Second,
		DisableCompression:  c.DisableCompression,
		HTTP2:               &http.HTTP2Config{MaxReceiveBufferPerStream: streamWindowBytes},
	})
	if c.Proxy == nil && (account.NoProxy || noProxy) {
		base.Proxy = nil // Ignore only the environment's proxy, not a proxy set in the kubeconfig.
	}
	authenticated, err := rest.HTTPWrappersForConfig(c, base)
	if err != nil {
		return nil, fmt.Errorf("credentials for API server %s: %w", server, err)
	}
	address := strings.TrimSuffix(server.String(), "/")
	return &credentialedTransport{server: address, clusterIdentity: clusterIdentity(c, address),
		namespace: cmp.Or(account.DefaultNamespace, access.DefaultNamespace),
		access:    access, authTransport: certRotationTransport{authenticated}, baseTransport: base, dialer: dialer,
		replaced: make(chan struct{}), lostConnections: lostConnections}, nil
}

// certRotationTransport retries a GET request once if its connection was closed locally. client-go closes all
// connections when an exec plugin rotates the client certificate.
type certRotationTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (r certRotationTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.next.RoundTrip(request)
	if request.Method == http.MethodGet && errors.Is(err, net.ErrClosed) && request.Context().Err() == nil {
		return r.next.RoundTrip(request)
	}
	return response, err
}

// clusterIdentity identifies a cluster by the public keys of its CAs, or by the server address if no CA is configured.
func clusterIdentity(c *rest.Config, server string) []string {
	content := c.CAData
	if len(content) == 0 && c.CAFile != "" {
		// Ignore the error, because newCredentialedTransport has just read the same file.
		content, _ = os.ReadFile(c.CAFile)
	}
	return clusterid.FromEndpoint(server, content)
}

// UpdateCredentials switches to new credentials without affecting requests in flight. It clears any problem with the
// previous credentials and checks the new credentials immediately. If the new credentials are for another API server,
// it changes nothing and returns ErrDifferentServer.
func (c *Cluster) UpdateCredentials(access *credentials.ClusterAccess) error {
	c.credentialsMu.Lock()
	defer c.credentialsMu.Unlock()
	if err := c.connection.transports.updateCredentials(access); err != nil {
		return err
	}
	c.infoCollector.setProblem(credentialsProblemKey, accountProblem{})
	if _, isVerified := c.DeclaredIdentity(); !isVerified || c.isOtherCluster() {
		wake.Notify(c.configChanged) // Identify the cluster now.
	}
	return nil
}

// loadAccess reads the kubeconfig file or the pod's service account once. It is used when Options.Access is nil.
func loadAccess(account config.Account) (*credentials.ClusterAccess, error) {
	return credentials.Load(context.Background(), credentials.Location{InCluster: account.ServiceAccount,
		KubeconfigFile: account.KubeconfigFile, Context: account.Context,
		Server: account.Server, Insecure: account.Insecure},
		credentials.Options{})
}
