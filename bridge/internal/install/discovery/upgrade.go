package discovery

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	"k8s.io/streaming/pkg/httpstream"
)

// requestTimeout limits each request to the API server.
const requestTimeout = 15 * time.Second

// callWithTimeout runs call in a goroutine, and returns when call finishes or the timeout expires. The goroutine is
// needed because credential plugins and client-go's connection upgrades ignore contexts. If call succeeds after
// callWithTimeout has returned, its result is passed to discard for cleanup.
func callWithTimeout[T any](ctx context.Context, timeout time.Duration, call func(context.Context) (T, error),
	discard func(T)) (T, error) {
	// Errors are returned to the caller, so client-go must not also log them to the user's terminal.
	ctx, cancel := context.WithTimeoutCause(klog.NewContext(ctx, klog.Logger{}), timeout,
		fmt.Errorf("no response within %s", timeout))
	defer cancel()
	type result struct {
		value T
		err   error
	}
	done := make(chan result)
	go func() {
		value, err := call(ctx)
		select {
		case done <- result{value, err}:
		case <-ctx.Done():
			if err == nil && discard != nil {
				discard(value)
			}
		}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var zero T
		return zero, context.Cause(ctx)
	}
}

// shouldUseSPDY reports whether a failed WebSocket upgrade should be retried with SPDY. A permission error is also
// retried, because WebSocket needs the RBAC verb "get", and many roles grant only the verb "create" that SPDY needs.
func shouldUseSPDY(err error) bool {
	return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
}

// upgradeRequest is one exec or port-forward request, which upgrades its connection to WebSocket or SPDY. It records
// the response status, which client-go's SPDY errors omit.
type upgradeRequest struct {
	config             *rest.Config
	responseStatusCode atomic.Int64
}

func (c *Client) newUpgradeRequest() *upgradeRequest {
	u := &upgradeRequest{config: rest.CopyConfig(c.cluster.Config)}
	u.config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripperFunc(func(request *http.Request) (*http.Response, error) {
			response, err := next.RoundTrip(request)
			if err == nil {
				u.responseStatusCode.Store(int64(response.StatusCode))
			}
			return response, err
		})
	})
	return u
}

type roundTripperFunc func(*http.Request) (*http.Response, error)

func (f roundTripperFunc) RoundTrip(request *http.Request) (*http.Response, error) { return f(request) }

// subresourceRequest starts a request for a subresource of a pod.
func (c *Client) subresourceRequest(pod bridgePod, name string) *rest.Request {
	return c.restClient.Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource(name)
}
