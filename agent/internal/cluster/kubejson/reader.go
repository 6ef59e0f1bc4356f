package kubejson

import (
	"errors"
	"io"

	"github.com/fairlead/fairlead/internal/jsonscan"
)

// initialBufferSize is the initial size of a jsonReader's buffer, which grows to twice the largest object.
const initialBufferSize = 32 << 10

// jsonReader reads values from a stream one at a time. Each value is buffered completely and is limited to
// maxObjectBytes.
type jsonReader struct {
	source io.Reader
	// buffer[pos:] is the unread input.
	buffer []byte
	pos    int
	atEOF  bool
}

// fill reads more input. It invalidates previously returned values.
func (r *jsonReader) fill() error {
	switch {
	case r.atEOF:
		return io.ErrUnexpectedEOF
	case len(r.buffer)-r.pos > maxObjectBytes:
		return ErrTooLarge
	}
	unread := copy(r.buffer, r.buffer[r.pos:])
	r.buffer, r.pos = r.buffer[:unread], 0
	if unread > cap(r.buffer)/2 || cap(r.buffer) == 0 {
		larger := make([]byte, unread, max(2*cap(r.buffer), initialBufferSize))
		copy(larger, r.buffer)
		r.buffer = larger
	}
	n, err := r.source.Read(r.buffer[unread:cap(r.buffer)])
	r.buffer = r.buffer[:unread+n]
	if errors.Is(err, io.EOF) {
		r.atEOF, err = true, nil
	}
	return err
}

// peek returns the next non-whitespace character without consuming it.
func (r *jsonReader) peek() (byte, error) {
	for {
		if r.pos = jsonscan.SkipSpace(r.buffer, r.pos); r.pos < len(r.buffer) {
			return r.buffer[r.pos], nil
		}
		if err := r.fill(); err != nil {
			return 0, err
		}
	}
}

// readValue returns the next value, which is valid until the next read.
func (r *jsonReader) readValue() ([]byte, error) {
	if _, err := r.peek(); err != nil {
		return nil, err
	}
	for scannedSize := -1; ; {
		// Each attempt rescans the value from its start. To limit that cost, try again only when the buffered input has
		// doubled or the source has ended.
		if size := len(r.buffer) - r.pos; size >= 2*scannedSize || r.atEOF {
			end, err := r.findValueEnd()
			if err == nil {
				raw := r.buffer[r.pos:end]
				r.pos = end
				return raw, nil
			}
			if !errors.Is(err, jsonscan.ErrIncomplete) {
				return nil, err
			}
			scannedSize = size
		}
		if err := r.fill(); err != nil {
			return nil, err
		}
	}
}

// findValueEnd validates the next value, and returns the offset at which it ends.
func (r *jsonReader) findValueEnd() (int, error) {
	end, err := objectLimits.SkipValue(r.buffer, r.pos, 1)
	if err != nil {
		return end, err
	}
	last := r.buffer[end-1]
	isNumber := '0' <= last && last <= '9'
	if isNumber && end == len(r.buffer) && !r.atEOF {
		return end, jsonscan.ErrIncomplete
	}
	return end, nil
}

// readSeparator consumes the comma or closing delimiter after an element. closed is true for the closing delimiter.
func (r *jsonReader) readSeparator(end byte) (closed bool, err error) {
	c, err := r.peek()
	switch {
	case err != nil:
		return false, err
	case c != end && c != ',':
		return false, jsonscan.SyntaxError(c)
	}
	r.pos++
	return c == end, nil
}
