package safeyaml

import (
	"bytes"
	"errors"
	"io"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/limits"
)

// Parse returns the document nodes of a YAML stream, which are safe to expand and to decode. With a syntax error, it
// also returns the documents that precede the error.
func Parse(content []byte) (documents []*yaml.Node, err error) {
	nodes, err := checkText(content)
	if err != nil {
		return nil, err
	}
	release, err := poolForYAML(nodes, len(content)).acquire()
	if err != nil {
		return nil, err
	}
	defer release()

	b := newBudget(content, limits.ConfigurationValues)
	b.checksKeys = true
	decoder := yaml.NewDecoder(bytes.NewReader(content))
	for {
		document := &yaml.Node{}
		err := decoder.Decode(document)
		if errors.Is(err, io.EOF) {
			return documents, nil
		}
		if err != nil {
			return documents, err
		}
		if err := b.addDocument(document); err != nil {
			return nil, err
		}
		documents = append(documents, document)
	}
}

// Unmarshal decodes the first document of a stream into a yaml.Node, or into a value with YAML tags.
func Unmarshal(content []byte, into any) error {
	documents, err := Parse(content)
	if len(documents) == 0 {
		return err
	}
	return documents[0].Decode(into)
}
