//go:build unix

package logs_test

import (
	"context"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/proto/logs"
)

// chanWriter sends each line to a channel.
type chanWriter chan string

func (w chanWriter) Write(p []byte) (int, error) {
	w <- string(p)
	return len(p), nil
}

func TestFollowSignal_TogglesLevel(t *testing.T) {
	// An unhandled SIGUSR1 would terminate the process, and FollowSignal may not have started yet.
	caught := make(chan os.Signal, 100)
	signal.Notify(caught, syscall.SIGUSR1)
	defer signal.Stop(caught)
	out := make(chanWriter, 100)
	log := logs.New(out, logs.Options{})
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { logs.FollowSignal(ctx, log); close(done) }()
	retry := time.NewTicker(50 * time.Millisecond)
	defer retry.Stop()
	for logged := false; !logged; {
		if err := syscall.Kill(syscall.Getpid(), syscall.SIGUSR1); err != nil {
			t.Fatal(err)
		}
		select {
		case line := <-out:
			if logged = strings.Contains(line, "log level changed by SIGUSR1") &&
				strings.Contains(line, `"to":"debug"`); !logged {
				t.Error(line)
			}
		case <-retry.C:
		}
	}
	stop()
	<-done
}
