package must

import (
	"context"
	"sync"
	"time"
)

// WithManualDeadline returns a context whose deadline is exceeded when expire is called.
func WithManualDeadline(parent context.Context) (ctx context.Context, expire func()) {
	o := manualDeadlineContext{parent, make(chan struct{})}
	return o, sync.OnceFunc(func() { close(o.done) })
}

type manualDeadlineContext struct {
	context.Context

	done chan struct{}
}

func (o manualDeadlineContext) Deadline() (time.Time, bool) { return time.Now().Add(time.Hour), true }
func (o manualDeadlineContext) Done() <-chan struct{}       { return o.done }
func (o manualDeadlineContext) Err() error {
	select {
	case <-o.done:
		return context.DeadlineExceeded
	default:
		return nil
	}
}
