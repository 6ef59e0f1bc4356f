// Package must ends a test when something is not as the test needs it: an error, a wait that is too long.
package must

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// NoError ends the test with an error.
func NoError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Within returns a context for a step that may take so long. It ends with the test, too.
func Context(t testing.TB, timeout time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeoutCause(t.Context(), timeout, fmt.Errorf("it took longer than %s", timeout))
	t.Cleanup(cancel)
	return ctx
}

// Eventually waits until a condition holds. It asks often at first, because most conditions hold after milliseconds,
// and then fifty times a second.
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

// Receive returns the next value of a channel. A channel without values may be closed instead.
func Receive[T any](t testing.TB, timeout time.Duration, what string, ch <-chan T) T {
	t.Helper()
	return ReceiveFirst(t, timeout, what, ch, func(T) bool { return true })
}

// ReceiveFirst returns the first value of a channel that fits, and drops those before it.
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
