package cluster

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/cli-runtime/pkg/resource"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/cluster/transport"
	"github.com/fairlead/fairlead/agent/internal/config"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Client gives one operation access to a cluster. All of its requests are bound to the operation's context. It
// implements genericclioptions.RESTClientGetter for kubectl's libraries.
type Client struct {
	cluster      *Cluster
	ctx          context.Context
	transport    *transport.Transport
	resolver     *kindResolver
	apiWaitNanos atomic.Int64
	createdCount atomic.Uint32
	// namespace is the default namespace.
	namespace string
	// noRequestTimeout disables the per-request timeout.
	noRequestTimeout bool
	// wrapTransport is nil unless WrapTransport was called.
	wrapTransport func(http.RoundTripper) http.RoundTripper

	mu           sync.Mutex
	warnings     []string
	seenWarnings map[string]bool
}

// Client returns a client for one operation.
func (c *Cluster) Client(ctx context.Context) *Client {
	client := &Client{cluster: c, ctx: ctx, namespace: c.DefaultNamespace(), seenWarnings: map[string]bool{}}
	client.transport = &transport.Transport{
		Context:            ctx,
		Next:               successObserver{next: c.connection.transports, cluster: c},
		RateLimiter:        c.limits.operationLimiter,
		ConcurrencyLimiter: c.limits.operationConcurrencyLimiter,
		TotalWaitNanos:     &client.apiWaitNanos,
		CreatedCount:       &client.createdCount,
	}
	client.resolver = client.newResolver()
	return client
}

// newResolver returns a resolver whose checks count as requests of the operation, so that they do not wait behind
// lists. Like discovery, the checks use the account's own identity, because all operations share the catalog.
func (c *Client) newResolver() *kindResolver {
	config := c.cluster.connection.restConfig(&transport.Transport{
		Context:            c.ctx,
		Next:               c.transport.Next,
		RateLimiter:        c.transport.RateLimiter,
		ConcurrencyLimiter: c.transport.ConcurrencyLimiter,
		TotalWaitNanos:     c.transport.TotalWaitNanos,
		MaxBodyBytes:       maxResponseBytes,
	})
	return newKindResolver(c.ctx, c.cluster.catalogCache, config, c.Warn)
}

// DisableRequestTimeout makes requests ignore the configured timeoutSeconds, so that they end only with the operation.
// Writes need this because an interrupted write has an unknown outcome. Log requests need it because a job's logs can
// take any amount of time.
func (c *Client) DisableRequestTimeout() { c.noRequestTimeout = true }

// EnableReadRetries makes later reads retry server errors. A change needs this for the reads that are part of it,
// because its caller cannot tell which request failed, and must not repeat the change.
func (c *Client) EnableReadRetries() { c.transport.RetryReads = true }

// MarkAsRead makes later requests leave a part of the concurrency limit to changes.
func (c *Client) MarkAsRead() { c.transport.IsRead = true }

// EnableDryRun makes all later mutating requests server-side dry runs.
func (c *Client) EnableDryRun() { c.transport.DryRun = true }

// WrapTransport adds a layer to all later requests.
func (c *Client) WrapTransport(wrap func(http.RoundTripper) http.RoundTripper) {
	c.wrapTransport = wrap
}

// SetCaller attributes all later requests to the Spinnaker user who requested the operation. See
// transport.Transport.SetCaller.
func (c *Client) SetCaller(caller *linkv1.Caller, impersonation config.Impersonation) error {
	return c.transport.SetCaller(caller, impersonation)
}

// Server returns the API server's URL.
func (c *Client) Server() string { return c.cluster.connection.server }

// APIWaitTime returns the total time spent waiting for response headers from the API server.
func (c *Client) APIWaitTime() time.Duration { return time.Duration(c.apiWaitNanos.Load()) }

// CreatedCount returns the number of resources that the API server has created for the operation.
func (c *Client) CreatedCount() uint32 { return c.createdCount.Load() }

// Warn records a warning and ignores duplicates.
func (c *Client) Warn(text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.seenWarnings[text] {
		c.seenWarnings[text] = true
		c.warnings = append(c.warnings, text)
	}
}

// Warnings returns the warnings from the API server and kubectl's libraries, in order.
func (c *Client) Warnings() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.warnings
}

