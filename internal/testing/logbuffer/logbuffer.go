// Package logbuffer captures log output so that a test can read it concurrently.
package logbuffer

import (
	"log/slog"
	"strings"
	"sync"
)

// Buffer holds log output. The zero value is ready to use, and it is safe for concurrent use.
type Buffer struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write implements io.Writer.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// String returns everything that was logged so far.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Contains reports whether text was logged.
func (b *Buffer) Contains(text string) bool { return strings.Contains(b.String(), text) }

// Logger returns a logger that writes to the buffer.
func (b *Buffer) Logger() *slog.Logger { return slog.New(slog.NewTextHandler(b, nil)) }
