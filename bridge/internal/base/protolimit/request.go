package protolimit

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"mime"
	"net/http"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/fairlead/fairlead/internal/limits"
)

const (
	// envelopeBytes is the size of the flags and the length that precede a message in a streaming or gRPC call.
	envelopeBytes = 5
	// maxGrowth is the most memory that one encoded byte can need, because two bytes encode an empty message.
	maxGrowth = (jsonObjectBytes + elementBytes) / 2
	// maxRequestEstimate is the estimate for the largest request that a handler decodes.
	maxRequestEstimate = limits.RequestBytes + limits.DecodedMessageBytes
)

// EstimateRequest returns the size of a request's body plus the memory of its decoded elements. The request may use
// any protocol of a Connect handler. Other requests count as JSON.
func EstimateRequest(r *http.Request, body []byte) int64 {
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // Handlers reject an invalid type.
	input := inputOf(r.URL.Path)
	if input == nil || len(body) == 0 {
		return int64(len(body) + jsonElementBytes(body))
	}

	isCompressed := r.Header.Get("Content-Encoding") == "gzip"
	if strings.HasPrefix(mediaType, "application/connect+") || strings.HasPrefix(mediaType, "application/grpc") {
		if !isOneEnvelope(body) {
			return maxRequestEstimate
		}
		isCompressed = body[0]&1 != 0
		body = body[envelopeBytes:]
	}

	switch {
	case isCompressed:
		return min(int64(len(body))+decompressedBytes(body)*maxGrowth, maxRequestEstimate)
	case strings.HasSuffix(mediaType, "json"):
		return int64(len(body) + jsonElementBytes(body))
	}
	return int64(len(body) + decodedBytes(body, input, 0))
}

// inputOf returns the request message of the procedure at a path, or nil.
func inputOf(path string) protoreflect.MessageDescriptor {
	name := strings.ReplaceAll(strings.TrimPrefix(path, "/"), "/", ".")
	descriptor, _ := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
	if method, isMethod := descriptor.(protoreflect.MethodDescriptor); isMethod {
		return method.Input()
	}
	return nil
}

func isOneEnvelope(body []byte) bool {
	return len(body) >= envelopeBytes && int64(binary.BigEndian.Uint32(body[1:])) == int64(len(body)-envelopeBytes)
}

// decompressedBytes returns the size of gzip content, up to the size from which the estimate no longer grows.
func decompressedBytes(content []byte) int64 {
	reader, err := gzip.NewReader(bytes.NewReader(content))
	if err != nil {
		return 0 // The handler cannot decompress the content either.
	}
	size, _ := io.CopyN(io.Discard, reader, maxRequestEstimate/maxGrowth+1) // The handler stops at the same error.
	return size
}
