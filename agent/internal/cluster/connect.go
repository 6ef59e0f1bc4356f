package cluster

import (
	"context"
	"net/http"
	"time"

	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/agent/internal/cluster/transport"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/limits"
)

const (
	// streamWindow bounds what a listing or a watch that is not read holds in memory: while the outboxes are full, all
	// of them are not. It bounds what one stream can read as well: 2.5 MB a second from an API server that is 50 ms
	// away, before compression.
	streamWindowBytes = 128 << 10
	// defaultHeaderTimeout bounds how long an inventory request waits for an answer to begin. An API server ends
	// requests by itself after 60 s.
	defaultHeaderTimeout = 75 * time.Second
)

// connection is how an account reaches its API server.
type connection struct {
	// server is the API server's URL, shares what its accounts share.
	server string
	limits *serverLimits
	// routes sends requests with the account's credentials.
	routes         *routeSet
	headerTimeout  time.Duration
	requestTimeout time.Duration
	userAgent      string
}

func newConnection(account config.Account, opts Options) (*connection, error) {
	if opts.Shared == nil {
		opts.Shared = NewShared()
	}
	access := opts.Access
	if access == nil {
		var err error
		if access, err = loadAccess(account); err != nil {
			return nil, err
		}
	}
	first, err := newRoute(account, access, opts.NoProxy)
	if err != nil {
		return nil, err
	}
	r := &routeSet{account: account, noProxy: opts.NoProxy, onUnauthorized: opts.OnUnauthorized,
		authCheckRequests: make(chan struct{}, 1), metrics: opts.Shared.metrics}
	r.current.Store(first)
	c := &connection{
		server: first.server, limits: opts.Shared.limitsFor(first.server), routes: r,
		headerTimeout: defaultHeaderTimeout, requestTimeout: opts.RequestTimeout,
		userAgent: opts.UserAgent,
	}
	if opts.RequestTimeout > 0 {
		c.headerTimeout = opts.RequestTimeout
	}
	return c, nil
}

// close ends all connections.
func (c *connection) close() { c.routes.close() }

const (
	// maximumWhole is enough for the discovery of thousands of kinds.
	maxResponseBytes = limits.AnswerBytes
	stallTimeout     = time.Minute
)

// forInventory returns a client configuration whose requests end with ctx.
func (c *connection) inventoryConfig(ctx context.Context) *rest.Config {
	return c.restConfig(&transport.Transport{
		Context:       ctx,
		Next:          c.routes,
		Limiter:       c.limits.inventoryLimiter,
		HeaderTimeout: c.headerTimeout,
		MaxBodyBytes:  maxResponseBytes,
		StallTimeout:  stallTimeout,
	})
}

func (c *connection) restConfig(next http.RoundTripper) *rest.Config {
	return &rest.Config{
		Host: c.server, Transport: next, UserAgent: c.userAgent,
		QPS:            -1, // the transport limits, so that waiting ends with the context too
		WarningHandler: rest.NoWarnings{},
	}
}
