package cluster

import (
	"context"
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

// Client is what one operation needs of a cluster. Everything that it does ends with the operation's context. It is a
// genericclioptions.RESTClientGetter, which kubectl's library is built on.
type Client struct {
	cluster   *Cluster
	ctx       context.Context
	transport *transport.Transport
	apiTime   atomic.Int64
	// namespace is the default one.
	namespace string
	// patient: no request has a time limit of its own.
	noRequestTimeout bool

	mu           sync.Mutex
	warnings     []string
	seenWarnings map[string]bool
}

// Client makes a client for one operation.
func (c *Cluster) Client(ctx context.Context) *Client {
	client := &Client{cluster: c, ctx: ctx, namespace: c.connection.routes.current.Load().namespace,
		seenWarnings: map[string]bool{}}
	client.transport = &transport.Transport{
		Context: ctx,
		Next:    c.connection.routes,
		Limiter: c.limits.operationLimiter,
		Gate:    c.limits.operationGate,
		Spent:   &client.apiTime,
	}
	return client
}

// BePatient has requests end with the operation alone, whatever the configuration allows each (timeoutSeconds): of a
// change that is cut off nobody knows whether it took effect, and the logs of a job may take as long as they like.
func (c *Client) DisableRequestTimeout() { c.noRequestTimeout = true }

// Rehearse has the API server do nothing of what it is asked for from now on, but say what it would: all requests that
// change something are dry runs.
func (c *Client) EnableDryRun() { c.transport.DryRun = true }

// SpeakFor attributes all later requests to the caller. See transport.Transport.SetCaller.
func (c *Client) SetCaller(caller *linkv1.Caller, as config.Impersonation) error {
	return c.transport.SetCaller(caller, as)
}

// Server is the API server's URL.
func (c *Client) Server() string { return c.cluster.connection.server }

// Spent is the time until the API server's answers began, summed.
func (c *Client) APITime() time.Duration { return time.Duration(c.apiTime.Load()) }

// Warn notes a warning, once.
func (c *Client) Warn(text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.seenWarnings[text] {
		c.seenWarnings[text] = true
		c.warnings = append(c.warnings, text)
	}
}

// Warnings returns what the API server and kubectl's library warned of, in order.
func (c *Client) Warnings() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.warnings
}

// HandleWarningHeader takes a warning of the API server (rest.WarningHandler). 299 is the code for warnings without
// one.
func (c *Client) HandleWarningHeader(code int, _ string, text string) {
	if code == 299 && text != "" {
		c.Warn(text)
	}
}

// ToRESTConfig returns a configuration of its own, that the caller may change.
func (c *Client) ToRESTConfig() (*rest.Config, error) {
	config := c.cluster.connection.restConfig(c.transport)
	config.WarningHandler = c
	if !c.noRequestTimeout {
		config.Timeout = c.cluster.connection.requestTimeout
	}
	return config, nil
}

// ToDiscoveryClient shows the account's present kinds.
func (c *Client) ToDiscoveryClient() (discovery.CachedDiscoveryInterface, error) {
	catalog, err := c.cluster.catalogs.get(c.ctx)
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

// ToRESTMapper resolves kinds; a miss reads discovery again.
func (c *Client) ToRESTMapper() (meta.RESTMapper, error) {
	return refreshingMapper{ctx: c.ctx, catalogs: c.cluster.catalogs, warn: c.Warn}, nil
}

// Mapping resolves a kind as kubectl's command line does. The error is an *UnknownKindError if the server does not have
// it.
func (c *Client) Mapping(token string) (*meta.RESTMapping, error) {
	return c.cluster.catalogs.resolve(c.ctx, token, c.Warn)
}

// Recheck resolves a kind again that the API server turned out not to serve as was says.
func (c *Client) RefreshMapping(token string, previous *meta.RESTMapping) (*meta.RESTMapping, error) {
	return c.cluster.catalogs.refreshMapping(c.ctx, token, previous, c.Warn)
}

// Namespace is the account's default namespace, as it was when the operation began.
func (c *Client) Namespace() string { return c.namespace }

// REST returns a client for a group and version that works on unstructured objects.
func (c *Client) REST(gv schema.GroupVersion) (*rest.RESTClient, error) {
	config, err := c.ToRESTConfig()
	if err != nil {
		return nil, err
	}
	return unstructuredClient(config, gv)
}

// WatchREST is like REST, but without the request timeout, which would end a watch early.
func (c *Client) WatchREST(gv schema.GroupVersion) (*rest.RESTClient, error) {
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

// ToRawKubeConfigLoader tells namespace and configuration only.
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
