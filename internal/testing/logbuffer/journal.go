// Package logbuffer keeps what a program logs while a test reads it.
package logbuffer

import (
	"log/slog"
	"strings"
	"sync"
)

// Text is what was logged. Its zero value is ready, and any number of goroutines may use it.
type Text struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write adds text.
func (j *Text) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

// String returns all that was logged so far.
func (j *Text) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

// Has tells whether a text was logged.
func (j *Text) Has(text string) bool { return strings.Contains(j.String(), text) }

// Logger returns a logger that writes here.
func (j *Text) Logger() *slog.Logger { return slog.New(slog.NewTextHandler(j, nil)) }
