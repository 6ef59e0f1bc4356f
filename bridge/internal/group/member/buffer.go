package member

import (
	"bytes"
	"sync/atomic"

	"github.com/fairlead/fairlead/internal/limits"
)

// Buffer is a buffer that shares a size limit with all buffers that have the same SharedByteCount. Once a
// write would exceed maxBytes, the buffer discards the rest of its output. The bytes.Buffer is not embedded, because
// its other write methods would bypass the limit.
type Buffer struct {
	buf             bytes.Buffer
	SharedByteCount *atomic.Int64
	maxBytes        int64
	truncated       bool
}

// NewObjectBuffer returns a buffer that shares its size limit with no other buffer.
func NewObjectBuffer() *Buffer {
	return NewBuffer(new(atomic.Int64), limits.ObjectBytes)
}

// NewBuffer returns an empty buffer.
func NewBuffer(sharedByteCount *atomic.Int64, maxBytes int64) *Buffer {
	return &Buffer{SharedByteCount: sharedByteCount, maxBytes: maxBytes}
}

// Len returns the number of bytes that the buffer holds.
func (b *Buffer) Len() int { return b.buf.Len() }

func (b *Buffer) reset() {
	b.SharedByteCount.Add(-int64(b.buf.Len()))
	b.buf, b.truncated = bytes.Buffer{}, false
}

func (b *Buffer) Write(p []byte) (int, error) {
	if !b.truncated && b.SharedByteCount.Add(int64(len(p))) > b.maxBytes {
		b.SharedByteCount.Add(-int64(len(p)))
		b.truncated = true
	}
	if b.truncated {
		return len(p), nil
	}
	return b.buf.Write(p)
}
