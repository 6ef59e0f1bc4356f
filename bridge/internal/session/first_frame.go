package session

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// rawStream gives access to a stream before gRPC decodes its messages. gRPC's streams implement these methods, but its
// public interface does not include them.
type rawStream interface {
	RecvCompress() string
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
}

// readFirstFrame reads the first frame from an unauthenticated agent. It reads and decompresses at most
// maxUnauthenticatedBytes, whereas gRPC would apply the larger limit for authenticated agents. Later frames are read
// from the stream as usual.
func readFirstFrame(ctx context.Context) (*linkv1.SessionUp, error) {
	stream, ok := grpc.ServerTransportStreamFromContext(ctx).(rawStream)
	if !ok {
		// Fail closed, so that a gRPC upgrade cannot silently remove the limit.
		return nil, status.Error(codes.Internal, "this bridge cannot read the identity proof because of an incompatible gRPC library version")
	}
	// The header is a one-byte compression flag and a four-byte length.
	var header [5]byte
	if err := stream.ReadMessageHeader(header[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(header[1:])
	if size > maxUnauthenticatedBytes {
		return nil, errProofTooLarge
	}
	message, err := stream.Read(int(size))
	if err != nil {
		return nil, err
	}
	defer message.Free()
	data := message.Materialize()
	if header[0] != 0 {
		if data, err = decompressFirstFrame(stream.RecvCompress(), message.Reader()); err != nil {
			return nil, err
		}
	}
	frame := &linkv1.SessionUp{}
	if err := proto.Unmarshal(data, frame); err != nil {
		return nil, status.Error(codes.InvalidArgument, "cannot read the identity proof: "+err.Error())
	}
	return frame, nil
}

var errProofTooLarge = status.Error(codes.InvalidArgument,
	fmt.Sprintf("the identity proof exceeds the limit of %d bytes", maxUnauthenticatedBytes))

func decompressFirstFrame(name string, message io.Reader) (data []byte, err error) {
	compressor := encoding.GetCompressor(name)
	if compressor == nil {
		return nil, status.Errorf(codes.Unimplemented,
			"the identity proof uses unsupported compression %q", name)
	}
	decompressed, err := compressor.Decompress(message)
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(decompressed, maxUnauthenticatedBytes+1))
		if c, ok := decompressed.(io.Closer); ok {
			err = errors.Join(err, c.Close())
		}
	}
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, "cannot decompress the identity proof: "+err.Error())
	}
	if len(data) > maxUnauthenticatedBytes {
		return nil, errProofTooLarge
	}
	return data, nil
}
