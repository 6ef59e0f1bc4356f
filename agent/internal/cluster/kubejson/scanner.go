package kubejson

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"

	"github.com/fairlead/fairlead/internal/limits"
)

// Parsing JSON is most of an agent's work during a list, because resources are numerous and large. This scanner needs
// one pass to find the end of an object and one to decode it, where encoding/json needs four.

// maxDepth limits JSON nesting. It equals the limit of encoding/json.
const maxDepth = limits.ObjectDepth

var (
	// errIncompleteJSON means that the input ends in the middle of a value.
	errIncompleteJSON = errors.New("unexpected end of JSON")
	// ErrTooDeep is returned for JSON that exceeds the nesting limit.
	ErrTooDeep       = fmt.Errorf("JSON nesting exceeds %d levels", maxDepth)
	errInvalidNumber = errors.New("invalid number in JSON")
)

// syntaxError reports an unexpected character.
type syntaxError struct{ character byte }

func (e *syntaxError) Error() string {
	return fmt.Sprintf("invalid character %q in JSON", string(rune(e.character)))
}

// skipValue validates the value that starts at i and returns its end offset. A number at the end of b is complete only
// if atEOF is set.
func skipValue(b []byte, i, depth int, atEOF bool) (int, error) {
	i = skipSpace(b, i)
	if i >= len(b) {
		return i, errIncompleteJSON
	}
	if depth > maxDepth && (b[i] == '{' || b[i] == '[') {
		return i, ErrTooDeep
	}
	switch c := b[i]; c {
	case '{':
		return skipObject(b, i+1, depth)
	case '[':
		return skipArray(b, i+1, depth)
	case '"':
		return skipString(b, i+1)
	case 't':
		return skipLiteral(b, i, "true")
	case 'f':
		return skipLiteral(b, i, "false")
	case 'n':
		return skipLiteral(b, i, "null")
	default:
		if c == '-' || '0' <= c && c <= '9' {
			return skipNumber(b, i, atEOF)
		}
		return i, &syntaxError{c}
	}
}

func skipSpace(b []byte, i int) int {
	for i < len(b) && (b[i] == ' ' || b[i] == '\n' || b[i] == '\t' || b[i] == '\r') {
		i++
	}
	return i
}

func skipObject(b []byte, i, depth int) (int, error) {
	if i = skipSpace(b, i); i < len(b) && b[i] == '}' {
		return i + 1, nil
	}
	for {
		var err error
		if i, err = skipExpected(b, i, '"'); err != nil {
			return i, err
		}
		if i, err = skipString(b, i); err != nil {
			return i, err
		}
		if i, err = skipExpected(b, i, ':'); err != nil {
			return i, err
		}
		if i, err = skipValue(b, i, depth+1, false); err != nil {
			return i, err
		}
		var closed bool
		if i, closed, err = skipSeparator(b, i, '}'); err != nil || closed {
			return i, err
		}
	}
}

func skipArray(b []byte, i, depth int) (int, error) {
	if i = skipSpace(b, i); i < len(b) && b[i] == ']' {
		return i + 1, nil
	}
	for {
		var err error
		if i, err = skipValue(b, i, depth+1, false); err != nil {
			return i, err
		}
		var closed bool
		if i, closed, err = skipSeparator(b, i, ']'); err != nil || closed {
			return i, err
		}
	}
}

// skipExpected skips whitespace and then the required character c.
func skipExpected(b []byte, i int, c byte) (int, error) {
	switch i = skipSpace(b, i); {
	case i >= len(b):
		return i, errIncompleteJSON
	case b[i] != c:
		return i, &syntaxError{b[i]}
	}
	return i + 1, nil
}

// skipSeparator skips the comma or closing delimiter after an element.
func skipSeparator(b []byte, i int, end byte) (next int, closed bool, err error) {
	switch i = skipSpace(b, i); {
	case i >= len(b):
		return i, false, errIncompleteJSON
	case b[i] == end:
		return i + 1, true, nil
	case b[i] != ',':
		return i, false, &syntaxError{b[i]}
	}
	return i + 1, false, nil
}

