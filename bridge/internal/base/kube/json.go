package kube

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"slices"
	"sync"
)

// valueDecoder decodes JSON to the same values as a json.Decoder with UseNumber, but scans the input only once. A
// rollout decodes each object of each member about five times.
type valueDecoder struct {
	content []byte
	tokens  *jsontext.Decoder
	// shared may be nil.
	shared *SharedDecoder
}

// decodeObject returns the object at the start of content, and the text after it.
func decodeObject(content []byte, shared *SharedDecoder) (_ Object, rest []byte, _ error) {
	d := valueDecoder{content: content, shared: shared, tokens: jsontext.NewDecoder(bytes.NewBuffer(content),
		jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))}
	value, err := d.readValue()
	o, isObject := value.(map[string]any)
	if err != nil || !isObject {
		return nil, nil, errInvalidManifest
	}
	return o, content[d.tokens.InputOffset():], nil
}

func (d valueDecoder) readValue() (any, error) {
	token, err := d.tokens.ReadToken()
	switch token.Kind() {
	case '{':
		return d.readMembers()
	case '[':
		return d.readElements()
	case '"':
		return token.String(), nil
	case '0':
		return json.Number(token.String()), nil
	case 't', 'f':
		return token.Bool(), nil
	}
	return nil, err
}

func (d valueDecoder) readMembers() (map[string]any, error) {
	object := map[string]any{}
	for {
		token, err := d.tokens.ReadToken()
		if err != nil || token.Kind() == '}' {
			return object, err
		}
		if name := token.String(); d.shared != nil && isSharedField(name) && d.tokens.PeekKind() == '{' {
			object[name], err = d.shared.readObject(d)
		} else {
			object[name], err = d.readValue()
		}
		if err != nil {
			return nil, err
		}
	}
}

func (d valueDecoder) readElements() ([]any, error) {
	list := []any{}
	for d.tokens.PeekKind() != ']' {
		element, err := d.readValue()
		if err != nil {
			return nil, err
		}
		list = append(list, element)
	}
	_, err := d.tokens.ReadToken()
	return list, err
}

// encodedJSON is a value that is already encoded.
type encodedJSON []byte

// scratchEncoder encodes values into a buffer that is reused, because a rollout computes many hashes.
type scratchEncoder struct{ buffer []byte }

var scratchEncoders = sync.Pool{New: func() any { return &scratchEncoder{} }}

// newScratchEncoder returns an encoder. The caller must call release.
func newScratchEncoder() *scratchEncoder {
	e, _ := scratchEncoders.Get().(*scratchEncoder)
	return e
}

// encode returns the JSON of a value. The result is valid until release is called.
func (e *scratchEncoder) encode(value any) encodedJSON {
	start := len(e.buffer)
	e.buffer = appendJSON(e.buffer, value)
	return e.buffer[start:]
}

func (e *scratchEncoder) release() {
	e.buffer = e.buffer[:0]
	scratchEncoders.Put(e)
}

// appendJSON appends exactly the bytes that json.Marshal returns for a decoded value, but avoids reflection for the
// common types. The bytes must not change, because stored fingerprints are their hashes.
func appendJSON(out []byte, value any) []byte {
	switch v := value.(type) {
	case Object:
		return appendObject(out, v)
	case map[string]any:
		return appendObject(out, v)
	case []any:
		if len(v) > 0 {
			separator := byte('[')
			for _, item := range v {
				out, separator = appendJSON(append(out, separator), item), ','
			}
			return append(out, ']')
		}
	case encodedJSON:
		return append(out, v...)
	case json.Number:
		if isNumber(string(v)) {
			return append(out, v...)
		}
	case string:
		return appendString(out, v)
	}
	return appendMarshaled(out, value)
}

func appendObject(out []byte, object map[string]any) []byte {
	if len(object) == 0 {
		return appendMarshaled(out, object)
	}
	keys := make([]string, 0, 16) // A constant capacity keeps the keys of most objects on the stack.
	for key := range object {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	separator := byte('{')
	for _, key := range keys {
		out, separator = appendString(append(out, separator), key), ','
		out = appendJSON(append(out, ':'), object[key])
	}
	return append(out, '}')
}

// appendString leaves strings with non-ASCII characters or rare escapes to encoding/json.
func appendString(out []byte, text string) []byte {
	quoted, copied := append(out, '"'), 0
	for i := range len(text) {
		switch c := text[i]; {
		case c > '>' && c <= '~' && c != '\\': // Check for letters first, because they are the most common.
		case c == '"':
			quoted, copied = append(append(quoted, text[copied:i]...), '\\', '"'), i+1
		case c == '\n':
			quoted, copied = append(append(quoted, text[copied:i]...), '\\', 'n'), i+1
		case c < ' ' || c >= '>' || c == '<' || c == '&':
			return appendMarshaled(out, text)
		}
	}
	return append(append(quoted, text[copied:]...), '"')
}

func appendMarshaled(out []byte, value any) []byte {
	content, _ := json.Marshal(value) // Marshal cannot fail on decoded JSON.
	return append(out, content...)
}

// isNumber reports whether text is a JSON number.
func isNumber(text string) bool {
	isDigit := func(c byte) bool { return c >= '0' && c <= '9' }
	return text != "" && (text[0] == '-' || isDigit(text[0])) && isDigit(text[len(text)-1]) && json.Valid([]byte(text))
}

// EncodeList encodes objects as a List, as kubectl prints it.
func EncodeList[T json.RawMessage | Object](items []T) ([]byte, error) {
	return EncodeJSON(map[string]any{"apiVersion": "v1", "kind": "List", "items": items,
		"metadata": map[string]any{"resourceVersion": ""}})
}

// EncodeJSON encodes a value as indented JSON, as kubectl prints it.
func EncodeJSON(value any) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "    ")
	err := encoder.Encode(value)
	return out.Bytes(), err
}
