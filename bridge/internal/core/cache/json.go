package cache

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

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

// jsonReader validates a body in a single pass. Each read method consumes one value, and verifies that it is valid JSON
// (RFC 8259) in UTF-8 and within the limits above. A jsonReader must not be used after an error.
type jsonReader struct {
	data   []byte
	tokens *jsontext.Decoder
	// checksEveryToken is false if the body cannot exceed a limit, so that values can be skipped faster.
	checksEveryToken bool
}

func newJSONReader(data []byte) *jsonReader {
	// Duplicate names matter only in the objects that are inspected, and readObject rejects them there.
	tokens := jsontext.NewDecoder(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true))
	return &jsonReader{data: data, tokens: tokens, checksEveryToken: mayExceedLimits(data)}
}

// mayExceedLimits reports whether data has enough digits, bytes or brackets to exceed a limit.
func mayExceedLimits(data []byte) bool {
	for chunk := range slices.Chunk(data, maxNumberLength/2) { // A number that is too long fills at least one chunk.
		if len(bytes.TrimLeft(chunk, "0123456789+-.eE")) == 0 {
			return true
		}
	}
	return len(data) > maxFieldNameBytes || bytes.Count(data, []byte("{"))+bytes.Count(data, []byte("[")) > maxJSONDepth
}

// peek returns the kind of the next token without consuming it, or 0 if there is none.
func (r *jsonReader) peek() jsontext.Kind { return r.tokens.PeekKind() }

// readToken reads a token and checks the limits. It returns the token's literal text, which is part of r.data.
func (r *jsonReader) readToken() ([]byte, error) {
	start := r.tokens.InputOffset()
	token, err := r.tokens.ReadToken()
	if err != nil {
		return nil, r.classifyError(err)
	}
	text := r.data[start:r.tokens.InputOffset()]
	for text[0] <= ' ' || text[0] == ',' || text[0] == ':' {
		text = text[1:]
	}
	switch depth := r.tokens.StackDepth(); {
	case depth > maxJSONDepth:
		return nil, errTooDeep
	case len(text) > maxNumberLength && token.Kind() == '0':
		return nil, errNumberTooLong
	case len(text) > maxFieldNameBytes+len(`""`):
		if parent, count := r.tokens.StackIndex(depth); parent == '{' && count%2 == 1 {
			return nil, errNameTooLong
		}
	}
	return text, nil
}

// surrogatePattern matches the escape sequence of a UTF-16 surrogate. Jackson reads an unpaired surrogate, but then
// fails to write it in a response.
var surrogatePattern = regexp.MustCompile(`^\\u[dD][89a-fA-F][[:xdigit:]]{2}`)

// classifyError replaces an error of the decoder, which could quote the contents of a Secret.
func (r *jsonReader) classifyError(err error) error {
	switch syntax, isSyntax := errors.AsType[*jsontext.SyntacticError](err); {
	case err == nil:
		return nil
	case !utf8.Valid(r.data):
		return errInvalidUTF8
	case isSyntax && surrogatePattern.Match(r.data[syntax.ByteOffset:]):
		return errUnpairedSurrogate
	}
	return errInvalidJSON
}

// expectEOF returns an error if any input other than whitespace remains.
func (r *jsonReader) expectEOF() error {
	if _, err := r.tokens.ReadToken(); !errors.Is(err, io.EOF) {
		return errInvalidJSON
	}
	return nil
}

// skipValue validates and discards the next value.
func (r *jsonReader) skipValue() error {
	if !r.checksEveryToken {
		_, err := r.tokens.ReadValue()
		return r.classifyError(err)
	}
	for depth := r.tokens.StackDepth(); ; {
		if _, err := r.readToken(); err != nil || r.tokens.StackDepth() == depth {
			return err
		}
	}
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
	switch text, err := r.readToken(); {
	case err != nil:
		return nil, err
	case text[0] != '"':
		return nil, fmt.Errorf("%s is not a string", name)
	case bytes.IndexByte(text, '\\') >= 0:
		return jsontext.AppendUnquote(nil, text)
	default:
		return text[1 : len(text)-1], nil
	}
}

// readObject reads an object, and calls f to read the value of each member. A duplicate name is an error, because
// parsers disagree about which value applies.
func (r *jsonReader) readObject(f func(name []byte) error) error {
	if text, err := r.readToken(); err != nil || text[0] != '{' {
		return cmp.Or(err, errNotObject)
	}
	var seen fieldNameSet
	return r.readUntil('}', func(r *jsonReader) error {
		name, err := r.readString("field name")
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
	if text, err := r.readToken(); err != nil || text[0] != '[' {
		return cmp.Or(err, fmt.Errorf("%s is not a list", name))
	}
	return r.readUntil(']', f)
}

// readUntil reads items with f, and then the closing bracket.
func (r *jsonReader) readUntil(closing jsontext.Kind, f func(*jsonReader) error) error {
	for r.peek() != closing {
		if err := f(r); err != nil {
			return err
		}
	}
	_, err := r.readToken()
	return err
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