// skipPlainText skips ASCII characters that need no escape in a string. It tests eight bytes at a time, and may
// therefore stop early near the end of b.
func skipPlainText(b []byte, i int) int {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	for ; i+8 <= len(b); i += 8 {
		w := binary.LittleEndian.Uint64(b[i:])
		// A subtraction sets the high bit of the first byte that is a control character, a quote or a backslash.
		special := (w | (w - ' '*ones) | ((w ^ '"'*ones) - ones) | ((w ^ '\\'*ones) - ones)) & highBits
		if special != 0 {
			return i + bits.TrailingZeros64(special)/8
		}
	}
	return i
}

// skipString skips the rest of a string after its opening quote.
func skipString(b []byte, i int) (int, error) {
	for i = skipPlainText(b, i); i < len(b); {
		switch c := b[i]; {
		case c == '"':
			return i + 1, nil
		case c < ' ':
			return i, &syntaxError{c}
		case c != '\\':
			i++
		default:
			var err error
			if i, err = skipEscape(b, i+1); err != nil {
				return i, err
			}
		}
	}
	return i, errIncompleteJSON
}

func skipEscape(b []byte, i int) (int, error) {
	if i >= len(b) {
		return i, errIncompleteJSON
	}
	switch c := b[i]; c {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return i + 1, nil
	case 'u':
		for n := i + 1; n <= i+4; n++ {
			if n >= len(b) {
				return n, errIncompleteJSON
			}
			if c := b[n] | 0x20; ('0' > b[n] || b[n] > '9') && ('a' > c || c > 'f') {
				return n, &syntaxError{b[n]}
			}
		}
		return i + 5, nil
	default:
		return i, &syntaxError{c}
	}
}

func skipLiteral(b []byte, i int, word string) (int, error) {
	for n := range len(word) {
		if i+n >= len(b) {
			return i, errIncompleteJSON
		}
		if b[i+n] != word[n] {
			return i, &syntaxError{b[i+n]}
		}
	}
	return i + len(word), nil
}

func skipNumber(b []byte, i int, atEOF bool) (int, error) {
	begin := i
	for i < len(b) && (b[i] >= '0' && b[i] <= '9' || b[i] == '-' || b[i] == '+' || b[i] == '.' || b[i] == 'e' ||
		b[i] == 'E') {
		i++
	}
	if i == len(b) && !atEOF {
		return i, errIncompleteJSON
	}
	if !isValidNumber(b[begin:i]) {
		return i, errInvalidNumber
	}
	return i, nil
}

// isValidNumber reports whether text is a valid JSON number.
func isValidNumber(text []byte) bool {
	digits := func() bool {
		n := 0
		for n < len(text) && text[n] >= '0' && text[n] <= '9' {
			n++
		}
		text = text[n:]
		return n > 0
	}
	if len(text) > 0 && text[0] == '-' {
		text = text[1:]
	}
	if len(text) > 0 && text[0] == '0' {
		text = text[1:]
	} else if !digits() {
		return false
	}
	if len(text) > 0 && text[0] == '.' {
		if text = text[1:]; !digits() {
			return false
		}
	}
	if len(text) > 0 && text[0]|0x20 == 'e' {
		if text = text[1:]; len(text) > 0 && (text[0] == '+' || text[0] == '-') {
			text = text[1:]
		}
		if !digits() {
			return false
		}
	}
	return len(text) == 0
}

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
		if r.pos = skipSpace(r.buffer, r.pos); r.pos < len(r.buffer) {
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
			end, err := skipValue(r.buffer, r.pos, 1, r.atEOF)
			if err == nil {
				raw := r.buffer[r.pos:end]
				r.pos = end
				return raw, nil
			}
			if !errors.Is(err, errIncompleteJSON) {
				return nil, err
			}
			scannedSize = size
		}
		if err := r.fill(); err != nil {
			return nil, err
		}
	}
}

// readSeparator consumes the comma or closing delimiter after an element. closed is true for the closing delimiter.
func (r *jsonReader) readSeparator(end byte) (closed bool, err error) {
	c, err := r.peek()
	switch {
	case err != nil:
		return false, err
	case c != end && c != ',':
		return false, &syntaxError{c}
	}
	r.pos++
	return c == end, nil
}
