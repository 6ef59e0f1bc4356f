package protolimit

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// ServerOption limits the messages that a gRPC server decodes.
func ServerOption() grpc.ServerOption {
	return grpc.ForceServerCodecV2(grpcCodec{encoding.GetCodecV2(grpcproto.Name)})
}

type grpcCodec struct{ encoding.CodecV2 }

func (c grpcCodec) Unmarshal(content mem.BufferSlice, into any) error {
	message, isMessage := into.(proto.Message)
	if !isMessage {
		return c.CodecV2.Unmarshal(content, into)
	}
	buffer := content.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buffer.Free()
	return Unmarshal(buffer.ReadOnlyData(), message)
}
