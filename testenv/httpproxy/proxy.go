// Package httpproxy is a reverse proxy with which a test observes, delays, changes or fails single HTTP requests.
// Package faultnet injects the faults of connections and of HTTP/2 streams.
//
// The proxy buffers each request and streams each response, so watches work. It responds with status 503 while it has
// no target, and with status 502 if the target is unreachable.
package httpproxy

import (
	"bytes"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"sync"
	"testing"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/connrotation"
)

// Hooks customize a Proxy. Each hook is optional, and is called concurrently.
//
// A hook may run until the proxy has stopped, so it must not use a client that an earlier cleanup closes.
type Hooks struct {
	// Request handles each request. It calls next to forward the request, which it may change first.
	Request func(w http.ResponseWriter, r *http.Request, next http.Handler)
	// Response receives each response of a target before the client does.
	Response func(*http.Response)
}

// Proxy is a cleartext reverse proxy on a loopback address. It is safe for concurrent use.
type Proxy struct {
	// URL is the proxy's base URL.
	URL string

	hooks  Hooks
	server *httptest.Server
	// dialer tracks the connections to API servers. Closing only the idle ones would leak a connection whose last
	// HTTP/2 stream is still being canceled.
	dialer *connrotation.Dialer

	mu         sync.Mutex
	transport  http.RoundTripper
	targets    []string
	nextTarget int
}

// Start starts a proxy that is closed at the end of the test. It forwards requests to the target URLs round-robin.
func Start(t testing.TB, hooks Hooks, targets ...string) *Proxy {
	t.Helper()
	p := &Proxy{hooks: hooks, targets: targets, transport: &http.Transport{MaxIdleConnsPerHost: 100}}
	p.dialer = connrotation.NewDialer(new(net.Dialer).DialContext)
	p.server = httptest.NewServer(http.HandlerFunc(p.serve))
	p.URL = p.server.URL
	t.Cleanup(func() {
		p.SetTargets() // A client that reconnects must not start a watch that Close would wait for.
		p.CloseConnections()
		p.server.Close()
		utilnet.CloseIdleConnectionsFor(p.transport)
		p.dialer.CloseAll()
	})
	return p
}

// SetTargets sets the base URLs for new requests.
func (p *Proxy) SetTargets(targets ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.targets = targets
}

// SetAPIServer forwards new requests to a Kubernetes API server, with the credentials of config.
func (p *Proxy) SetAPIServer(config *rest.Config) error {
	config = rest.CopyConfig(config)
	config.Dial = p.dialer.DialContext
	transport, err := rest.TransportFor(config)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	utilnet.CloseIdleConnectionsFor(p.transport)
	p.transport, p.targets = transport, []string{config.Host}
	return nil
}

// SetKubeconfig is like SetAPIServer, but reads a kubeconfig file.
func (p *Proxy) SetKubeconfig(file string) error {
	config, err := clientcmd.BuildConfigFromFlags("", file)
	if err != nil {
		return err
	}
	return p.SetAPIServer(config)
}

// WriteKubeconfig writes a kubeconfig for the proxy's clients, which need no credentials, and returns its path.
func (p *Proxy) WriteKubeconfig(t testing.TB) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "kubeconfig")
	if err := clientcmd.WriteToFile(api.Config{
		Clusters:       map[string]*api.Cluster{"proxy": {Server: p.URL}},
		AuthInfos:      map[string]*api.AuthInfo{"proxy": {}},
		Contexts:       map[string]*api.Context{"proxy": {Cluster: "proxy", AuthInfo: "proxy"}},
		CurrentContext: "proxy",
	}, file); err != nil {
		t.Fatal(err)
	}
	return file
}

// CloseConnections closes the connections of all clients, which ends their watches.
func (p *Proxy) CloseConnections() { p.server.CloseClientConnections() }

func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body) // The server detects a closed connection only after the body is read.
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	r = r.Clone(r.Context())
	r.Body = io.NopCloser(bytes.NewReader(body))
	if p.hooks.Request == nil {
		p.forward(w, r)
		return
	}
	p.hooks.Request(w, r, http.HandlerFunc(p.forward))
}

// pickTarget returns "" if the proxy has no target.
func (p *Proxy) pickTarget() (string, http.RoundTripper) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.targets) == 0 {
		return "", nil
	}
	p.nextTarget++
	return p.targets[(p.nextTarget-1)%len(p.targets)], p.transport
}

func (p *Proxy) forward(w http.ResponseWriter, r *http.Request) {
	address, transport := p.pickTarget()
	target, err := url.ParseRequestURI(address)
	if err != nil {
		http.Error(w, "the proxy has no valid target: "+err.Error(), http.StatusServiceUnavailable)
		return
	}
	(&httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1, ErrorLog: log.New(io.Discard, "", 0),
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) },
		ModifyResponse: func(response *http.Response) error {
			if p.hooks.Response != nil {
				p.hooks.Response(response)
			}
			return nil
		},
	}).ServeHTTP(w, r)
}
