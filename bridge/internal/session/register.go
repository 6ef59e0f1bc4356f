package session

import (
	"context"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/status"

	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
)

var errCompressedEnrollment = status.Error(codes.Unimplemented, "compressed enrollment requests are not supported")

// Register has a server serve agents. Whoever reaches the port may call Enrol, and gRPC reads the request before
// anybody can ask who sent it. A compressed one of some hundred bytes may unpack to megabytes, so it is refused unread;
// agents compress only what they say in a session.
func (s *Service) Register(server grpc.ServiceRegistrar) {
	service := agentv1.AgentService_ServiceDesc
	service.Methods = slices.Clone(service.Methods)
	for i := range service.Methods {
		serve := service.Methods[i].Handler
		service.Methods[i].Handler = func(srv any, ctx context.Context, read func(any) error,
			interceptor grpc.UnaryServerInterceptor) (any, error) {
			if isCompressed(ctx) {
				s.recordRejection(rejectedEnrollment, remoteAddr(ctx), errCompressedEnrollment)
				return nil, errCompressedEnrollment
			}
			return serve(srv, ctx, read, interceptor)
		}
	}
	server.RegisterService(&service, s)
	s.registerHealth(server)
}

// compressed tells whether a call's header says that its messages are. gRPC's interface does not have the method, its
// streams do; one without it counts as compressed, so that an update of gRPC cannot open the door unnoticed.
func isCompressed(ctx context.Context) bool {
	stream, ok := grpc.ServerTransportStreamFromContext(ctx).(interface{ RecvCompress() string })
	return !ok || stream.RecvCompress() != "" && stream.RecvCompress() != encoding.Identity
}
