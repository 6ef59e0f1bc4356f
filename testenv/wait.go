package testenv

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
)

// WaitInterval is how often Wait looks in the first second. What takes longer is looked for less often, up to
// slowInterval: on two cores the looks themselves would delay it.
const (
	WaitInterval    = 25 * time.Millisecond
	maxWaitInterval = 500 * time.Millisecond
)

// nextLook is the pause after so much time of waiting: a twentieth of it.
func pollDelay(waited time.Duration) time.Duration {
	return min(max(WaitInterval, waited/20), maxWaitInterval)
}

// Wait calls condition until it returns nil. When ctx is done first, the error says so and holds what condition said
// last.
func Wait(ctx context.Context, condition func(context.Context) error) error {
	began := time.Now()
	lastErr := errors.New("never asked")
	for {
		err := condition(ctx)
		if err == nil {
			return nil
		}
		// What a condition says because ctx ended says nothing about the thing waited for.
		if ctx.Err() == nil {
			lastErr = err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ctx.Err(), lastErr)
		case <-time.After(pollDelay(time.Since(began))):
		}
	}
}

// errEnded marks the end of a process that was waited for.
var errProcessExited = errors.New("the process ended")

// awaitPart waits until a started process is ready; it gives up when the process ends. The error holds the end of its
// log.
func awaitProcess(ctx context.Context, p *process.Process, timeout time.Duration,
	ready func(context.Context) error) error {
	waitCtx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("not ready after %s", timeout))
	defer cancel()
	waitCtx, abort := context.WithCancelCause(waitCtx)
	defer abort(nil)
	err := Wait(waitCtx, func(ctx context.Context) error {
		if !p.Alive() {
			abort(errProcessExited)
			return errProcessExited
		}
		return ready(ctx)
	})
	if err == nil || ctx.Err() != nil {
		return err
	}
	return fmt.Errorf("%s: %w (%w); end of %s:\n%s", p.Name, context.Cause(waitCtx), err, p.Log, tailLog(p.Log))
}

// tailOf returns the last lines of a log.
func tailLog(path string) string {
	const maxBytes = 64 << 10
	file, err := os.Open(path)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return "(no log)"
		}
		return err.Error()
	}
	defer func() { _ = file.Close() }()
	if info, err := file.Stat(); err == nil && info.Size() > maxBytes {
		_, _ = file.Seek(-maxBytes, 2)
	}
	content := make([]byte, maxBytes)
	n, _ := file.Read(content)
	return build.Tail(string(content[:n]), 30)
}