// HandleWarningHeader implements rest.WarningHandler. It records only warnings with code 299, the generic code that
// Kubernetes uses.
func (c *Client) HandleWarningHeader(code int, _ string, text string) {
	if code == 299 && text != "" {
		c.Warn(text)
	}
}

// ToRESTConfig returns a new configuration, which the caller may modify.
func (c *Client) ToRESTConfig() (*rest.Config, error) {
	config := c.cluster.connection.restConfig(c.transport)
	if c.wrapTransport != nil {
		config.Transport = c.wrapTransport(c.transport)
	}
	config.WarningHandler = c
	if !c.noRequestTimeout {
		config.Timeout = c.cluster.connection.requestTimeout
	}
	return config, nil
}

// ToDiscoveryClient returns a discovery client backed by the account's current catalog.
func (c *Client) ToDiscoveryClient() (discovery.CachedDiscoveryInterface, error) {
	catalog, err := c.cluster.catalogCache.get(c.ctx)
	if err != nil {
		return nil, err
	}
	config, err := c.ToRESTConfig()
	if err != nil {
		return nil, err
	}
	client, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return nil, err
	}
	return cachedDiscovery{catalog: catalog, client: client}, nil
}

// ToRESTMapper returns a mapper whose results are not older than the operation.
func (c *Client) ToRESTMapper() (meta.RESTMapper, error) { return c.resolver, nil }

// ResolveKind returns the REST mapping for a kind name, which it resolves as the kubectl CLI does. It returns an
// *UnknownKindError if the server does not have the kind.
func (c *Client) ResolveKind(kindName string) (*meta.RESTMapping, error) {
	return c.resolver.resolve(kindName)
}

// IsServed reports whether discovery lists resource now. Unlike other lookups, it also sees the changes that were made
// since the operation started.
func (c *Client) IsServed(resource schema.GroupVersionResource) bool {
	found, err := c.newResolver().ResourceFor(resource)
	return err == nil && found == resource
}

// RevalidateKinds refreshes the account's catalog if the API server's kinds have changed. Call it after the API server
// failed to serve a resolved kind, so that the next operation does not fail in the same way.
func (c *Client) RevalidateKinds() error { return c.resolver.revalidate(schema.GroupVersion{}) }

// Namespace returns the account's default namespace as of the start of the operation.
func (c *Client) Namespace() string { return c.namespace }

// UnstructuredClient returns a REST client for an API group and version. The client works on unstructured objects.
func (c *Client) UnstructuredClient(gv schema.GroupVersion) (*rest.RESTClient, error) {
	config, err := c.ToRESTConfig()
	if err != nil {
		return nil, err
	}
	return unstructuredClient(config, gv)
}

// UnstructuredWatchClient is like UnstructuredClient, but without the request timeout, which would end a watch early.
func (c *Client) UnstructuredWatchClient(gv schema.GroupVersion) (*rest.RESTClient, error) {
	config, err := c.ToRESTConfig()
	if err != nil {
		return nil, err
	}
	config.Timeout = 0
	return unstructuredClient(config, gv)
}

func unstructuredClient(config *rest.Config, gv schema.GroupVersion) (*rest.RESTClient, error) {
	config.ContentConfig = resource.UnstructuredPlusDefaultContentConfig()
	config.GroupVersion = &gv
	config.APIPath = "/apis"
	if gv.Group == "" {
		config.APIPath = "/api"
	}
	return rest.RESTClientFor(config)
}

// ToRawKubeConfigLoader returns a loader that provides only the namespace and the REST configuration.
func (c *Client) ToRawKubeConfigLoader() clientcmd.ClientConfig { return clientConfigLoader{c} }

type clientConfigLoader struct{ client *Client }

func (l clientConfigLoader) RawConfig() (clientcmdapi.Config, error) {
	return clientcmdapi.Config{}, nil
}
func (l clientConfigLoader) ClientConfig() (*rest.Config, error) { return l.client.ToRESTConfig() }
func (l clientConfigLoader) Namespace() (string, bool, error) {
	return l.client.Namespace(), false, nil
}
func (l clientConfigLoader) ConfigAccess() clientcmd.ConfigAccess { return nil }
