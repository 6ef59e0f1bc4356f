package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/limits"
	"golang.org/x/time/rate"
	"k8s.io/client-go/rest"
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
	return c.config(&bound{
		ctx:           ctx,
		next:          c.routes,
		limiter:       c.shares.inventory,
		headerTimeout: c.headerTimeout,
		whole:         maximumWhole,
		stall:         stall,
	})
}

func (c *connection) config(transport http.RoundTripper) *rest.Config {
	return &rest.Config{
		Host: c.server, Transport: transport, UserAgent: c.userAgent,
		QPS:            -1, // the transport limits, so that waiting ends with the context too
		WarningHandler: rest.NoWarnings{},
	}
}

// bound ties requests to a context that is not the request's own, because much of kubectl's library knows none, and
// limits their rate.
type bound struct {
	ctx     context.Context
	next    http.RoundTripper
	limiter *rate.Limiter
	// gate bounds those that wait for an answer; nil: nothing does. Watches, whose answers begin at once and may be
	// waited for long, pass.
	gate          *gate
	headerTimeout time.Duration
	// whole bounds an answer that is read whole, in bytes, and stall how long any but a watch may stand still; 0:
	// nothing does.
	whole int64
	stall time.Duration
	// spent sums the nanoseconds until answers began; nil: not wanted.
	spent *atomic.Int64
	// rehearse: nothing may be changed (Client.Rehearse).
	rehearse bool
	// headers are added to requests, remark to their user agent (Client.SpeakFor). What the user agent begins with
	// stays: API servers name the manager of fields by it.
	headers http.Header
	remark  string
}

var errNoAnswer = errors.New("no response within the time limit")

// RoundTrip sends the request; it and the reading of its answer end with either context.
func (b *bound) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	stop := context.AfterFunc(b.ctx, func() { cancel(context.Cause(b.ctx)) })
	end := func() { stop(); cancel(nil) }
	if err := b.limiter.Wait(ctx); err != nil {
		end()
		return nil, b.reason(err)
	}
	send := b.next.RoundTrip
	if b.gate != nil && req.URL.Query().Get("watch") == "" {
		send = b.inOrder
	}
	var timer *time.Timer
	if b.headerTimeout > 0 {
		timer = time.AfterFunc(b.headerTimeout, func() { cancel(errNoAnswer) })
	}
	if b.rehearse {
		req = dry(req)
	}
	if len(b.headers) > 0 || b.remark != "" {
		req = req.Clone(req.Context())
		maps.Copy(req.Header, b.headers)
		req.Header.Set("User-Agent", req.Header.Get("User-Agent")+b.remark)
	}
	began := time.Now()
	resp, err := send(req.WithContext(ctx))
	if b.spent != nil {
		b.spent.Add(int64(time.Since(began)))
	}
	if timer != nil {
		timer.Stop()
	}
	if err != nil {
		if cause := context.Cause(ctx); cause != nil && req.Context().Err() == nil {
			err = cause
		}
		end()
		return nil, b.reason(err)
	}
	if req.Method != http.MethodGet && resp.StatusCode >= http.StatusInternalServerError &&
		!strings.HasPrefix(resp.Header.Get("Content-Type"), "application/") {
		// client-go would send it again. An API server says so of what it has not begun; a gateway may have passed it
		// on.
		resp.Header.Del("Retry-After")
	}
	if query := req.URL.Query(); query.Get("watch") == "" {
		if b.stall > 0 {
			resp.Body = &patient{ReadCloser: resp.Body, ctx: ctx, limit: b.stall, cancel: cancel}
		}
		if b.whole > 0 && query.Get("limit") == "" {
			resp.Body = &bounded{ReadCloser: resp.Body, left: b.whole}
		}
	}
	resp.Body = &ending{ReadCloser: resp.Body, end: end}
	return resp, nil
}

// What an API server may send is nobody's promise.
var (
	errStalled = errors.New("the response stalled")
	errTooLong = fmt.Errorf("the response exceeds %d bytes", maximumWhole)
)

// patient ends a request whose answer stands still.
type patient struct {
	io.ReadCloser
	ctx    context.Context
	limit  time.Duration
	cancel context.CancelCauseFunc
}

func (p *patient) Read(to []byte) (int, error) {
	timer := time.AfterFunc(p.limit, func() { p.cancel(errStalled) })
	n, err := p.ReadCloser.Read(to)
	if !timer.Stop() && err != nil && errors.Is(context.Cause(p.ctx), errStalled) {
		err = errStalled
	}
	return n, err
}

// bounded refuses more than so many bytes.
type bounded struct {
	io.ReadCloser
	left int64
}

func (b *bounded) Read(to []byte) (int, error) {
	n, err := b.ReadCloser.Read(to)
	if b.left -= int64(n); b.left < 0 {
		return 0, errTooLong
	}
	return n, err
}

func (b *bound) reason(err error) error {
	if cause := context.Cause(b.ctx); cause != nil {
		return cause
	}
	return err
}

// ending runs end when a body is closed.
type ending struct {
	io.ReadCloser
	end func()
}

func (e *ending) Close() error {
	err := e.ReadCloser.Close()
	e.end()
	return err
}
