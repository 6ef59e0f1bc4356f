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

// Transport ties requests to a context that is not the request's own, because much of kubectl's library knows none, and
// limits their rate.
type Transport struct {
	Context context.Context
	Next    http.RoundTripper
	Limiter *rate.Limiter
	// Gate bounds those that wait for an answer; nil: nothing does. Watches, whose answers begin at once and may be
	// waited for long, pass.
	Gate          *Gate
	HeaderTimeout time.Duration
	// MaxBodyBytes bounds an answer that is read whole, in bytes, and StallTimeout how long any but a watch may stand
	// still; 0:
	// nothing does.
	MaxBodyBytes int64
	StallTimeout time.Duration
	// Spent sums the nanoseconds until answers began; nil: not wanted.
	TotalLatency *atomic.Int64
	// DryRun: nothing may be changed.
	DryRun bool
	// headers are added to requests, remark to their user agent (SetCaller). What the user agent begins with
	// stays: API servers name the manager of fields by it.
	headers         http.Header
	userAgentSuffix string
}

// ErrHeaderTimeout is returned when a response does not begin within Transport.HeaderTimeout.
var ErrHeaderTimeout = errors.New("no response within the time limit")

// RoundTrip sends the request; it and the reading of its answer end with either context.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	stop := context.AfterFunc(t.Context, func() { cancel(context.Cause(t.Context)) })
	cleanup := func() { stop(); cancel(nil) }
	if err := t.Limiter.Wait(ctx); err != nil {
		cleanup()
		return nil, t.preferContextCause(err)
	}
	send := t.Next.RoundTrip
	if t.Gate != nil && req.URL.Query().Get("watch") == "" {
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
	resp, err := send(req.WithContext(ctx))
	if t.TotalLatency != nil {
		t.TotalLatency.Add(int64(time.Since(start)))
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
	if req.Method != http.MethodGet && resp.StatusCode >= http.StatusInternalServerError &&
		!strings.HasPrefix(resp.Header.Get("Content-Type"), "application/") {
		// client-go would send it again. An API server says so of what it has not begun; a gateway may have passed it
		// on.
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
