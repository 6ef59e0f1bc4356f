package plan

import (
	"encoding/json"
	"strings"
)

// This file decodes objects several times faster than encoding/json, which scans its input twice. A rollout decodes
// each object of each member about five times, so decoding limits how many members a bridge can change per second.

// maxFastDepth is the deepest nesting that fastDecoder handles.
const maxFastDepth = 100

// fastDecoder decodes compact or indented JSON to the same values as a json.Decoder with UseNumber. It gives up on
// anything that is invalid or unusual, and the caller then uses encoding/json.
type fastDecoder struct {
	// text is the input that has not been decoded yet.
	text   string
	failed bool
	// shared may be nil.
	shared *SharedDecoder
}

// decodeFast returns the object at the start of content, or nil if the caller must use encoding/json.
func decodeFast(content []byte) Object {
	d := fastDecoder{text: string(content)}
	if o, isObject := d.value(0).(map[string]any); isObject && !d.failed {
		return o
	}
	return nil
}

// peek skips white space and returns the next byte, or 0 at the end of the input.
func (d *fastDecoder) peek() byte {
	for i := range len(d.text) {
		if c := d.text[i]; c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			d.text = d.text[i:]
			return c
		}
	}
	return 0
}

// accept consumes the next byte if it is c.
func (d *fastDecoder) accept(c byte) bool {
	if d.peek() != c {
		return false
	}
	d.text = d.text[1:]
	return true
}

func (d *fastDecoder) require(c byte) { d.failed = d.failed || !d.accept(c) }

func (d *fastDecoder) value(depth int) any {
	switch {
	case d.failed || depth > maxFastDepth:
		d.failed = true
		return nil
	case d.accept('{'):
		object := map[string]any{}
		for !d.failed && !d.accept('}') {
			if len(object) > 0 {
				d.require(',')
			}
			key := d.string(false)
			d.require(':')
			if d.shared != nil && !d.failed && isSharedField(key) {
				object[key] = d.shared.decodeValue(d, depth+1)
			} else {
				object[key] = d.value(depth + 1)
			}
		}
		return object
	case d.accept('['):
		list := []any{}
		for !d.failed && !d.accept(']') {
			if len(list) > 0 {
				d.require(',')
			}
			list = append(list, d.value(depth+1))
		}
		return list
	case d.peek() == '"':
		// Copy the value, so that a caller who keeps a name or a UID does not keep the whole input in memory.
		return d.string(true)
	}
	return d.literal()
}

func (d *fastDecoder) literal() any {
	end := max(strings.IndexAny(d.text, ",}] \n\t\r"), 0)
	word := d.text[:end]
	d.text = d.text[end:]
	switch word {
	case "true", "false":
		return word == "true"
	case "null":
		return nil
	}
	d.failed = !isNumber(word)
	return json.Number(strings.Clone(word))
}

// isNumber reports whether text is a JSON number.
func isNumber(text string) bool {
	isDigit := func(c byte) bool { return c >= '0' && c <= '9' }
	return text != "" && (text[0] == '-' || isDigit(text[0])) && isDigit(text[len(text)-1]) && json.Valid([]byte(text))
}

// string decodes a string. If clone is false, the result may share its memory with the input. It leaves strings with
// non-ASCII characters or rare escapes to encoding/json.
func (d *fastDecoder) string(clone bool) string {
	if d.require('"'); d.failed {
		return ""
	}
	var hasEscapes, isUnusual bool
	for i, text := 0, d.text; i < len(text); i++ {
		switch c := text[i]; {
		case c > '"' && c <= '~' && c != '\\': // Check for ordinary characters first, because they are the most common.
		case c == '\\' && i+1 < len(text):
			i++
			hasEscapes, isUnusual = true, isUnusual || text[i] != '"' && text[i] != 'n'
		case c < ' ' || c > '~':
			isUnusual = true
		case c == '"':
			switch d.text = text[i+1:]; {
			case isUnusual:
				return d.unquote(text[:i])
			case hasEscapes:
				return unescape(text[:i])
			case clone:
				return strings.Clone(text[:i])
			}
			return text[:i]
		}
	}
	d.failed = true
	return ""
}

// unescape decodes a string that escapes only quotes and line breaks, as the last-applied annotation usually does.
func unescape(raw string) string {
	decoded := make([]byte, 0, len(raw))
	for i := 0; i < len(raw); i++ {
		c := raw[i]
		if c == '\\' {
			i++
			if c = raw[i]; c == 'n' {
				c = '\n'
			}
		}
		decoded = append(decoded, c)
	}
	return string(decoded)
}

func (d *fastDecoder) unquote(raw string) (decoded string) {
	d.failed = json.Unmarshal([]byte(`"`+raw+`"`), &decoded) != nil
	return decoded
}
