package cache

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/fairlead/fairlead/internal/jsonscan"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/truncate"
)

// These limits on a row's body are safely below those of Clouddriver's JSON parser (Jackson's StreamReadConstraints).
// If one body exceeded Jackson's limits, every Clouddriver response that includes the row would fail, including
// responses that also cover other accounts.
const (
	maxJSONDepth      = limits.BodyDepth
	maxNumberLength   = limits.BodyNumberLength // in characters
	maxFieldNameBytes = limits.BodyNameBytes    // Jackson accepts field names of 50,000 characters
)

var (
	errInvalidJSON       = errors.New("body is not valid JSON")
	errInvalidUTF8       = errors.New("body is not valid UTF-8")
	errUnpairedSurrogate = errors.New("body contains an unpaired surrogate")
	errTooDeep           = fmt.Errorf("body is nested deeper than %d levels", maxJSONDepth)
	errNumberTooLong     = fmt.Errorf("body contains a number longer than %d characters", maxNumberLength)
	errNameTooLong       = fmt.Errorf("body contains a field name longer than %d bytes", maxFieldNameBytes)
	errNotObject         = errors.New("expected a JSON object")
)

var bodyLimits = jsonscan.Limits{Depth: maxJSONDepth, NumberLength: maxNumberLength, NameBytes: maxFieldNameBytes}

// jsonReader validates a body in a single pass. Each read method consumes one value, and verifies that it is valid JSON
// (RFC 8259) within the limits above. The body must have passed validateText. A jsonReader must not be used after an
// error.
type jsonReader struct {
	data []byte
	pos  int
	// depth is the number of objects and arrays around the position.
	depth int
}

func newJSONReader(data []byte) *jsonReader { return &jsonReader{data: data} }

// peek returns the first character of the next token without consuming it, or 0 if there is none.
func (r *jsonReader) peek() byte {
	r.pos = jsonscan.SkipSpace(r.data, r.pos)
	return jsonscan.Peek(r.data, r.pos)
}

// consume consumes c if it is the next token, and reports whether it was.
func (r *jsonReader) consume(c byte) bool {
	if r.peek() != c {
		return false
	}
	r.pos++
	return true
}

// readValue validates the next value, and returns its literal text, which is part of r.data.
func (r *jsonReader) readValue() ([]byte, error) {
	begin := jsonscan.SkipSpace(r.data, r.pos)
	end, err := bodyLimits.SkipValue(r.data, begin, r.depth+1)
	if err != nil {
		return nil, classifyError(err)
	}
	r.pos = end
	return r.data[begin:end], nil
}

// skipValue validates and discards the next value.
func (r *jsonReader) skipValue() error {
	_, err := r.readValue()
	return err
}

// classifyError replaces an error of a parser, which could quote the contents of a Secret.
func classifyError(err error) error {
	switch {
	case errors.Is(err, jsonscan.ErrTooDeep):
		return errTooDeep
	case errors.Is(err, jsonscan.ErrNumberTooLong):
		return errNumberTooLong
	case errors.Is(err, jsonscan.ErrNameTooLong):
		return errNameTooLong
	}
	return errInvalidJSON
}

// expectEOF returns an error if any input other than whitespace remains.
func (r *jsonReader) expectEOF() error {
	if jsonscan.SkipSpace(r.data, r.pos) < len(r.data) {
		return errInvalidJSON
	}
	return nil
}

// validateText verifies that JSON is UTF-8, and that its escapes contain no unpaired UTF-16 surrogate. Jackson reads an
// unpaired surrogate, but then fails to write it in a response.
func validateText(data []byte) error {
	if !utf8.Valid(data) {
		return errInvalidUTF8
	}
	for {
		i := bytes.IndexByte(data, '\\')
		if i < 0 || i+1 == len(data) {
			return nil
		}
		escape := data[i:]
		first := parseUnicodeEscape(escape)
		if !utf16.IsSurrogate(first) {
			data = escape[len(`\\`):]
			continue
		}
		second := parseUnicodeEscape(escape[unicodeEscapeLength:])
		if utf16.DecodeRune(first, second) == utf8.RuneError {
			return errUnpairedSurrogate
		}
		data = escape[2*unicodeEscapeLength:]
	}
}

const unicodeEscapeLength = len(`\u0000`)

