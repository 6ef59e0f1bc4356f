package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/fairlead/fairlead/internal/limits"
)

// What an API server may send is nobody's promise.
var (
	errStalled = errors.New("the response stalled")
	// ErrBodyTooLarge is returned when a response body exceeds Transport.MaxBodyBytes.
	ErrBodyTooLarge = fmt.Errorf("the response exceeds %d bytes", limits.AnswerBytes)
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
		return 0, ErrBodyTooLarge
	}
	return n, err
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
