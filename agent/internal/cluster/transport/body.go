package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/fairlead/fairlead/internal/limits"
)

// These errors are returned for a response body that stalls or is too large.
var (
	// ErrStalled is returned when a read of the body blocks for longer than Transport.StallTimeout.
	ErrStalled = errors.New("the response stalled")
	// ErrBodyTooLarge is returned when a response body exceeds Transport.MaxBodyBytes.
	ErrBodyTooLarge = fmt.Errorf("the response exceeds %d bytes", limits.ResponseBytes)
)

// stallTimeoutBody cancels the request if a read blocks for longer than timeout.
type stallTimeoutBody struct {
	io.ReadCloser
	ctx     context.Context
	timeout time.Duration
	cancel  context.CancelCauseFunc
}

func (p *stallTimeoutBody) Read(buf []byte) (int, error) {
	timer := time.AfterFunc(p.timeout, func() { p.cancel(ErrStalled) })
	n, err := p.ReadCloser.Read(buf)
	if !timer.Stop() && err != nil && errors.Is(context.Cause(p.ctx), ErrStalled) {
		err = ErrStalled
	}
	return n, err
}

// sizeLimitedBody returns ErrBodyTooLarge once the body exceeds its limit.
type sizeLimitedBody struct {
	io.ReadCloser
	remaining int64
}

func (b *sizeLimitedBody) Read(buf []byte) (int, error) {
	n, err := b.ReadCloser.Read(buf)
	if b.remaining -= int64(n); b.remaining < 0 {
		return 0, ErrBodyTooLarge
	}
	return n, err
}

// closeHookBody calls onClose when the body is closed.
type closeHookBody struct {
	io.ReadCloser
	onClose func()
}

func (e *closeHookBody) Close() error {
	err := e.ReadCloser.Close()
	e.onClose()
	return err
}
