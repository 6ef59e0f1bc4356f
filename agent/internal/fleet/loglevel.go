package fleet

import (
	"context"
	"log/slog"
	"sync/atomic"
)

// accountLogLevel is the bridge's optional override of the log level for one account.
type accountLogLevel struct{ override atomic.Pointer[slog.Level] }

// set sets the level by name. An empty or unknown name, for example from a newer bridge, clears the override.
func (l *accountLogLevel) set(name string) {
	var level slog.Level
	if name == "" || level.UnmarshalText([]byte(name)) != nil {
		l.override.Store(nil)
		return
	}
	l.override.Store(&level)
}

// wrap returns a logger that uses this level.
func (l *accountLogLevel) wrap(log *slog.Logger) *slog.Logger {
	return slog.New(levelHandler{log.Handler(), l})
}

// levelHandler is a slog.Handler in which the account's level takes precedence over the process's level.
type levelHandler struct {
	slog.Handler

	level *accountLogLevel
}

func (h levelHandler) Enabled(ctx context.Context, level slog.Level) bool {
	if override := h.level.override.Load(); override != nil {
		return level >= *override
	}
	return h.Handler.Enabled(ctx, level)
}

func (h levelHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return levelHandler{h.Handler.WithAttrs(attrs), h.level}
}

func (h levelHandler) WithGroup(name string) slog.Handler {
	return levelHandler{h.Handler.WithGroup(name), h.level}
}
