package logs

import (
	"bytes"
	"io"
	"sync"
)

// tailWriter forwards lines to out and retains the most recent lines.
type tailWriter struct {
	out io.Writer

	mu     sync.Mutex
	buffer []byte
}

// Write writes one line. slog's handlers make one call per line.
func (t *tailWriter) Write(p []byte) (int, error) {
	t.mu.Lock()
	t.buffer = append(t.buffer, p...)
	if len(t.buffer) > 2*maxTailBytes {
		t.buffer = append([]byte(nil), trimToTail(t.buffer)...)
	}
	t.mu.Unlock()
	return t.out.Write(p)
}

// trimToTail returns the complete lines within the last maxTailBytes of buffer.
func trimToTail(buffer []byte) []byte {
	if len(buffer) <= maxTailBytes {
		return buffer
	}
	buffer = buffer[len(buffer)-maxTailBytes:]
	return buffer[bytes.IndexByte(buffer, '\n')+1:]
}

func (t *tailWriter) recentLines() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	return bytes.Clone(trimToTail(t.buffer))
}
