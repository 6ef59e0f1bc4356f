// Package invariant marks tests that check a safety invariant. The test runner never reruns a marked test, because an
// intermittent violation is a product bug and not a flaky test.
package invariant

import "testing"

// Marker is the log text that the test runner looks for in the output of a failed test.
const Marker = "checks a safety invariant:"

// AtMostOnce marks t as a test that checks that a change takes effect at most once.
func AtMostOnce(t testing.TB) {
	t.Helper()
	t.Log(Marker, "at-most-once")
}

// Fencing marks t as a test that checks that a stale epoch or owner cannot write.
func Fencing(t testing.TB) {
	t.Helper()
	t.Log(Marker, "fencing")
}
