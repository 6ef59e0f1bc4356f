package clientschema

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	openapiv2 "github.com/google/gnostic-models/openapiv2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/internal/safeyaml"
)

// This file reads the protobuf encoding of an OpenAPI v2 document one definition at a time.

// These are field numbers of OpenAPIv2.proto.
const (
	documentDefinitionsField = 9
	namedSchemaNameField     = 1
	namedSchemaValueField    = 2
	schemaExtensionField     = 31
)

const (
	// maxDefinitionBytes is more than the 3 MiB that the API server accepts for a whole CRD.
	maxDefinitionBytes = 4 << 20
	kindExtension      = "x-kubernetes-group-version-kind"
)

var errNotOpenAPI = errors.New("the response is not an OpenAPI v2 document with definitions")

// definition is one named schema of a document.
type definition struct {
	name string
	// kinds is empty for a definition that is only a part of others.
	kinds []schema.GroupVersionKind
	// encoded is an openapiv2.Schema. Reading the next definition overwrites it.
	encoded []byte
}

// forEachDefinition calls visit for each definition of a document. It returns an error unless it has read all of them.
func forEachDefinition(document io.Reader, visit func(definition) error) error {
	reader := bufio.NewReader(document)
	length, err := skipToDefinitions(reader)
	if err != nil {
		return err
	}

	section := &io.LimitedReader{R: reader, N: int64(length)}
	definitions := bufio.NewReader(section)
	var buffer []byte
	for section.N > 0 || definitions.Buffered() > 0 {
		_, size, err := readFieldHeader(definitions)
		if err != nil {
			return err
		}
		if size > maxDefinitionBytes {
			return fmt.Errorf("a definition exceeds %d MiB", maxDefinitionBytes>>20)
		}
		buffer = slices.Grow(buffer[:0], size)[:size]
		if _, err := io.ReadFull(definitions, buffer); err != nil {
			return err
		}

		d, err := parseDefinition(buffer)
		if err != nil {
			return err
		}
		if err := visit(d); err != nil {
			return err
		}
	}
	return nil
}

// skipToDefinitions advances reader to the first definition, and returns the length of all definitions.
func skipToDefinitions(reader *bufio.Reader) (int, error) {
	for {
		number, length, err := readFieldHeader(reader)
		if errors.Is(err, io.EOF) {
			return 0, errNotOpenAPI
		}
		if err != nil {
			return 0, err
		}
		if number == documentDefinitionsField && length > 0 {
			return length, nil
		}
		if _, err := reader.Discard(length); err != nil {
			return 0, err
		}
	}
}

// readFieldHeader returns the number and the length of the next field, which must be a string or a message.
func readFieldHeader(reader io.ByteReader) (protowire.Number, int, error) {
	tag, err := binary.ReadUvarint(reader)
	if err != nil {
		return 0, 0, err
	}
	length, err := binary.ReadUvarint(reader)
	if err != nil {
		return 0, 0, err
	}

	number, wireType := protowire.DecodeTag(tag)
	if wireType != protowire.BytesType || length > math.MaxInt32 {
		return 0, 0, errNotOpenAPI
	}
	return number, int(length), nil
}

// parseDefinition parses an openapiv2.NamedSchema without decoding its properties.
func parseDefinition(namedSchema []byte) (definition, error) {
	var d definition
	err := forEachField(namedSchema, func(number protowire.Number, value []byte) error {
		switch number {
		case namedSchemaNameField:
			d.name = string(value)
		case namedSchemaValueField:
			d.encoded = value
		}
		return nil
	})
	if err != nil {
		return d, err
	}

	err = forEachField(d.encoded, func(number protowire.Number, value []byte) error {
		if number != schemaExtensionField {
			return nil
		}
		extension := &openapiv2.NamedAny{}
		if err := proto.Unmarshal(value, extension); err != nil {
			return err
		}
		if extension.GetName() == kindExtension {
			// Like kubectl, ignore a malformed list, so that one extension API server cannot affect other kinds.
			_ = safeyaml.UnmarshalObject([]byte(extension.GetValue().GetYaml()), &d.kinds)
		}
		return nil
	})
	return d, err
}

// forEachField calls visit for each field of message that is a string or a message.
func forEachField(message []byte, visit func(protowire.Number, []byte) error) error {
	for len(message) > 0 {
		number, wireType, length := protowire.ConsumeField(message)
		if length < 0 {
			return errNotOpenAPI
		}
		if wireType == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message[protowire.SizeTag(number):])
			if err := visit(number, value); err != nil {
				return err
			}
		}
		message = message[length:]
	}
	return nil
}
