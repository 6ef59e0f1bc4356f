package plan

import (
	"bytes"
	"encoding/json"
)

// EncodeList encodes objects as a List, as kubectl prints it.
func EncodeList(items []json.RawMessage) ([]byte, error) {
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
