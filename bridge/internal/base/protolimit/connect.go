package protolimit

import (
	"compress/gzip"
	"errors"
	"io"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

var (
	errNotMessage  = errors.New("not a protobuf message")
	errEndlessBody = errors.New("the decompressed request is too large")
)

// HandlerOption limits the requests of a Connect handler to maxBytes, before and after decompression, and limits their
// decoded size.
func HandlerOption(maxBytes int) connect.HandlerOption {
	newDecompressor := func() connect.Decompressor { return &gzipReader{maxBytes: maxBytes} }
	newCompressor := func() connect.Compressor { return gzip.NewWriter(io.Discard) }
	return connect.WithHandlerOptions(
		connect.WithReadMaxBytes(maxBytes),
		connect.WithCompression("gzip", newDecompressor, newCompressor),
		connect.WithCodec(connectCodec{"proto", proto.Marshal, Unmarshal}),
		connect.WithCodec(connectCodec{"json", protojson.Marshal, unmarshalJSON}),
		connect.WithCodec(connectCodec{"json; charset=utf-8", protojson.Marshal, unmarshalJSON}),
	)
}

// unmarshalJSON ignores unknown fields, as Connect's own codec does.
func unmarshalJSON(content []byte, into proto.Message) error {
	if err := checkJSON(content); err != nil {
		return err
	}
	return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(content, into)
}

type connectCodec struct {
	name      string
	marshal   func(proto.Message) ([]byte, error)
	unmarshal func([]byte, proto.Message) error
}

func (c connectCodec) Name() string { return c.name }

func (c connectCodec) Marshal(value any) ([]byte, error) {
	message, isMessage := value.(proto.Message)
	if !isMessage {
		return nil, errNotMessage
	}
	return c.marshal(message)
}

func (c connectCodec) Unmarshal(content []byte, into any) error {
	message, isMessage := into.(proto.Message)
	if !isMessage {
		return errNotMessage
	}
	return c.unmarshal(content, message)
}

// gzipReader fails after it has exceeded maxBytes. Connect would decompress gigabytes only to report their size.
type gzipReader struct {
	gzip.Reader
	readBytes, maxBytes int
}

func (r *gzipReader) Reset(source io.Reader) error {
	r.readBytes = 0
	return r.Reader.Reset(source)
}

func (r *gzipReader) Read(buffer []byte) (int, error) {
	if r.readBytes > r.maxBytes {
		return 0, errEndlessBody
	}
	n, err := r.Reader.Read(buffer)
	r.readBytes += n
	return n, err
}
