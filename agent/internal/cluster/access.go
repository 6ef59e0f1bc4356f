package cluster

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/connrotation"
)

// route is one way to an API server, with the credentials of one moment.
type route struct {
	server string
	// identity tells the cluster apart.
	identity []string
	// namespace is the default one, as kubectl takes it from the kubeconfig's context or from the pod.
	namespace string
	// access is what it was made of.
	access        *credentials.Access
	authTransport http.RoundTripper
	// base is underneath it.
	baseTransport *http.Transport
	dialer        *connrotation.Dialer
	// replaced is closed when another route is the present one.
	replaced chan struct{}
}

// routes is the present route. Credentials that change become a new one: requests take it from then on, what is under
// way ends on the one that it began with.
type routeSet struct {
	account config.Account
	noProxy bool
	current atomic.Pointer[route]
	// refused is called when the API server does not take the credentials; nil: nobody wants to know.
	onUnauthorized func()
	// doubted has room for one: somebody is to ask whether the API server takes the credentials.
	authCheckRequests chan struct{}
	metrics           *metrics

	mu sync.Mutex
	// former routes may still carry a watch.
	previous []*route
}

// maximumFormer bounds how many former routes are kept open: a watch lives ten minutes at most, and credentials seldom
// change that often.
const maxPreviousRoutes = 8

// RoundTrip implements http.RoundTripper.
func (r *routeSet) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.current.Load().authTransport.RoundTrip(request)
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

// CloseIdleConnections implements what http.Client asks of a transport.
func (r *routeSet) CloseIdleConnections() {
	r.current.Load().baseTransport.CloseIdleConnections()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.previous {
		f.baseTransport.CloseIdleConnections()
	}
}

// close ends all connections.
func (r *routeSet) close() {
	r.CloseIdleConnections()
	r.current.Load().dialer.CloseAll()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.previous {
		f.dialer.CloseAll()
	}
}

// ErrOtherServer says that credentials are for another API server than before: that is another cluster.
var ErrDifferentServer = errors.New("the new credentials are for a different API server")

// renew takes other credentials for the same API server.
func (r *routeSet) updateCredentials(access *credentials.Access) error {
	next, err := newRoute(r.account, access, r.noProxy)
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
	r.previous = append(r.previous, previous)
	if len(r.previous) > maxPreviousRoutes {
		r.previous[0].dialer.CloseAll()
		r.previous = append([]*route(nil), r.previous[1:]...)
	}
	return nil
}

// newRoute makes a route. It does not talk to the API server.
func newRoute(account config.Account, access *credentials.Access, noProxy bool) (*route, error) {
	c := rest.CopyConfig(access.Config)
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
	dialer := connrotation.NewDialer((&net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}).DialContext)
	// A program that renews a client certificate has the connections closed that were made with the former one, if it
	// knows them.
	c.Dial = dialer.DialContext
	transportConfig, err := c.TransportConfig()
	if err != nil {
		return nil, fmt.Errorf("credentials for API server %s: %w", server, err)
	}
	base := utilnet.SetTransportDefaults(&http.Transport{
		Proxy:               c.Proxy, // nil: SetTransportDefaults puts the environment's in
		TLSClientConfig:     tlsConfig,
		TLSHandshakeTimeout: 10 * time.Second,
		DialContext:         transportConfig.DialHolder.Dial,
		MaxIdleConnsPerHost: 25,
		IdleConnTimeout:     90 * time.Second,
		DisableCompression:  c.DisableCompression,
		HTTP2:               &http.HTTP2Config{MaxReceiveBufferPerStream: streamWindowBytes},
	})
	if c.Proxy == nil && (account.NoProxy || noProxy) {
		base.Proxy = nil // what a kubeconfig names itself is not the environment's
	}
	authenticated, err := rest.HTTPWrappersForConfig(c, base)
	if err != nil {
		return nil, fmt.Errorf("credentials for API server %s: %w", server, err)
	}
	address := strings.TrimSuffix(server.String(), "/")
	return &route{server: address, identity: clusterIdentity(c, address), namespace: access.Namespace, access: access,
		authTransport: certRotationTransport{authenticated}, baseTransport: base, dialer: dialer,
		replaced: make(chan struct{})}, nil
}

// rotated repeats a read whose connection was closed under it: client-go closes them all when a program has renewed the
// certificate.
type certRotationTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (r certRotationTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.next.RoundTrip(request)
	if request.Method == http.MethodGet && errors.Is(err, net.ErrClosed) && request.Context().Err() == nil {
		return r.next.RoundTrip(request)
	}
	return response, err
}

// identify tells clusters apart: by the authorities that may have issued the API server's certificate, else by its
// address.
func clusterIdentity(c *rest.Config, server string) []string {
	content := c.CAData
	if len(content) == 0 && c.CAFile != "" {
		content, _ = os.ReadFile(c.CAFile) // it was read a moment ago
	}
	var list []string
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			sum := sha256.Sum256(certificate.RawSubjectPublicKeyInfo)
			list = append(list, "ca:"+hex.EncodeToString(sum[:]))
		}
	}
	if len(list) == 0 {
		return []string{"host:" + server}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// Renew takes other credentials, without an effect on what is under way. ErrOtherServer: they are for another cluster,
// and nothing was changed. A refusal of the former credentials ends here, and the new ones are tried at once.
func (c *Cluster) UpdateCredentials(access *credentials.Access) error {
	c.credentialsMu.Lock()
	defer c.credentialsMu.Unlock()
	if err := c.connection.routes.updateCredentials(access); err != nil {
		return err
	}
	c.facts.setProblem(credentialsProblemKey, "")
	return nil
}

// load reads a kubeconfig file or the pod's service account once, for a cluster whose Access nobody keeps.
func loadAccess(account config.Account) (*credentials.Access, error) {
	return credentials.Load(context.Background(), credentials.Spec{InCluster: account.ServiceAccount,
		File: account.KubeconfigFile, Context: account.Context,
		Insecure: account.Insecure},
		credentials.Options{})
}
