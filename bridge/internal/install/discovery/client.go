package discovery

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/rest"
)

const (
	// dialTimeout makes an unreachable cluster fail quickly.
	dialTimeout = 5 * time.Second
	// idleConnTimeout closes a connection before a load balancer or a sleeping laptop is likely to drop it silently.
	idleConnTimeout = 30 * time.Second
	// maxConnections limits the concurrent port-forward sessions to one pod. It equals the number of connections that a
	// browser opens to one host.
	maxConnections = 6
	// maxPodAttempts limits how many running pods are tried before a connection attempt fails.
	maxPodAttempts = 3
)

// Options configure a Client.
type Options struct {
	// PodName selects a pod by name. If it is empty, the client selects the most suitable pod.
	PodName string
	// Port is the admin port. If it is 0, the client detects the port.
	Port int
	// ReadTokenFromPod makes the client read the admin token from the pod with exec. If it is false, the client needs
	// no exec permission.
	ReadTokenFromPod bool
	// TLS is the configuration for verifying the bridge's certificate. If it is nil, the client uses plain HTTP inside
	// the port-forward session. A bridge accepts plain HTTP there even before it has a certificate.
	TLS *tls.Config
}

// Location identifies the pod of a bridge.
type Location struct {
	Context, Namespace, Pod string
}

func (l Location) String() string {
	return fmt.Sprintf("pod %s/%s (context %q)", l.Namespace, l.Pod, l.Context)
}

// Client sends HTTP requests to a bridge in a cluster. It connects on first use, and finds a bridge again after a
// failure. It is safe for concurrent use.
type Client struct {
	options    Options
	restClient *rest.RESTClient
	// apiServerURL is the API server's URL without credentials.
	apiServerURL string

	// connectLock is held while the client connects, and guards the cluster field. It is a channel so that waiting for
	// the lock can be canceled. After a search has found a bridge, cluster.Namespace is that bridge's namespace and no
	// longer changes.
	connectLock chan struct{}
	cluster     Cluster
	// currentEndpoint is the endpoint that the client connected to most recently. If it is marked as failed, the next
	// request reconnects.
	currentEndpoint atomic.Pointer[endpoint]
}

// endpoint is the admin API of one pod.
type endpoint struct {
	location  Location
	token     string
	transport *http.Transport
	// isStarting is true if the bridge had not finished starting when the client connected.
	isStarting bool
	failed     atomic.Bool
}

// New returns a client for the bridges of a cluster. It sends no request.
func New(cluster *Cluster, options Options) (*Client, error) {
	if options.PodName != "" && len(validation.IsDNS1123Subdomain(options.PodName)) > 0 {
		return nil, fmt.Errorf("invalid pod name %q; use a name that \"kubectl get pods\" lists", options.PodName)
	}
	scheme := runtime.NewScheme()
	if err := corev1.AddToScheme(scheme); err != nil {
		return nil, err
	}
	config := rest.CopyConfig(cluster.Config)
	config.APIPath, config.GroupVersion, config.QPS = "/api", &corev1.SchemeGroupVersion, -1
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	config.AcceptContentTypes = runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON
	config.Dial = (&net.Dialer{Timeout: dialTimeout}).DialContext
	api, err := rest.RESTClientFor(config)
	if err != nil {
		return nil, fmt.Errorf("cannot use context %q: %w", cluster.Context, err)
	}
	server := api.Get().URL()
	return &Client{
		options:      options,
		restClient:   api,
		apiServerURL: server.Scheme + "://" + server.Host,
		connectLock:  make(chan struct{}, 1),
		cluster:      *cluster,
	}, nil
}

// URL returns the base URL for requests. The host name only has to match the bridge's certificate, because all
// connections go through a port forward.
func (c *Client) URL() string {
	if c.options.TLS != nil {
		return "https://localhost"
	}
	return "http://localhost"
}

// Connect finds a bridge, unless the client is already connected.
func (c *Client) Connect(ctx context.Context) error {
	_, err := c.connect(ctx)
	return err
}

// Location returns the location of the bridge that the client connected to most recently. The boolean is false if the
// client has never connected.
func (c *Client) Location() (Location, bool) {
	if e := c.currentEndpoint.Load(); e != nil {
		return e.location, true
	}
	return Location{}, false
}

// Token returns the admin token of the connected bridge. It requires Options.ReadTokenFromPod.
func (c *Client) Token(ctx context.Context) (string, error) {
	e, err := c.connect(ctx)
	if err != nil {
		return "", err
	}
	return e.token, nil
}

