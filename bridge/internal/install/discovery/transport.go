package discovery

import (
	"context"
	"errors"
	"io"
	"net/http"
)

// Transport returns a transport that sends requests to the bridge unchanged.
func (c *Client) Transport() http.RoundTripper {
	return roundTripperFunc(func(r *http.Request) (*http.Response, error) { return c.roundTrip(r, false) })
}

// AdminTransport returns a transport that adds the pod's admin token to each request. It requires
// Options.ReadTokenFromPod.
func (c *Client) AdminTransport() http.RoundTripper {
	return roundTripperFunc(func(r *http.Request) (*http.Response, error) { return c.roundTrip(r, true) })
}

// roundTrip sends a request. If the pod was replaced since the previous request, it finds a bridge again and resends
// the request once.
func (c *Client) roundTrip(original *http.Request, withToken bool) (*http.Response, error) {
	ctx, body := original.Context(), original.Body
	canResend := body == nil || body == http.NoBody || original.GetBody != nil
	for ; ; canResend = false {
		e, err := c.connect(ctx)
		if err != nil {
			if body != nil {
				_ = body.Close()
			}
			return nil, err
		}
		request := original.Clone(ctx)
		request.Body = body
		if withToken {
			request.Header.Set("Authorization", "Bearer "+e.token)
		}
		response, err := e.transport.RoundTrip(request)

		var dialError *Error
		switch {
		case errors.As(err, &dialError):
			e.markFailed()
			if !canResend {
				return nil, dialError
			}
		case err != nil:
			return nil, e.connectionLostError(ctx, err)
		case response.StatusCode == http.StatusUnauthorized && c.options.ReadTokenFromPod:
			// The pod may have been replaced by one with the same name and a new token, so reconnect and read the token
			// again.
			e.markFailed()
			if !canResend || !withToken {
				return response, nil
			}
			_ = response.Body.Close()
		default:
			response.Body = &responseBody{ReadCloser: response.Body, ctx: ctx, endpoint: e}
			return response, nil
		}
		if original.GetBody != nil {
			if body, err = original.GetBody(); err != nil {
				return nil, err
			}
		}
	}
}

// connectionLostError discards the endpoint and wraps err as a ConnectionLost error, which means that the bridge may
// have received the request. If ctx was canceled, it returns the context's error instead.
func (e *endpoint) connectionLostError(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	e.markFailed()
	return errorf(ConnectionLost, "lost the connection to the bridge in %s: %v", e.location, err)
}

// responseBody wraps an HTTP response body and converts read errors to ConnectionLost errors.
type responseBody struct {
	io.ReadCloser

	ctx      context.Context
	endpoint *endpoint
}

func (b *responseBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = b.endpoint.connectionLostError(b.ctx, err)
	}
	return n, err
}
