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
	streamWindow = 128 << 10
	// defaultHeaderTimeout bounds how long an inventory request waits for an answer to begin. An API server ends
	// requests by itself after 60 s.
	defaultHeaderTimeout = 75 * time.Second
)

// connection is how an account reaches its API server.
type connection struct {
	// server is the API server's URL, shares what its accounts share.
	server string
	shares *server
	// routes sends requests with the account's credentials.
	routes         *routes
	headerTimeout  time.Duration
	requestTimeout time.Duration
	userAgent      string
}

func connect(account config.Account, o Options) (*connection, error) {
	if o.Shared == nil {
		o.Shared = NewShared()
	}
	access := o.Access
	if access == nil {
		var err error
		if access, err = load(account); err != nil {
			return nil, err
		}
	}
	first, err := newRoute(account, access, o.NoProxy)
	if err != nil {
		return nil, err
	}
	r := &routes{account: account, noProxy: o.NoProxy, refused: o.Refused, doubted: make(chan struct{}, 1),
		metrics: o.Shared.metrics}
	r.present.Store(first)
	c := &connection{
		server: first.server, shares: o.Shared.server(first.server), routes: r,
		headerTimeout: defaultHeaderTimeout, requestTimeout: o.RequestTimeout,
		userAgent: o.UserAgent,
	}
	if o.RequestTimeout > 0 {
		c.headerTimeout = o.RequestTimeout
	}
	return c, nil
}

// close ends all connections.
func (c *connection) close() { c.routes.close() }

const (
	// maximumWhole is enough for the discovery of thousands of kinds.
	maximumWhole = limits.AnswerBytes
	stall        = time.Minute
)

// forInventory returns a client configuration whose requests end with ctx.
func (c *connection) forInventory(ctx context.Context) *rest.Config {
	return c.config(&transport.Transport{
		Context:       ctx,
		Next:          c.routes,
		Limiter:       c.shares.inventory,
		HeaderTimeout: c.headerTimeout,
		MaxBodyBytes:  maximumWhole,
		StallTimeout:  stall,
	})
}

func (c *connection) config(next http.RoundTripper) *rest.Config {
	return &rest.Config{
		Host: c.server, Transport: next, UserAgent: c.userAgent,
		QPS:            -1, // the transport limits, so that waiting ends with the context too
		WarningHandler: rest.NoWarnings{},
	}
}
