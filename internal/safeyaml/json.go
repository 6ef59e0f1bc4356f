package safeyaml

import (
	"bytes"
	"encoding/json/jsontext"
)

// jsonOptions returns the options with which jsontext accepts the same input as encoding/json.
func jsonOptions() []jsontext.Options {
	return []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}
}

func isJSON(content []byte) bool {
	return jsontext.Value(content).IsValid(jsonOptions()...)
}

// addLeadingJSON adds the JSON values at the start of content. It returns those values and the text after them.
func (b *budget) addLeadingJSON(content []byte) (documents [][]byte, rest []byte, err error) {
	decoder := jsontext.NewDecoder(bytes.NewBuffer(content), jsonOptions()...)
	rest = content
	for {
		value, _ := decoder.ReadValue() // The value is empty at the end of the JSON.
		if len(value) == 0 {
			return documents, rest, nil
		}
		if err := b.addJSON(value); err != nil {
			return nil, nil, err
		}
		end := int(decoder.InputOffset())
		documents = append(documents, content[end-len(value):end])
		rest = content[end:]
	}
}
