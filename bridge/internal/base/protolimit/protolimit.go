// Package protolimit bounds the memory of decoded protobuf messages. A limit on their encoded size is not enough,
// because two bytes encode a list element that needs hundreds of bytes.
package protolimit

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/fairlead/fairlead/internal/limits"
)

const (
	// minMeasuredBytes exempts ordinary messages, such as batches of cache updates, which are too short to do harm.
	minMeasuredBytes = 512 << 10
	// These sizes approximate the generated Go types. An element includes the spare capacity of its list.
	messageBytes = 48
	fieldBytes   = 16
	elementBytes = 32
	// jsonObjectBytes stands for any message, because JSON is measured without its schema.
	jsonObjectBytes = messageBytes + 16*fieldBytes
)

var errTooManyElements = fmt.Errorf("the message has too many elements and needs more than %d MiB; send fewer at a time",
	limits.DecodedMessageBytes>>20)

// Unmarshal is like proto.Unmarshal, but rejects a message whose structure exceeds limits.DecodedMessageBytes.
func Unmarshal(content []byte, into proto.Message) error {
	isMeasured := len(content) >= minMeasuredBytes
	if isMeasured && decodedBytes(content, into.ProtoReflect().Descriptor(), 0) > limits.DecodedMessageBytes {
		return errTooManyElements
	}
	return proto.Unmarshal(content, into)
}

// decodedBytes estimates the memory of a message, without the content of its strings. It stops at malformed content,
// where proto.Unmarshal also stops.
func decodedBytes(content []byte, message protoreflect.MessageDescriptor, depth int) int {
	fields := message.Fields()
	size := messageBytes + fields.Len()*fieldBytes
	if depth > protowire.DefaultRecursionLimit {
		return size
	}

	for size <= limits.DecodedMessageBytes {
		number, wireType, length := protowire.ConsumeField(content)
		if length < 0 {
			break
		}
		encoded := content[:length]
		content = content[length:]

		field := fields.ByNumber(number)
		if field == nil {
			continue
		}
		if field.Cardinality() == protoreflect.Repeated {
			size += elementBytes
		}
		if field.Message() != nil && wireType == protowire.BytesType {
			_, _, tagLength := protowire.ConsumeTag(encoded)
			inner, _ := protowire.ConsumeBytes(encoded[tagLength:])
			size += decodedBytes(inner, field.Message(), depth+1)
		}
	}
	return size
}

// checkJSON applies the limit of Unmarshal to the JSON encoding of a message.
func checkJSON(content []byte) error {
	if jsonElementBytes(content) > limits.DecodedMessageBytes {
		return errTooManyElements
	}
	return nil
}

// jsonElementBytes is like decodedBytes, for JSON.
func jsonElementBytes(content []byte) int {
	size := 0
	isInString := false
	for i := 0; i < len(content) && size <= limits.DecodedMessageBytes; i++ {
		switch c := content[i]; {
		case c == '\\':
			i++
		case c == '"':
			isInString = !isInString
		case c == '{' && !isInString:
			size += jsonObjectBytes
		case c == ',' && !isInString:
			size += elementBytes
		}
	}
	return size
}
