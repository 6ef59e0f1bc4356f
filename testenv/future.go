package testenv

import "context"

// future is a value that one goroutine of Up produces and others wait for.
type future[T any] struct {
	done  chan struct{}
	value T
}

func newFuture[T any]() *future[T] { return &future[T]{done: make(chan struct{})} }

// set stores the value. It must be called only once.
func (l *future[T]) set(value T) {
	l.value = value
	close(l.done)
}

// get waits for the value. If producing the value fails, ctx is canceled.
func (l *future[T]) get(ctx context.Context) (T, error) {
	select {
	case <-l.done:
		return l.value, nil
	case <-ctx.Done():
		var zero T
		return zero, context.Cause(ctx)
	}
}
