// Package must provides helpers that fail a test on an error or a timeout.
package must

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// NoError fails the test immediately if err is not nil.
func NoError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Context returns a context that ends after timeout, or when the test ends.
func Context(t testing.TB, timeout time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeoutCause(t.Context(), timeout, fmt.Errorf("it took longer than %s", timeout))
	t.Cleanup(cancel)
	return ctx
}

// Eventually waits until condition returns true. It polls quickly at first, because most conditions hold within
// milliseconds, and then every 20 ms.
func Eventually(t testing.TB, timeout time.Duration, what string, condition func() bool) {
	t.Helper()
	pause := time.Millisecond
	for deadline := time.Now().Add(timeout); !condition(); time.Sleep(pause) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain until %s", what)
		}
		pause = min(2*pause, 20*time.Millisecond)
	}
}

// Receive returns the next value from ch. For a channel of struct{}, closing the channel counts as a value.
func Receive[T any](t testing.TB, timeout time.Duration, what string, ch <-chan T) T {
	t.Helper()
	return ReceiveFirst(t, timeout, what, ch, func(T) bool { return true })
}

// ReceiveFirst returns the first value from ch that matches, and discards the values before it.
func ReceiveFirst[T any](t testing.TB, timeout time.Duration, what string, ch <-chan T, matches func(T) bool) T {
	t.Helper()
	_, isSignal := any(ch).(<-chan struct{})
	timedOut := time.After(timeout)
	for {
		select {
		case v, ok := <-ch:
			if !ok && !isSignal {
				t.Fatalf("the channel was closed before %s", what)
			}
			if matches(v) {
				return v
			}
		case <-timedOut:
			t.Fatalf("waited in vain for %s", what)
		}
	}
}
