// Package logbuffer keeps what a program logs while a test reads it.
package logbuffer

import (
	"log/slog"
	"strings"
	"sync"
)

// Text is what was logged. Its zero value is ready, and any number of goroutines may use it.
type Buffer struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write adds text.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// String returns all that was logged so far.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Has tells whether a text was logged.
func (b *Buffer) Contains(text string) bool { return strings.Contains(b.String(), text) }

// Logger returns a logger that writes here.
func (b *Buffer) Logger() *slog.Logger { return slog.New(slog.NewTextHandler(b, nil)) }
