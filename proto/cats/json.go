package cats

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/fairlead/fairlead/internal/limits"
)

// maxDepth limits how deeply an object may nest. The API server's own limit is 10,000.
const maxDepth = limits.ObjectDepth

var errTooDeep = errors.New("resource is nested too deeply")

// encoder writes canonical JSON, with keys in byte order, no whitespace and exact numbers. Like Clouddriver's JSON
// serializer, it omits null fields but keeps null list elements.
type encoder struct {
	out      []byte
	keyStack []string // the sorted keys of each map that is being written, outermost first
	depth    int
}

// CanonicalJSON is a value other than null, encoded as by AppendCanonicalJSON. It can replace the spec or status of a
// pod that is passed to an Inventory, and is copied to the row without validation.
type CanonicalJSON []byte

// AppendCanonicalJSON appends a decoded JSON value as it appears in a row.
func AppendCanonicalJSON(dst []byte, value any) ([]byte, error) {
	e := encoder{out: dst}
	err := e.writeValue(value)
	return e.out, err
}

func (e *encoder) writeValue(v any) error {
	switch v := v.(type) {
	case string:
		e.writeString(v)
	case map[string]any:
		return e.writeObject(v, inOtherField)
	case []any:
		return e.writeList(v)
	case CanonicalJSON:
		e.out = append(e.out, v...)
	case int64:
		e.out = strconv.AppendInt(e.out, v, 10)
	case bool:
		e.out = strconv.AppendBool(e.out, v)
	case nil:
		e.out = append(e.out, "null"...)
	case float64:
		return e.writeFloat(v)
	case json.Number:
		if !isValidNumber(string(v)) {
			return fmt.Errorf("%q is not a valid JSON number", string(v))
		}
		e.out = append(e.out, v...)
	case int:
		e.out = strconv.AppendInt(e.out, int64(v), 10)
	case int32:
		e.out = strconv.AppendInt(e.out, int64(v), 10)
	case uint64:
		e.out = strconv.AppendUint(e.out, v, 10)
	default:
		return fmt.Errorf("a value of type %T cannot be encoded as JSON", v)
	}
	return nil
}

// manifestLocation identifies which part of a manifest the encoder is writing. It determines which fields are omitted.
type manifestLocation uint8

const (
	inOtherField manifestLocation = iota
	inManifest
	inMetadata
	inAnnotations
	// These locations correspond to inManifest, inMetadata and inAnnotations in a Secret. A Secret's annotations are
	// filtered too, because last-applied-configuration contains a copy of the data.
	inSecret
	inSecretMetadata
	inSecretAnnotations
)

// shouldOmit reports whether the named field is omitted at this location.
func (p manifestLocation) shouldOmit(name string) bool {
	switch p {
	case inMetadata, inSecretMetadata:
		return name == "managedFields"
	case inSecret:
		return name == "data" || name == "stringData"
	case inSecretAnnotations:
		return name == annotationLastApplied
	}
	return false
}

// child returns the location of the named field.
func (p manifestLocation) child(name string) manifestLocation {
	switch {
	case p == inManifest && name == "metadata", p == inMetadata && name == "annotations":
		return p + 1
	case p == inSecret && name == "metadata", p == inSecretMetadata && name == "annotations":
		return p + 1
	}
	return inOtherField
}

// writeObject writes a map as a JSON object. It always writes metadata.annotations, because Clouddriver adds an empty
// annotations map to any manifest that has none.
func (e *encoder) writeObject(m map[string]any, p manifestLocation) error {
	if e.depth++; e.depth > maxDepth {
		return errTooDeep
	}
	start := len(e.keyStack)
	for k, v := range m {
		if v != nil && !p.shouldOmit(k) {
			e.keyStack = append(e.keyStack, k)
		}
	}
	if (p == inMetadata || p == inSecretMetadata) && m["annotations"] == nil {
		e.keyStack = append(e.keyStack, "annotations")
	}
	end := len(e.keyStack)
	slices.Sort(e.keyStack[start:end])
	e.out = append(e.out, '{')
	for i := start; i < end; i++ {
		if i > start {
			e.out = append(e.out, ',')
		}
		k := e.keyStack[i]
		e.writeString(k)
		e.out = append(e.out, ':')
		var err error
		if inner := p.child(k); inner != inOtherField {
			member, _ := m[k].(map[string]any)
			err = e.writeObject(member, inner)
		} else {
			err = e.writeValue(m[k])
		}
		if err != nil {
			return err
		}
	}
	e.out = append(e.out, '}')
	e.keyStack = e.keyStack[:start]
	e.depth--
	return nil
}

func (e *encoder) writeList(l []any) error {
	if e.depth++; e.depth > maxDepth {
		return errTooDeep
	}
	e.out = append(e.out, '[')
	for i, v := range l {
		if i > 0 {
			e.out = append(e.out, ',')
		}
		if err := e.writeValue(v); err != nil {
			return err
		}
	}
	e.out = append(e.out, ']')
	e.depth--
	return nil
}

// writeFloat writes the shortest representation that parses back to f.
func (e *encoder) writeFloat(f float64) error {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return fmt.Errorf("number %v cannot be encoded as JSON", f)
	}
	format := byte('f')
	if abs := math.Abs(f); abs != 0 && (abs < 1e-6 || abs >= 1e21) {
		format = 'e'
	}
	e.out = strconv.AppendFloat(e.out, f, format, -1, 64)
	return nil
}

const hexDigits = "0123456789abcdef"

// writeString writes a JSON string. It escapes only what JSON requires, and replaces invalid UTF-8 with U+FFFD.
func (e *encoder) writeString(s string) {
	e.out = append(e.out, '"')
	e.writeStringTail(s)
}

// writeStringTail writes s and the closing quote of a string that is already open.
func (e *encoder) writeStringTail(s string) {
	out := e.out
	start := 0
	for i := 0; i < len(s); {
		c := s[i]
		if c >= 0x20 && c != '"' && c != '\\' && c < utf8.RuneSelf {
			i++
			continue
		}
		if c >= utf8.RuneSelf {
			r, size := utf8.DecodeRuneInString(s[i:])
			if r != utf8.RuneError || size > 1 {
				i += size
				continue
			}
		}
		out = append(out, s[start:i]...)
		switch {
		case c >= utf8.RuneSelf:
			out = append(out, "\uFFFD"...)
		case c == '"' || c == '\\':
			out = append(out, '\\', c)
		case c == '\n':
			out = append(out, '\\', 'n')
		case c == '\t':
			out = append(out, '\\', 't')
		case c == '\r':
			out = append(out, '\\', 'r')
		default:
			out = append(out, '\\', 'u', '0', '0', hexDigits[c>>4], hexDigits[c&15])
		}
		i++
		start = i
	}
	e.out = append(append(out, s[start:]...), '"')
}

func isValidNumber(s string) bool {
	return s != "" && (s[0] == '-' || s[0] >= '0' && s[0] <= '9') && json.Valid([]byte(s))
}
