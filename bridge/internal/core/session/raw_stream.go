package session

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/protolimit"
)

var errIncompatibleStream = status.Error(codes.Internal,
	"this bridge cannot serve the stream because of an incompatible gRPC library version")

// rawStream gives access to a stream before gRPC decodes its messages. gRPC's streams implement these methods, but its
// public interface does not include them.
type rawStream interface {
	RecvCompress() string
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
	// WriteStatus ends the stream, even while its handler waits for a message.
	WriteStatus(st *status.Status) error
}

// invalidFrameError means that the content or the size of a frame is not acceptable.
type invalidFrameError struct{ status *status.Status }

func (e invalidFrameError) Error() string { return e.status.Err().Error() }

// GRPCStatus returns the status that ends the frame's stream.
func (e invalidFrameError) GRPCStatus() *status.Status { return e.status }

// messageHeader precedes each gRPC message. It is a one-byte compression flag and a four-byte length.
type messageHeader [5]byte

// readFrame decodes the message that follows header. It reads and decompresses at most maxBytes, and fails with the
// same status codes as gRPC.
func readFrame(stream rawStream, header messageHeader, maxBytes int, frame proto.Message) error {
	size := binary.BigEndian.Uint32(header[1:])
	if int64(size) > int64(maxBytes) {
		return frameTooLargeError(maxBytes)
	}
	message, err := stream.Read(int(size))
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return status.Error(codes.Internal, "the stream ended within a frame")
	}
	if err != nil {
		return err
	}
	defer message.Free()

	if isPlain := header[0] == 0; isPlain {
		return unmarshalFrame(message, frame)
	}
	plain, err := decompressFrame(stream.RecvCompress(), message, maxBytes+1)
	defer plain.Free()
	if err != nil {
		return invalidFrameError{status.Newf(codes.Internal, "cannot decompress the frame: %v", err)}
	}
	if plain.Len() > maxBytes {
		return frameTooLargeError(maxBytes)
	}
	return unmarshalFrame(plain, frame)
}

// frameTooLargeError uses gRPC's wording, by which agents recognize the error.
func frameTooLargeError(maxBytes int) error {
	return invalidFrameError{
		status.Newf(codes.ResourceExhausted, "received message larger than max (%d bytes)", maxBytes),
	}
}

// decompressFrame returns the first maxBytes of a compressed message. The caller frees them, even after an error.
func decompressFrame(compression string, message mem.BufferSlice, maxBytes int) (mem.BufferSlice, error) {
	compressor := encoding.GetCompressor(compression)
	if compressor == nil {
		return nil, errors.New("the stream's compression is " + cmp.Or(compression, encoding.Identity))
	}
	compressed := message.Reader()
	defer func() { _ = compressed.Close() }() // Closing only releases buffers.

	plain, err := compressor.Decompress(compressed)
	if err != nil {
		return nil, err
	}
	data, err := mem.ReadAll(io.LimitReader(plain, int64(maxBytes)), mem.DefaultBufferPool())
	if closer, ok := plain.(io.Closer); ok {
		err = errors.Join(err, closer.Close())
	}
	return data, err
}

func unmarshalFrame(message mem.BufferSlice, frame proto.Message) error {
	buffer := message.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buffer.Free()
	if err := protolimit.Unmarshal(buffer.ReadOnlyData(), frame); err != nil {
		return invalidFrameError{status.Newf(codes.Internal, "cannot decode the frame: %v", err)}
	}
	return nil
}