// Close closes the idle connections and port-forward sessions.
func (c *Client) Close() {
	utilnet.CloseIdleConnectionsFor(c.restClient.Client.Transport)
	if e := c.currentEndpoint.Load(); e != nil {
		e.markFailed()
	}
}

func (e *endpoint) markFailed() {
	e.failed.Store(true)
	e.transport.CloseIdleConnections()
}

func (c *Client) connect(ctx context.Context) (*endpoint, error) {
	select {
	case c.connectLock <- struct{}{}:
		defer func() { <-c.connectLock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if e := c.currentEndpoint.Load(); e != nil && !e.failed.Load() {
		return e, nil
	}
	e, err := c.connectToBestPod(ctx)
	if errors.Is(ctx.Err(), context.Canceled) && err != nil {
		return nil, ctx.Err()
	}
	if err == nil {
		c.currentEndpoint.Store(e)
	}
	return e, err
}

// connectToBestPod tries the running bridges from most to least suitable, and returns the first that has started. A
// pod's status does not show that, because a sidecar is always ready. If none has started, connectToBestPod returns the
// first that responds, or else the error for the most suitable pod.
func (c *Client) connectToBestPod(ctx context.Context) (*endpoint, error) {
	pods, err := c.findBridgePods(ctx)
	if err != nil {
		return nil, err
	}
	var firstStarting *endpoint
	var firstErr error
	for _, pod := range pods[:min(len(pods), maxPodAttempts)] {
		e, err := c.connectToPod(ctx, pod)
		if err == nil && !e.isStarting {
			return e, nil
		}
		if err == nil {
			e.transport.CloseIdleConnections()
			firstStarting = cmp.Or(firstStarting, e)
			continue
		}
		firstErr = cmp.Or(firstErr, err)
		if !hasReason(err, Unavailable) || ctx.Err() != nil {
			break
		}
	}
	if firstStarting != nil {
		return firstStarting, nil
	}
	return nil, firstErr
}

func hasReason(err error, reason ErrorReason) bool {
	var known *Error
	return errors.As(err, &known) && known.Reason == reason
}

func (c *Client) connectToPod(ctx context.Context, pod bridgePod) (*endpoint, error) {
	settings, err := c.readAdminSettings(ctx, pod)
	if err != nil {
		return nil, err
	}
	e := &endpoint{location: Location{Context: c.cluster.Context, Namespace: pod.Namespace, Pod: pod.Name}}
	if c.options.ReadTokenFromPod {
		if e.token, err = c.readToken(ctx, pod, settings.TokenFile); err != nil {
			return nil, err
		}
	}
	port := cmp.Or(c.options.Port, pod.adminPort(settings.Address))
	e.transport = &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return c.dial(ctx, pod, port)
		},
		TLSClientConfig:     c.options.TLS,
		TLSHandshakeTimeout: requestTimeout,
		IdleConnTimeout:     idleConnTimeout,
		MaxConnsPerHost:     maxConnections,
		MaxIdleConnsPerHost: maxConnections,
	}
	err = c.probe(ctx, e)
	if err == nil {
		return e, nil
	}
	e.markFailed()
	if known := (*Error)(nil); errors.As(err, &known) {
		return nil, known
	}
	failure := errorf(Unavailable, "the bridge in %s does not respond on port %d: %v; check that its admin.address "+
		"includes localhost, pass another port with --bridge-port, or run: %s",
		e.location, port, err, c.logsCommand(pod, false))
	failure.cause = err
	return nil, failure
}

// probe checks that the bridge is listening before the client sends a real request. The kubelet reports a closed port
// only after the client has started to send data. Without the probe, a write request to a closed port would fail with
// an unknown outcome. probe also sets e.isStarting.
func (c *Client) probe(ctx context.Context, e *endpoint) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.URL()+"/healthz", nil)
	if err != nil {
		return err
	}
	response, err := e.transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET /healthz returned %s", response.Status)
	}
	// Read the whole body, so that the first real request can reuse the connection.
	body, err := io.ReadAll(io.LimitReader(response.Body, maxFileBytes))
	if err != nil {
		return err
	}
	var health struct{ Status string }
	if err := json.Unmarshal(body, &health); err != nil {
		return fmt.Errorf("GET /healthz: %w", err)
	}
	e.isStarting = health.Status == "starting"
	return nil
}
