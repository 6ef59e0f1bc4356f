//go:build !unix

package logs

import (
	"context"
	"log/slog"
)

// FollowSignal blocks until ctx is done. This platform has no SIGUSR1.
func FollowSignal(ctx context.Context, _ *slog.Logger) { <-ctx.Done() }
