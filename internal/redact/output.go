package redact

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
)

// This file removes Secret values from the resources that a command prints.

// changeCauseAnnotation has the command line of "kubectl patch --record", including the patch.
const changeCauseAnnotation = "kubernetes.io/change-cause"

var (
	// secretDataPattern distinguishes a Secret in a text from a reference to one.
	secretDataPattern = regexp.MustCompile(`(?:\b|\\n)(?:data|stringData)\\*["']?\s*:`)
	// errInvalidJSON replaces the decoder's error, which can quote a value.
	errInvalidJSON = errors.New("invalid JSON")
)

// Resources returns a stream of JSON resources with a placeholder for each value of a Secret, and for each string that
// embeds a Secret, such as the last-applied annotation. All other bytes stay. The placeholder is not base64, so
// applying the result fails instead of overwriting the values.
func Resources(content []byte) ([]byte, error) {
	if !secretDataPattern.Match(content) && !secretKindPattern.Match(content) {
		return content, nil
	}
	// The kind can follow the data, so one decoder reads each resource before the other finds its offsets.
	documents := json.NewDecoder(bytes.NewReader(content))
	documents.UseNumber()
	e := &outputEditor{content: content, tokens: json.NewDecoder(bytes.NewReader(content))}
	for documents.More() {
		var document any
		if documents.Decode(&document) != nil || e.editValue(document, outsideSecret) != nil {
			return nil, errInvalidJSON
		}
	}
	return append(e.edited, content[e.copiedBytes:]...), nil
}

// position is where a JSON value is, relative to a Secret.
type position int

const (
	outsideSecret position = iota
	inSecret
	inSecretData
)

func (p position) ofField(object map[string]any, name string) position {
	if p == inSecretData {
		return p
	}
	if p == inSecret && name == changeCauseAnnotation {
		return inSecretData
	}
	if object["kind"] != "Secret" {
		return p
	}
	if name == "data" || name == "stringData" {
		return inSecretData
	}
	return inSecret
}

// outputEditor replaces values in JSON without reformatting it.
type outputEditor struct {
	content []byte
	tokens  *json.Decoder
	// edited is the result for the first copiedBytes of content.
	edited      []byte
	copiedBytes int
}

// editValue consumes the tokens of the next value, which the caller has already decoded.
func (e *outputEditor) editValue(value any, p position) error {
	switch value := value.(type) {
	case map[string]any:
		return e.editObject(value, p)
	case []any:
		return e.editList(value, p)
	}

	var raw json.RawMessage
	if err := e.tokens.Decode(&raw); err != nil {
		return err
	}
	text, _ := value.(string)
	if p == inSecretData || embedsSecretData(text) {
		end := int(e.tokens.InputOffset())
		e.edited = append(e.edited, e.content[e.copiedBytes:end-len(raw)]...)
		e.edited = append(e.edited, `"`+omittedValue+`"`...)
		e.copiedBytes = end
	}
	return nil
}

func (e *outputEditor) editObject(object map[string]any, p position) error {
	if _, err := e.tokens.Token(); err != nil {
		return err
	}
	for e.tokens.More() {
		key, err := e.tokens.Token()
		if err != nil {
			return err
		}
		name, _ := key.(string)
		if err := e.editValue(object[name], p.ofField(object, name)); err != nil {
			return err
		}
	}
	_, err := e.tokens.Token()
	return err
}

func (e *outputEditor) editList(list []any, p position) error {
	if _, err := e.tokens.Token(); err != nil {
		return err
	}
	for _, item := range list {
		if err := e.editValue(item, p); err != nil {
			return err
		}
	}
	_, err := e.tokens.Token()
	return err
}

func embedsSecretData(text string) bool {
	return valueHoldsSecret(text) && secretDataPattern.MatchString(text)
}
