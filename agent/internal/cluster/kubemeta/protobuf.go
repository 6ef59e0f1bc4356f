package kubemeta

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubejson"
	"github.com/fairlead/fairlead/internal/limits"
)

// This file decodes the wire format itself, because the generated types need the whole list in memory.

// protobufPrefix starts every protobuf response of an API server. A runtime.Unknown message follows, which wraps the
// list.
const protobufPrefix = "k8s\x00"

// These are the field numbers in the generated.proto files of k8s.io/apimachinery.
const (
	unknownRawField = 2

	listMetadataField, listItemsField           = 1, 2
	listResourceVersionField, listContinueField = 2, 3
	itemMetadataField                           = 1
	nameField, namespaceField                   = 1, 3
	uidField, resourceVersionField              = 5, 6
)

var errInvalidProtobuf = errors.New("invalid protobuf in the list response")

func readProtobufList(r *bufio.Reader, onItem func(Item)) (Page, error) {
	if _, err := r.Discard(len(protobufPrefix)); err != nil {
		return Page{}, err
	}
	for {
		number, size, err := readFieldHeader(r)
		if err != nil {
			return Page{}, fmt.Errorf("read the list response: %w", err)
		}
		if number == unknownRawField {
			return readListFields(&io.LimitedReader{R: r, N: size}, onItem)
		}
		if _, err := io.CopyN(io.Discard, r, size); err != nil {
			return Page{}, fmt.Errorf("read the list response: %w", err)
		}
	}
}

// readListFields reads a PartialObjectMetadataList that fills list.
func readListFields(list *io.LimitedReader, onItem func(Item)) (Page, error) {
	var page Page
	var value []byte
	r := bufio.NewReader(list)
	for list.N > 0 || r.Buffered() > 0 {
		number, size, err := readFieldHeader(r)
		if err == nil && size > limits.ObjectBytes {
			err = kubejson.ErrTooLarge
		}
		if err == nil {
			value = slices.Grow(value[:0], int(size))[:size]
			_, err = io.ReadFull(r, value)
		}
		if err == nil {
			err = decodeListField(number, value, &page, onItem)
		}
		if err != nil {
			return Page{}, fmt.Errorf("read the list response: %w", err)
		}
	}
	return page, nil
}

func decodeListField(number protowire.Number, value []byte, page *Page, onItem func(Item)) error {
	switch number {
	case listMetadataField:
		return forEachBytesField(value, func(number protowire.Number, value []byte) {
			switch number {
			case listResourceVersionField:
				page.ResourceVersion = string(value)
			case listContinueField:
				page.ContinueToken = string(value)
			}
		})
	case listItemsField:
		item, err := decodeProtobufItem(value)
		if err != nil {
			return err
		}
		onItem(item)
	}
	return nil
}

func decodeProtobufItem(message []byte) (Item, error) {
	var metadata []byte
	if err := forEachBytesField(message, func(number protowire.Number, value []byte) {
		if number == itemMetadataField {
			metadata = value
		}
	}); err != nil {
		return Item{}, err
	}
	var item Item
	err := forEachBytesField(metadata, func(number protowire.Number, value []byte) {
		switch number {
		case nameField:
			item.Name = string(value)
		case namespaceField:
			item.Namespace = string(value)
		case uidField:
			item.UID = string(value)
		case resourceVersionField:
			item.ResourceVersion = string(value)
		}
	})
	return item, err
}

// readFieldHeader reads the number and size of a length-delimited field. The envelope and the list have no other
// fields.
func readFieldHeader(r io.ByteReader) (protowire.Number, int64, error) {
	tag, err := binary.ReadUvarint(r)
	if err != nil {
		return 0, 0, err
	}
	size, err := binary.ReadUvarint(r)
	if err != nil {
		return 0, 0, err
	}
	number, wireType := protowire.DecodeTag(tag)
	if wireType != protowire.BytesType || size > math.MaxInt64 {
		return 0, 0, errInvalidProtobuf
	}
	return number, int64(size), nil
}

// forEachBytesField calls onField for each length-delimited field of message, and skips all other fields.
func forEachBytesField(message []byte, onField func(protowire.Number, []byte)) error {
	for len(message) > 0 {
		number, wireType, tagSize := protowire.ConsumeTag(message)
		if tagSize < 0 {
			return errInvalidProtobuf
		}
		message = message[tagSize:]
		size := protowire.ConsumeFieldValue(number, wireType, message)
		if size < 0 {
			return errInvalidProtobuf
		}
		if wireType == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message)
			onField(number, value)
		}
		message = message[size:]
	}
	return nil
}
