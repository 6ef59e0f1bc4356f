package safeyaml

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"unicode"

	streamyaml "k8s.io/apimachinery/pkg/util/yaml"

	"github.com/fairlead/fairlead/internal/limits"
)

// This file reads a stream of manifests as kubectl does.

// sniffBytes is how far kubectl looks for the brace that starts a JSON stream.
const sniffBytes = 4096

// manifestStream is a stream that is within the limits.
type manifestStream struct {
	// jsonDocuments is nil unless the whole stream is JSON.
	jsonDocuments [][]byte
	decoders      decoderPool
}

// CheckManifests returns a rejection if kubectl's libraries cannot safely decode a stream. It leaves other errors to
// those libraries.
func CheckManifests(content []byte) error {
	_, err := measureManifests(content)
	return err
}

// VisitManifests calls visit with the JSON of each document that is not empty, and returns the first error. visit must
// not block, modify the document or call this package.
func VisitManifests(content []byte, visit func(document []byte) error) error {
	stream, err := measureManifests(content)
	if err != nil {
		return err
	}
	release, err := stream.decoders.acquire()
	if err != nil {
		return err
	}
	defer release()

	visitUnlessEmpty := func(document []byte) error {
		if len(document) == 0 || string(document) == "null" {
			return nil
		}
		return visit(document)
	}
	if stream.jsonDocuments == nil {
		return decodeAsKubectl(content, visitUnlessEmpty)
	}
	for _, document := range stream.jsonDocuments {
		if err := visitUnlessEmpty(document); err != nil {
			return err
		}
	}
	return nil
}

func decodeAsKubectl(content []byte, visit func(document []byte) error) error {
	decoder := streamyaml.NewYAMLOrJSONDecoder(bytes.NewReader(content), sniffBytes)
	for {
		var document json.RawMessage
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := visit(document); err != nil {
			return err
		}
	}
}

// measureManifests splits a stream exactly as kubectl's decoder does. That decoder continues with YAML if a stream
// stops being JSON before the end of its second value.
func measureManifests(content []byte) (manifestStream, error) {
	b := newBudget(content, limits.ManifestValues)
	if !streamyaml.IsJSONBuffer(content[:min(len(content), sniffBytes)]) {
		return b.addYAMLStream(content)
	}

	documents, rest, err := b.addLeadingJSON(content)
	if err != nil {
		return manifestStream{}, err
	}
	if isAllJSON := len(bytes.TrimLeft(rest, " \t\r\n")) == 0; isAllJSON {
		return manifestStream{jsonDocuments: documents, decoders: poolForJSON(b.values, b.bytes)}, nil
	}
	rest = bytes.TrimLeftFunc(rest, func(r rune) bool { return r != '\n' && unicode.IsSpace(r) })
	return b.addYAMLStream(bytes.TrimPrefix(rest, []byte("\n")))
}

func (b *budget) addYAMLStream(content []byte) (manifestStream, error) {
	reader := streamyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(content)))
	for {
		text, _ := reader.Read() // The text is empty at the end, and at an error that also stops kubectl's decoder.
		if len(text) == 0 {
			return manifestStream{decoders: poolForYAML(b.values, b.bytes)}, nil
		}
		if err := b.addYAML(text); err != nil {
			return manifestStream{}, err
		}
	}
}
