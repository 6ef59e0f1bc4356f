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
	Spent *atomic.Int64
	// DryRun: nothing may be changed.
	DryRun bool
	// headers are added to requests, remark to their user agent (SetCaller). What the user agent begins with
	// stays: API servers name the manager of fields by it.
	headers http.Header
	remark  string
}

// ErrHeaderTimeout is returned when a response does not begin within Transport.HeaderTimeout.
var ErrHeaderTimeout = errors.New("no response within the time limit")

// RoundTrip sends the request; it and the reading of its answer end with either context.
func (b *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	stop := context.AfterFunc(b.Context, func() { cancel(context.Cause(b.Context)) })
	end := func() { stop(); cancel(nil) }
	if err := b.Limiter.Wait(ctx); err != nil {
		end()
		return nil, b.reason(err)
	}
	send := b.Next.RoundTrip
	if b.Gate != nil && req.URL.Query().Get("watch") == "" {
		send = b.inOrder
	}
	var timer *time.Timer
	if b.HeaderTimeout > 0 {
		timer = time.AfterFunc(b.HeaderTimeout, func() { cancel(ErrHeaderTimeout) })
	}
	if b.DryRun {
		req = dry(req)
	}
	if len(b.headers) > 0 || b.remark != "" {
		req = req.Clone(req.Context())
		maps.Copy(req.Header, b.headers)
		req.Header.Set("User-Agent", req.Header.Get("User-Agent")+b.remark)
	}
	began := time.Now()
	resp, err := send(req.WithContext(ctx))
	if b.Spent != nil {
		b.Spent.Add(int64(time.Since(began)))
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
		if b.StallTimeout > 0 {
			resp.Body = &patient{ReadCloser: resp.Body, ctx: ctx, limit: b.StallTimeout, cancel: cancel}
		}
		if b.MaxBodyBytes > 0 && query.Get("limit") == "" {
			resp.Body = &bounded{ReadCloser: resp.Body, left: b.MaxBodyBytes}
		}
	}
	resp.Body = &ending{ReadCloser: resp.Body, end: end}
	return resp, nil
}

func (b *Transport) reason(err error) error {
	if cause := context.Cause(b.Context); cause != nil {
		return cause
	}
	return err
}
