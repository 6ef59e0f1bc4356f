package transport

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// Transport is an http.RoundTripper that rate limits requests and cancels them when Context ends. The Context field is
// needed because much of kubectl's library code does not pass a context.
type Transport struct {
	Context     context.Context
	Next        http.RoundTripper
	RateLimiter *rate.Limiter
	// ConcurrencyLimiter limits how many requests wait for a response at the same time, and may be nil. Watches bypass
	// this limit, because their responses start immediately and stay open.
	ConcurrencyLimiter *ConcurrencyLimiter
	HeaderTimeout      time.Duration
	// MaxBodyBytes limits a response that is not paginated. StallTimeout limits how long a read of the body may block.
	// Neither applies to watches, and zero means no limit.
	MaxBodyBytes int64
	StallTimeout time.Duration
	// TotalWaitNanos accumulates the nanoseconds spent waiting for response headers. It may be nil.
	TotalWaitNanos *atomic.Int64
	// CreatedCount counts the responses with the status 201 Created. It may be nil.
	CreatedCount *atomic.Uint32
	// DryRun makes every mutating request a server-side dry run.
	DryRun bool
	// IsRead is true if the requests belong to a read operation, and must leave room for changes.
	IsRead bool
	// RetryReads repeats a GET request after a server error.
	RetryReads bool
	// headers and userAgentSuffix are added to every request; see SetCaller. The start of the user agent must not
	// change, because the API server derives the field manager from it.
	headers         http.Header
	userAgentSuffix string
}

// ErrHeaderTimeout is returned when a response does not begin within Transport.HeaderTimeout.
var ErrHeaderTimeout = errors.New("no response within the time limit")

// RoundTrip implements http.RoundTripper. The request and its response body are canceled with either the request's
// context or t.Context.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	stop := context.AfterFunc(t.Context, func() { cancel(context.Cause(t.Context)) })
	cleanup := func() { stop(); cancel(nil) }
	if err := t.RateLimiter.Wait(ctx); err != nil {
		cleanup()
		return nil, t.preferContextCause(err)
	}
	send := t.Next.RoundTrip
	if t.ConcurrencyLimiter != nil && req.URL.Query().Get("watch") == "" {
		send = t.roundTripWithRetry
	}
	var timer *time.Timer
	if t.HeaderTimeout > 0 {
		timer = time.AfterFunc(t.HeaderTimeout, func() { cancel(ErrHeaderTimeout) })
	}
	if t.DryRun {
		req = withDryRun(req)
	}
	if len(t.headers) > 0 || t.userAgentSuffix != "" {
		req = req.Clone(req.Context())
		maps.Copy(req.Header, t.headers)
		req.Header.Set("User-Agent", req.Header.Get("User-Agent")+t.userAgentSuffix)
	}
	start := time.Now()
	if t.RetryReads && req.Method == http.MethodGet {
		send = withReadRetries(send)
	}
	resp, err := send(req.WithContext(ctx))
	if t.TotalWaitNanos != nil {
		t.TotalWaitNanos.Add(int64(time.Since(start)))
	}
	if timer != nil {
		timer.Stop()
	}
	if err != nil {
		if cause := context.Cause(ctx); cause != nil && req.Context().Err() == nil {
			err = cause
		}
		cleanup()
		return nil, t.preferContextCause(err)
	}
	if t.CreatedCount != nil && resp.StatusCode == http.StatusCreated {
		t.CreatedCount.Add(1)
	}
	if req.Method != http.MethodGet && resp.StatusCode >= http.StatusInternalServerError &&
		!strings.HasPrefix(resp.Header.Get("Content-Type"), "application/") {
		// Remove Retry-After from a gateway's error, so that client-go does not repeat the write. An API server sends
		// Retry-After only for requests that it has not started, but a gateway may already have forwarded the request.
		resp.Header.Del("Retry-After")
	}
	if query := req.URL.Query(); query.Get("watch") == "" {
		if t.StallTimeout > 0 {
			resp.Body = &stallTimeoutBody{ReadCloser: resp.Body, ctx: ctx, timeout: t.StallTimeout, cancel: cancel}
		}
		if t.MaxBodyBytes > 0 && query.Get("limit") == "" {
			resp.Body = &sizeLimitedBody{ReadCloser: resp.Body, remaining: t.MaxBodyBytes}
		}
	}
	resp.Body = &closeHookBody{ReadCloser: resp.Body, onClose: cleanup}
	return resp, nil
}

func (t *Transport) preferContextCause(err error) error {
	if cause := context.Cause(t.Context); cause != nil {
		return cause
	}
	return err
}
