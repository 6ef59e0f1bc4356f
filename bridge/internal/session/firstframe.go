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

// unread is a stream below gRPC's messages. gRPC's interface does not have these methods, its streams do.
type rawStream interface {
	RecvCompress() string
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
}

// firstFrame reads the first frame of a session whose agent is not known yet. gRPC itself would read, and unpack, as
// much as a known agent may send: of nobody known no more than unidentifiedBytes are read, and no more are unpacked.
// What comes after it is read from the stream as ever.
func readFirstFrame(ctx context.Context) (*linkv1.SessionUp, error) {
	stream, ok := grpc.ServerTransportStreamFromContext(ctx).(rawStream)
	if !ok {
		// An update of gRPC cannot open the door unnoticed.
		return nil, status.Error(codes.Internal, "this bridge cannot read the identity proof because of an incompatible gRPC library version")
	}
	// One byte says whether the message is compressed, four how long it is.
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
