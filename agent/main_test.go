package agent

import (
	"testing"

	"go.uber.org/goleak"
)

// TestMain looks for goroutines that were left; idle connections of the process's clients are none.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("internal/poll.runtime_pollWait"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
}
