package requestbudget

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/base/protolimit"
	"github.com/fairlead/fairlead/internal/limits"
)

// maxBodyBytes is the size of the largest message, with the five bytes that frame it in a streaming call.
const maxBodyBytes = limits.RequestBytes + 5

var (
	errBusy = fmt.Errorf("the bridge is busy with other large requests (waited %s); "+
		"the request was not started, so retry it", limits.RequestQueueTimeout)
	errTooLarge = fmt.Errorf("the request body exceeds %d bytes", limits.RequestBytes)
)

// Budget limits the concurrent requests of one endpoint.
type Budget struct {
	receiving, processing stage
	// receiveTimeout is how long the sender of a request that has a reservation may take.
	receiveTimeout time.Duration
}

// ForPlugin returns the budget of the plugin endpoint.
func ForPlugin() *Budget { return newBudget(limits.PluginBudgetBytes, limits.PluginReceiveTimeout) }

// ForAdmin returns the budget of the admin API and the console.
func ForAdmin() *Budget { return newBudget(limits.AdminBudgetBytes, limits.AdminReceiveTimeout) }

func newBudget(maxBytes int64, receiveTimeout time.Duration) *Budget {
	return &Budget{receiving: newStage(maxBytes), processing: newStage(maxBytes), receiveTimeout: receiveTimeout}
}

// Admit receives the body of an authenticated request, and waits until the request fits in the budget. It replaces
// r.Body with the received body. The caller must call release when it has handled the request.
//
// An error is a Connect error. Its code is Unavailable if the sender should retry, and ResourceExhausted if the body is
// too large.
func (b *Budget) Admit(w http.ResponseWriter, r *http.Request) (release func(), err error) {
	body, releaseBody, err := b.receive(w, r)
	if err != nil {
		return nil, b.toConnectError(err)
	}
	defer releaseBody()

	releaseRequest, err := b.processing.reserve(r.Context(), protolimit.EstimateRequest(r, body))
	if err != nil {
		return nil, b.toConnectError(err)
	}
	r.Body = io.NopCloser(&receivedBody{body})
	expiry := time.AfterFunc(limits.ReservationTTL, releaseRequest)
	return func() {
		expiry.Stop()
		releaseRequest()
	}, nil
}

// receive returns a request's body, and the function that releases its reservation in the first stage.
func (b *Budget) receive(w http.ResponseWriter, r *http.Request) (body []byte, release func(), err error) {
	size := r.ContentLength
	if size > maxBodyBytes {
		drain(w, r)
		return nil, nil, errTooLarge
	}
	var buffer bytes.Buffer
	if size <= limits.UnbudgetedRequestBytes { // This includes an unknown length, which is negative.
		if _, err := buffer.ReadFrom(io.LimitReader(r.Body, limits.UnbudgetedRequestBytes+1)); err != nil {
			return nil, nil, err
		}
		if buffer.Len() <= limits.UnbudgetedRequestBytes {
			return buffer.Bytes(), func() {}, nil
		}
		size = maxBodyBytes
	}

	release, err = b.receiving.reserve(r.Context(), size)
	if err != nil {
		drain(w, r)
		return nil, nil, err
	}
	setReadTimeout(w, b.receiveTimeout)
	buffer.Grow(int(max(r.ContentLength, 0)) + bytes.MinRead)
	if _, err := buffer.ReadFrom(io.LimitReader(r.Body, maxBodyBytes+1-int64(buffer.Len()))); err != nil {
		release()
		return nil, nil, err
	}
	if buffer.Len() > maxBodyBytes {
		release()
		drain(w, r)
		return nil, nil, errTooLarge
	}
	return buffer.Bytes(), release, nil
}

// drain discards the body of a rejected request. Many clients read the response only after they have sent the whole
// request, and a closed connection would leave them unsure whether the request was processed.
func drain(w http.ResponseWriter, r *http.Request) {
	setReadTimeout(w, limits.BodyDrainTimeout)
	_, _ = io.Copy(io.Discard, r.Body) // The request is rejected in any case.
}

func setReadTimeout(w http.ResponseWriter, timeout time.Duration) {
	// This fails only for a request that has no open connection, and such a request cannot stall.
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(timeout))
}

func (b *Budget) toConnectError(err error) error {
	switch {
	case errors.Is(err, errBusy):
		return connect.NewError(connect.CodeUnavailable, err)
	case errors.Is(err, errTooLarge), errors.As(err, new(*http.MaxBytesError)):
		return connect.NewError(connect.CodeResourceExhausted, errTooLarge)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return connect.NewError(connect.CodeUnavailable, fmt.Errorf("the request body stalled or did not arrive "+
			"within %s; the request was not started, so retry it", b.receiveTimeout))
	}
	return connect.NewError(connect.CodeInvalidArgument, errors.New("cannot read the request body"))
}

// receivedBody frees its content once that has been read, because a request can run for hours.
type receivedBody struct{ unread []byte }

// Read implements io.Reader.
func (b *receivedBody) Read(p []byte) (int, error) {
	if len(b.unread) == 0 {
		return 0, io.EOF
	}
	n := copy(p, b.unread)
	b.unread = b.unread[n:]
	if len(b.unread) == 0 {
		b.unread = nil
	}
	return n, nil
}

// releaseKey is the context key of the function that releases a request's reservation.
type releaseKey struct{}

// Limit is middleware that admits the requests of a Connect handler.
func (b *Budget) Limit(next http.Handler) http.Handler {
	errorWriter := connect.NewErrorWriter()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		release, err := b.Admit(w, r)
		if err != nil {
			_ = errorWriter.Write(w, r, err) // The client may have disconnected.
			return
		}
		defer release()
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), releaseKey{}, release)))
	})
}

// Release ends the reservation of a request that Limit has admitted, before its handler returns.
func Release(ctx context.Context) {
	if release, found := ctx.Value(releaseKey{}).(func()); found {
		release()
	}
}
