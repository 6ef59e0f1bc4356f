package build

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// registryTime is how long fetching modules may say nothing: Go itself waits for a registry for ever.
const moduleIdleTimeout = 3 * time.Minute

// errSilent ends a command that says nothing any more.
var errIdleTimeout = errors.New("no output received")

// runUnlessSilent is Run for a command that tells of each thing that it fetches. It ends the command when nothing was
// told for that long.
func runWithIdleTimeout(ctx context.Context, idleTimeout time.Duration, dir string, environment []string,
	program string, arguments ...string) (string, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(idleTimeout, func() { cancel(errIdleTimeout) })
	defer timer.Stop()
	out, err := runWithStderr(ctx, dir, environment, notifyingWriter(func() {
		timer.Reset(idleTimeout)
	}), program, arguments...)
	if errors.Is(context.Cause(ctx), errIdleTimeout) {
		return "", fmt.Errorf("%s %s: %w for %s", program, arguments[0], errIdleTimeout, idleTimeout)
	}
	return out, err
}

// heard is told of each write.
type notifyingWriter func()

func (h notifyingWriter) Write(text []byte) (int, error) {
	h()
	return len(text), nil
}

// explain says what to do about what keeps Go from building that is no fault of the code.
func explainBuildError(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	for _, hint := range []struct{ sign, advice string }{
		{"no space left on device",
			"the disk is full: free some space, or move GOCACHE, GOMODCACHE and FAIRLEAD_CACHE"},
		{errIdleTimeout.Error(), "cannot download Go modules: the proxy does not respond; retry, or set GOPROXY to another proxy"},
		{"dial tcp", "cannot download Go modules: check the network, or set GOPROXY to another proxy"},
		{"TLS handshake timeout",
			"cannot download Go modules: the TLS handshake timed out; retry, or set GOPROXY to another proxy"},
	} {
		if strings.Contains(text, hint.sign) {
			return fmt.Errorf("%s (%w)", hint.advice, errors.New(Tail(text, 1)))
		}
	}
	return err
}
