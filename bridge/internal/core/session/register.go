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

// Register registers the agent service and the health service with server.
//
// It also wraps the Enrol handler to reject compressed requests before they are read. Anyone who can reach the port can
// call Enrol, and a compressed request of a few hundred bytes can expand to megabytes before the caller is
// authenticated. Agents use compression only within a session.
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

// isCompressed reports whether the call's header announces compressed messages. It uses the stream's RecvCompress
// method, which is not part of gRPC's public interface. If that method is missing, isCompressed returns true, so that a
// gRPC upgrade cannot silently disable the check.
func isCompressed(ctx context.Context) bool {
	stream, ok := grpc.ServerTransportStreamFromContext(ctx).(interface{ RecvCompress() string })
	return !ok || stream.RecvCompress() != "" && stream.RecvCompress() != encoding.Identity
}
