package testenv

import "context"

// later is a value that one part of Up makes and others wait for.
type future[T any] struct {
	done  chan struct{}
	value T
}

func newFuture[T any]() *future[T] { return &future[T]{done: make(chan struct{})} }

// set makes the value; once.
func (l *future[T]) set(value T) {
	l.value = value
	close(l.done)
}

// get waits for the value. If it never comes, because making it failed, ctx ends.
func (l *future[T]) get(ctx context.Context) (T, error) {
	select {
	case <-l.done:
		return l.value, nil
	case <-ctx.Done():
		var zero T
		return zero, context.Cause(ctx)
	}
}
