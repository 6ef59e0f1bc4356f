package plan

import (
	"bytes"
	"encoding/json"

	"github.com/go-json-experiment/json/jsontext"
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
