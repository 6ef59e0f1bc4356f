// Package logs is how agents and bridges log: JSON or text on one stream, with keys that stay.
//
//   - The level may change while the process runs (SetLevel, SIGUSR1).
//   - A line that repeats is held back: of one message about one account so many are written in a while, further ones
//     are counted, and the count stands on the next that is written ("held_back") or, when none comes, in a line of its
//     own. Debug lines are never held back: whoever asks for them wants all. Nor is what is Always to be written.
//   - Names, labels and errors of others stay text: they make no line of their own and do not steer a terminal.
//   - The last lines are kept in memory for a support bundle.
//
// The keys that lines of both have: time, level, msg; account, agent, bridge, session, operation, kind, error where
// they apply.
package logs

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Defaults of Options.
const (
	// burst lines of one message about one account are written within window.
	maxLinesPerWindow = 20
	rateLimitWindow   = 10 * time.Second
	// keepBytes is how much of the log is kept in memory.
	maxTailBytes = 256 << 10
	// maximumMessages bounds what is remembered; messages are constants, accounts are thousands at most.
	maxTrackedMessages = 10_000
)

// Options say how a log is written.
type Options struct {
	// Text in the place of JSON.
	Text bool
	// Level may change; nil makes one.
	Level *slog.LevelVar
	// Fields stand on every line.
	Fields []slog.Attr
	// Always are messages that are never held back.
	Always []string
	// Now is the clock; nil: time.Now.
	Now func() time.Time
}

// New returns a log that writes to out.
func New(out io.Writer, opts Options) *slog.Logger {
	if opts.Level == nil {
		opts.Level = &slog.LevelVar{}
	}
	if opts.Now == nil {
		opts.Now = time.Now
	}
	c := &sharedState{
		level:           opts.Level,
		initialLevel:    opts.Level.Level(),
		tail:            &tailWriter{out: out},
		neverSuppressed: opts.Always,
		now:             opts.Now,
		counters:        map[messageKey]*windowCounter{},
	}
	options := &slog.HandlerOptions{Level: opts.Level}
	if opts.Text {
		c.root = slog.NewTextHandler(escapingWriter{c.tail}, options)
	} else {
		c.root = slog.NewJSONHandler(escapingWriter{c.tail}, options)
	}
	c.root = c.root.WithAttrs(opts.Fields)
	return slog.New(&handler{shared: c, next: c.root})
}

// core is what a log and those that were made of it by With share.
type sharedState struct {
	level           *slog.LevelVar
	initialLevel    slog.Level // at the start
	tail            *tailWriter
	neverSuppressed []string
	now             func() time.Time
	// root has no logger's attributes: a line about what was held back belongs to no logger.
	root slog.Handler

	mu          sync.Mutex
	counters    map[messageKey]*windowCounter
	lastSweepAt time.Time
}

// line is what makes two lines the same: what is said, and about which account.
type messageKey struct {
	level            slog.Level
	message, account string
}

type windowCounter struct {
	windowStart         time.Time
	written, suppressed int
}

type handler struct {
	shared *sharedState
	next   slog.Handler
	// account is what With said.
	account string
}

// Enabled implements slog.Handler.
func (h *handler) Enabled(ctx context.Context, l slog.Level) bool { return h.next.Enabled(ctx, l) }

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{shared: h.shared, next: h.next.WithAttrs(attrs), account: cmp.Or(accountFromAttrs(attrs),
		h.account)}
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{shared: h.shared, next: h.next.WithGroup(name), account: h.account}
}

func accountFromAttrs(attrs []slog.Attr) string {
	if i := slices.IndexFunc(attrs, func(a slog.Attr) bool { return a.Key == "account" }); i >= 0 {
		return attrs[i].Value.String()
	}
	return ""
}

