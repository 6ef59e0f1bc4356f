package session

import (
	"context"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// readFirstFrame reads the first frame from an unauthenticated agent. It reads and decompresses at most
// maxUnauthenticatedBytes, whereas gRPC would apply the larger limit for authenticated agents. Later frames are read
// from the stream as usual.
func readFirstFrame(ctx context.Context) (*linkv1.SessionUp, error) {
	stream, ok := grpc.ServerTransportStreamFromContext(ctx).(rawStream)
	if !ok {
		// Fail closed, so that a gRPC upgrade cannot silently remove the limit.
		return nil, errIncompatibleStream
	}
	var header messageHeader
	if err := stream.ReadMessageHeader(header[:]); err != nil {
		return nil, err
	}

	frame := &linkv1.SessionUp{}
	err := readFrame(stream, header, maxUnauthenticatedBytes, frame)
	result := status.Convert(err)
	if result.Code() == codes.ResourceExhausted {
		return nil, errProofTooLarge
	}
	if result.Code() == codes.Internal {
		return nil, status.Error(codes.InvalidArgument, "cannot read the identity proof: "+result.Message())
	}
	return frame, err
}

var errProofTooLarge = status.Error(codes.InvalidArgument,
	fmt.Sprintf("the identity proof exceeds the limit of %d bytes", maxUnauthenticatedBytes))
