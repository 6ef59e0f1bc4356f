package fleet

import (
	"context"
	"log/slog"
	"sync/atomic"
)

// ownLevel is a log's level of one account: the bridge's word, or what everything else logs by.
type accountLogLevel struct{ override atomic.Pointer[slog.Level] }

// set takes a level's name; one that is empty, or of a newer bridge, leaves the account to the process's level.
func (l *accountLogLevel) set(name string) {
	var level slog.Level
	if name == "" || level.UnmarshalText([]byte(name)) != nil {
		l.override.Store(nil)
		return
	}
	l.override.Store(&level)
}

// of returns the log with this level.
func (l *accountLogLevel) wrap(log *slog.Logger) *slog.Logger {
	return slog.New(levelHandler{log.Handler(), l})
}

// levelled asks the account's level before the process's.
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
