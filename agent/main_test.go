package agent

import (
	"testing"

	"go.uber.org/goleak"
)

// TestMain checks for leaked goroutines, ignoring those of idle HTTP connections.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("internal/poll.runtime_pollWait"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
}