// parseUnicodeEscape returns the value of the Unicode escape at the start of text, or 0 if there is none.
func parseUnicodeEscape(text []byte) rune {
	if len(text) < unicodeEscapeLength || !bytes.HasPrefix(text, []byte(`\u`)) {
		return 0
	}
	value, err := strconv.ParseUint(string(text[len(`\u`):unicodeEscapeLength]), 16, 16)
	if err != nil {
		return 0
	}
	return rune(value)
}

// rejectType returns typeErr for a value of the wrong type, or a syntax error if no value begins at the position.
func (r *jsonReader) rejectType(typeErr error) error {
	if c := r.peek(); c == '{' || c == '[' {
		return typeErr
	}
	return cmp.Or(r.skipValue(), typeErr)
}

// consumeNull consumes null if it is next, and reports whether it was.
func (r *jsonReader) consumeNull() (bool, error) {
	if r.peek() != 'n' {
		return false, nil
	}
	return true, r.skipValue()
}

// readString reads a string and returns its unescaped value. name is used in the error message.
func (r *jsonReader) readString(name string) ([]byte, error) {
	if r.peek() != '"' {
		return nil, r.rejectType(fmt.Errorf("%s is not a string", name))
	}
	text, err := r.readValue()
	if err != nil {
		return nil, err
	}
	if bytes.IndexByte(text, '\\') < 0 {
		return text[1 : len(text)-1], nil
	}
	value, err := jsontext.AppendUnquote(nil, text)
	if err != nil {
		return nil, classifyError(err)
	}
	return value, nil
}

// readName reads the name of a member, and the colon after it.
func (r *jsonReader) readName() ([]byte, error) {
	if r.peek() != '"' {
		return nil, errInvalidJSON
	}
	begin := r.pos
	name, err := r.readString("field name")
	if err != nil {
		return nil, err
	}
	if r.pos-begin > maxFieldNameBytes+len(`""`) {
		return nil, errNameTooLong
	}
	if !r.consume(':') {
		return nil, errInvalidJSON
	}
	return name, nil
}

// readObject reads an object, and calls f to read the value of each member. A duplicate name is an error, because
// parsers disagree about which value applies.
func (r *jsonReader) readObject(f func(name []byte) error) error {
	if !r.consume('{') {
		return r.rejectType(errNotObject)
	}
	var seen fieldNameSet
	return r.readUntil('}', func(r *jsonReader) error {
		name, err := r.readName()
		if err != nil {
			return err
		}
		if !seen.add(name) {
			return fmt.Errorf("duplicate field %q", truncate.Text(string(name), maxQuotedLength))
		}
		return f(name)
	})
}

// readArray reads an array, and calls f to read each element. name is used in the error message.
func (r *jsonReader) readArray(name string, f func(*jsonReader) error) error {
	if !r.consume('[') {
		return r.rejectType(fmt.Errorf("%s is not a list", name))
	}
	return r.readUntil(']', f)
}

// readUntil reads items with f, and then the closing bracket.
func (r *jsonReader) readUntil(closing byte, f func(*jsonReader) error) error {
	if r.consume(closing) {
		return nil
	}
	r.depth++
	for hasItem := true; hasItem; hasItem = r.consume(',') {
		if err := f(r); err != nil {
			return err
		}
	}
	r.depth--
	if !r.consume(closing) {
		return errInvalidJSON
	}
	return nil
}

// fieldNameSet is a set of JSON field names. It stores the first names in an array, so that a small set needs no map.
type fieldNameSet struct {
	inlineNames   [12][]byte
	inlineCount   int
	overflowNames map[string]struct{}
}

// add inserts name, and reports whether it was new.
func (s *fieldNameSet) add(name []byte) bool {
	for _, known := range s.inlineNames[:s.inlineCount] {
		if bytes.Equal(known, name) {
			return false
		}
	}
	if s.inlineCount < len(s.inlineNames) {
		s.inlineNames[s.inlineCount] = name
		s.inlineCount++
		return true
	}
	if _, known := s.overflowNames[string(name)]; known {
		return false
	}
	if s.overflowNames == nil {
		s.overflowNames = map[string]struct{}{}
	}
	s.overflowNames[string(name)] = struct{}{}
	return true
}
