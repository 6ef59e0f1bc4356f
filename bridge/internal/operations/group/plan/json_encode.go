package plan

import (
	"encoding/json"
	"slices"
)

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

func appendString(out []byte, text string) []byte {
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			return appendMarshaled(out, text)
		}
	}
	return append(append(append(out, '"'), text...), '"')
}

func appendMarshaled(out []byte, value any) []byte {
	content, _ := json.Marshal(value) // Marshal cannot fail on decoded JSON.
	return append(out, content...)
}
