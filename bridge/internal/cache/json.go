package cache

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"unicode/utf8"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/truncate"
)

// Limits of the JSON reader that Clouddriver reads bodies with (Jackson's StreamReadConstraints), with room to spare. A
// body beyond them would break every view that it appears in, other accounts' objects included.
const (
	maxDepth        = limits.BodyDepth
	maxNumberLength = limits.BodyNumberLength // characters
	maxNameBytes    = limits.BodyNameBytes    // bytes of a field's name; Jackson reads 50,000 characters
)

var (
	errInvalidJSON       = errors.New("body is not valid JSON")
	errInvalidUTF8       = errors.New("body is not valid UTF-8")
	errUnpairedSurrogate = errors.New("body contains an unpaired surrogate")
	errTooDeep           = fmt.Errorf("body is nested deeper than %d levels", maxDepth)
	errNumberTooLong     = fmt.Errorf("body contains a number longer than %d characters", maxNumberLength)
	errNameTooLong       = fmt.Errorf("body contains a field name longer than %d bytes", maxNameBytes)
	errNotObject         = errors.New("expected a JSON object")
)

// reader reads a body once, from its first byte to its last. Each method reads one value, and whatever they read is
// known afterwards to be JSON (RFC 8259) in UTF-8 within the limits above. After an error a reader is of no use.
type jsonReader struct {
	data  []byte
	pos   int
	depth int
}

// peek returns the next byte that is not space, without reading it; 0 at the end.
func (r *jsonReader) peek() byte {
	for ; r.pos < len(r.data); r.pos++ {
		switch c := r.data[r.pos]; c {
		case ' ', '\n', '\t', '\r':
		default:
			return c
		}
	}
	return 0
}

// next reads one byte, which has to be c.
func (r *jsonReader) expectByte(c byte) error {
	if r.peek() != c {
		return errInvalidJSON
	}
	r.pos++
	return nil
}

// end makes sure that nothing is left.
func (r *jsonReader) expectEOF() error {
	if r.peek(); r.pos < len(r.data) {
		return errInvalidJSON
	}
	return nil
}

// skip reads a value of which nothing else is wanted.
func (r *jsonReader) skipValue() error {
	switch c := r.peek(); c {
	case '"':
		_, _, err := r.readRawString()
		return err
	case '{':
		return r.readMembers(nil)
	case '[':
		return r.readElements((*jsonReader).skipValue)
	case 't':
		return r.expectLiteral("true")
	case 'f':
		return r.expectLiteral("false")
	case 'n':
		return r.expectLiteral("null")
	default:
		_, err := r.readNumber()
		return err
	}
}

// word reads a word, which has to be this one.
func (r *jsonReader) expectLiteral(literal string) error {
	if !bytes.HasPrefix(r.data[r.pos:], []byte(literal)) {
		return errInvalidJSON
	}
	r.pos += len(literal)
	return nil
}

// null reads null, if that comes next.
func (r *jsonReader) consumeNull() (bool, error) {
	if r.peek() != 'n' {
		return false, nil
	}
	return true, r.expectLiteral("null")
}

// text reads a string and returns what it says; name is for the error.
func (r *jsonReader) readString(name string) ([]byte, error) {
	if r.peek() != '"' {
		return nil, fmt.Errorf("%s is not a string", name)
	}
	raw, escaped, err := r.readRawString()
	if err != nil || !escaped {
		return raw, err
	}
	return unescape(raw)
}

// unescaped is what a string with escapes says.
func unescape(raw []byte) ([]byte, error) {
	var text string
	if err := json.Unmarshal(append(append([]byte{'"'}, raw...), '"'), &text); err != nil {
		return nil, errInvalidJSON
	}
	return []byte(text), nil
}

// object reads an object and calls f for each member, to read its value. A name that comes twice is an error: readers
// do not agree which one counts.
func (r *jsonReader) readObject(f func(name []byte) error) error {
	if r.peek() != '{' {
		return errNotObject
	}
	var seen nameSet
	return r.readMembers(func(raw []byte, escaped bool) (err error) {
		if escaped {
			if raw, err = unescape(raw); err != nil {
				return err
			}
		}
		if !seen.add(raw) {
			return fmt.Errorf("duplicate field %q", truncate.Text(string(raw), maxQuotedLength))
		}
		return f(raw)
	})
}

// members reads an object, and the values of its members by f; nil skips them.
func (r *jsonReader) readMembers(f func(name []byte, escaped bool) error) error {
	return r.readDelimited('}', func(r *jsonReader) error {
		if r.peek() != '"' {
			return errInvalidJSON
		}
		name, escaped, err := r.readRawString()
		if err != nil {
			return err
		}
		if len(name) > maxNameBytes {
			return errNameTooLong
		}
		if err := r.expectByte(':'); err != nil {
			return err
		}
		if f == nil {
			return r.skipValue()
		}
		return f(name, escaped)
	})
}

// list reads a list, its elements by f; name is for the error.
func (r *jsonReader) readArray(name string, f func(*jsonReader) error) error {
	if r.peek() != '[' {
		return fmt.Errorf("%s is not a list", name)
	}
	return r.readElements(f)
}

func (r *jsonReader) readElements(f func(*jsonReader) error) error { return r.readDelimited(']', f) }

