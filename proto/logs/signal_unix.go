//go:build unix

package logs

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
)

// FollowSignal toggles between debug and the initial level on each SIGUSR1, until ctx is done.
func FollowSignal(ctx context.Context, log *slog.Logger) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR1)
	defer signal.Stop(signals)
	for {
		select {
		case <-ctx.Done():
			return
		case <-signals:
			log.Log(ctx, slog.LevelError, "log level changed by SIGUSR1", "to", ControlOf(log).Toggle())
		}
	}
}