// Handle implements slog.Handler.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level < slog.LevelInfo || slices.Contains(h.shared.neverSuppressed, r.Message) {
		return h.next.Handle(ctx, r)
	}
	now := h.shared.now()
	key := messageKey{level: r.Level, message: r.Message, account: h.account}
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "account" {
			key.account = a.Value.String()
		}
		return a.Key != "account"
	})
	for _, suppressed := range h.shared.sweep(now, key) {
		summary := slog.NewRecord(now, suppressed.level, suppressed.message, 0)
		if suppressed.account != "" {
			summary.AddAttrs(slog.String("account", suppressed.account))
		}
		summary.AddAttrs(slog.Int("held_back", suppressed.suppressed))
		if err := h.shared.root.Handle(ctx, summary); err != nil {
			return err
		}
	}
	write, suppressed := h.shared.admit(now, key)
	if !write {
		return nil
	}
	if suppressed > 0 {
		r.AddAttrs(slog.Int("held_back", suppressed))
	}
	return h.next.Handle(ctx, r)
}

// admit tells whether a line is written, and how many like it were not before.
func (c *sharedState) admit(now time.Time, key messageKey) (write bool, suppressed int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.counters[key]
	if n == nil {
		if len(c.counters) >= maxTrackedMessages {
			clear(c.counters) // too much is said that differs: all of it may be said again
		}
		n = &windowCounter{windowStart: now}
		c.counters[key] = n
	}
	if now.Sub(n.windowStart) >= rateLimitWindow {
		suppressed, *n = n.suppressed, windowCounter{windowStart: now}
	}
	if n.written >= maxLinesPerWindow {
		n.suppressed++
		return false, 0
	}
	n.written++
	return true, suppressed
}

// late is a line that was held back and has not come again.
type suppressedSummary struct {
	messageKey

	suppressed int
}

// sweep forgets lines whose window is over, once in a while, and returns what was held back of them. The one that is
// about to be written is left alone.
func (c *sharedState) sweep(now time.Time, skip messageKey) (suppressed []suppressedSummary) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.lastSweepAt) < rateLimitWindow {
		return nil
	}
	c.lastSweepAt = now
	for key, n := range c.counters {
		if key == skip || now.Sub(n.windowStart) < rateLimitWindow {
			continue
		}
		if n.suppressed > 0 {
			suppressed = append(suppressed, suppressedSummary{key, n.suppressed})
		}
		delete(c.counters, key)
	}
	slices.SortFunc(suppressed, func(a, b suppressedSummary) int { return b.suppressed - a.suppressed })
	return suppressed
}

// Control changes a log that New made, and reads what it wrote last. It is nil for another log, and a nil one does
// nothing.
type Control struct{ shared *sharedState }

// Of returns the control of a log, nil if New did not make it.
func Of(log *slog.Logger) *Control {
	if log == nil {
		return nil
	}
	if h, ok := log.Handler().(*handler); ok {
		return &Control{h.shared}
	}
	return nil
}

// Level is the present level: "debug", "info", "warn", "error".
func (c *Control) Level() string {
	if c == nil {
		return ""
	}
	return levelName(c.shared.level.Level())
}

// SetLevel changes the level until the process ends. It returns the former one.
func (c *Control) SetLevel(level string) (previous string, err error) {
	if c == nil {
		return "", fmt.Errorf("the log level of this process cannot be changed")
	}
	previous = c.Level()
	for _, l := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
		if levelName(l) == level {
			c.shared.level.Set(l)
			return previous, nil
		}
	}
	return previous, fmt.Errorf("invalid level %q: must be debug, info, warn, or error", level)
}

// Toggle changes between debug and the level of the start, and returns the new one.
func (c *Control) Toggle() string {
	if c == nil {
		return ""
	}
	if c.shared.level.Level() == slog.LevelDebug {
		c.shared.level.Set(max(c.shared.initialLevel, slog.LevelInfo))
	} else {
		c.shared.level.Set(slog.LevelDebug)
	}
	return c.Level()
}

// Tail is what was written last, whole lines.
func (c *Control) Tail() []byte {
	if c == nil {
		return nil
	}
	return c.shared.tail.recentLines()
}

func levelName(l slog.Level) string {
	switch {
	case l < slog.LevelInfo:
		return "debug"
	case l < slog.LevelWarn:
		return "info"
	case l < slog.LevelError:
		return "warn"
	}
	return "error"
}