// inside reads an opening bracket, what f reads between commas, and the closing bracket.
func (r *jsonReader) readDelimited(closing byte, f func(*jsonReader) error) error {
	if r.depth++; r.depth > maxDepth {
		return errTooDeep
	}
	r.pos++
	if r.peek() == closing {
		r.pos, r.depth = r.pos+1, r.depth-1
		return nil
	}
	for {
		if err := f(r); err != nil {
			return err
		}
		switch r.peek() {
		case closing:
			r.pos, r.depth = r.pos+1, r.depth-1
			return nil
		case ',':
			r.pos++
		default:
			return errInvalidJSON
		}
	}
}

// number reads a number and returns it as it is written.
func (r *jsonReader) readNumber() ([]byte, error) {
	start := r.pos
	if r.nextIs('-') {
		r.pos++
	}
	if r.nextIs('0') {
		r.pos++
	} else if !r.consumeDigits() {
		return nil, errInvalidJSON
	}
	if r.nextIs('.') {
		if r.pos++; !r.consumeDigits() {
			return nil, errInvalidJSON
		}
	}
	if r.nextIs('e') || r.nextIs('E') {
		if r.pos++; r.nextIs('+') || r.nextIs('-') {
			r.pos++
		}
		if !r.consumeDigits() {
			return nil, errInvalidJSON
		}
	}
	if r.pos-start > maxNumberLength {
		return nil, errNumberTooLong
	}
	return r.data[start:r.pos], nil
}

func (r *jsonReader) nextIs(c byte) bool { return r.pos < len(r.data) && r.data[r.pos] == c }

// digits tells whether there was at least one.
func (r *jsonReader) consumeDigits() bool {
	start := r.pos
	for r.pos < len(r.data) && r.data[r.pos] >= '0' && r.data[r.pos] <= '9' {
		r.pos++
	}
	return r.pos > start
}

// characters reads a string that begins here and returns what is between its quotes, as it is written.
func (r *jsonReader) readRawString() (raw []byte, escaped bool, err error) {
	data, i := r.data, r.pos+1
	start := i
	for i < len(data) {
		// Eight bytes at once: most of a body is long strings.
		if i+8 <= len(data) {
			marks := specialByteMask(binary.LittleEndian.Uint64(data[i:]))
			if i += bits.TrailingZeros64(marks) / 8; marks == 0 {
				continue
			}
		}
		switch c := data[i]; {
		case c == '"':
			r.pos = i + 1
			return data[start:i], escaped, nil
		case c == '\\':
			n, err := escapeLength(data[i:])
			if err != nil {
				return nil, false, err
			}
			i, escaped = i+n, true
		case c < 0x20:
			return nil, false, errInvalidJSON
		case c < utf8.RuneSelf:
			i++
		default:
			char, n := utf8.DecodeRune(data[i:])
			if char == utf8.RuneError && n == 1 {
				return nil, false, errInvalidUTF8
			}
			i += n
		}
	}
	return nil, false, errInvalidJSON
}

// special marks, by their highest bit, bytes of a word that are a quote, a backslash, a control character or no ASCII.
// The lowest mark is right; those above it may be of bytes that are nothing special.
func specialByteMask(word uint64) uint64 {
	const (
		ones      = 0x0101010101010101
		high      = ones << 7
		quote     = ones * '"'
		backslash = ones * '\\'
	)
	return (word | (word - ones*0x20) | ((word ^ quote) - ones) | ((word ^ backslash) - ones)) & high
}

// escape is the length of the escape that begins data. Halves of UTF-16 surrogate pairs, which only an escape can hold,
// are refused: Jackson reads them and fails when it shall write them into an answer.
func escapeLength(data []byte) (int, error) {
	if len(data) < 2 {
		return 0, errInvalidJSON
	}
	if data[1] != 'u' {
		if bytes.IndexByte([]byte(`"\/bfnrt`), data[1]) < 0 {
			return 0, errInvalidJSON
		}
		return 2, nil
	}
	unit, err := parseHex4(data[2:])
	switch {
	case err != nil || unit < 0xD800 || unit > 0xDFFF:
		return 6, err
	case unit >= 0xDC00 || len(data) < 8 || data[6] != '\\' || data[7] != 'u':
		return 0, errUnpairedSurrogate
	}
	switch low, err := parseHex4(data[8:]); {
	case err != nil:
		return 0, err
	case low < 0xDC00 || low > 0xDFFF:
		return 0, errUnpairedSurrogate
	}
	return 12, nil
}

// hex4 is the number that four hexadecimal digits are.
func parseHex4(data []byte) (n int, err error) {
	if len(data) < 4 {
		return 0, errInvalidJSON
	}
	for _, c := range data[:4] {
		switch {
		case c >= '0' && c <= '9':
			n = n<<4 | int(c-'0')
		case c|0x20 >= 'a' && c|0x20 <= 'f':
			n = n<<4 | int(c|0x20-'a'+10)
		default:
			return 0, errInvalidJSON
		}
	}
	return n, nil
}

// names is a set of names: a list while they are few.
type nameSet struct {
	inline   [12][]byte
	n        int
	overflow map[string]struct{}
}

// add tells whether the name is new.
func (s *nameSet) add(name []byte) bool {
	for _, known := range s.inline[:s.n] {
		if bytes.Equal(known, name) {
			return false
		}
	}
	if s.n < len(s.inline) {
		s.inline[s.n] = name
		s.n++
		return true
	}
	if _, known := s.overflow[string(name)]; known {
		return false
	}
	if s.overflow == nil {
		s.overflow = map[string]struct{}{}
	}
	s.overflow[string(name)] = struct{}{}
	return true
}
