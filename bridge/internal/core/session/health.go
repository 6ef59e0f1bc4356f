package session

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
)

// This file serves grpc.health.v1 on the agents' port, for load balancers. Callers need no credentials and learn only
// whether the bridge accepts new sessions. Health checks are neither logged nor counted as rejections.

// maxServiceNameBytes limits the service name in a health check request, because a Watch call keeps that name in
// memory.
const maxServiceNameBytes = 256

// SetReady records that the bridge has finished starting.
func (s *Service) SetReady() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ready = true
	s.updateHealth()
}

// updateHealth publishes the serving status without blocking. The caller holds s.mu, which keeps updates in order.
func (s *Service) updateHealth() {
	serving := healthv1.HealthCheckResponse_NOT_SERVING
	if s.ready && !s.draining && !s.Admission.IsFull() {
		serving = healthv1.HealthCheckResponse_SERVING
	}
	s.health.SetServingStatus("", serving)
	s.health.SetServingStatus(agentv1.AgentService_ServiceDesc.ServiceName, serving)
}

// registerHealth registers the Check and Watch methods of the gRPC health service, but not List. It uses custom
// handlers, because the generated handlers decompress a request before the bridge can reject it.
func (s *Service) registerHealth(server grpc.ServiceRegistrar) {
	check := func(_ any, ctx context.Context, read func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		request, err := s.readHealthRequest(ctx, read)
		if err != nil {
			return nil, err
		}
		return s.health.Check(ctx, request)
	}
	watch := func(_ any, stream grpc.ServerStream) error {
		request, err := s.readHealthRequest(stream.Context(), stream.RecvMsg)
		if err != nil {
			return err
		}
		return s.health.Watch(request,
			&grpc.GenericServerStream[healthv1.HealthCheckRequest, healthv1.HealthCheckResponse]{ServerStream: stream})
	}
	service := healthv1.Health_ServiceDesc
	service.Methods = []grpc.MethodDesc{{MethodName: "Check", Handler: check}}
	service.Streams = []grpc.StreamDesc{{StreamName: "Watch", Handler: watch, ServerStreams: true}}
	server.RegisterService(&service, s.health)
}

func (s *Service) readHealthRequest(ctx context.Context, read func(any) error) (*healthv1.HealthCheckRequest, error) {
	if isCompressed(ctx) {
		return nil, status.Error(codes.Unimplemented, "compressed health check requests are not supported")
	}
	request := &healthv1.HealthCheckRequest{}
	if err := read(request); err != nil {
		return nil, err
	}
	if len(request.GetService()) > maxServiceNameBytes {
		return nil, status.Errorf(codes.InvalidArgument, "service: the name exceeds the limit of %d bytes",
			maxServiceNameBytes)
	}
	s.unauthenticatedConns.markHealthChecker(ctx)
	// Return a copy that has only the service name. The original may have up to a whole frame of unknown fields, which
	// a long-running Watch call would keep in memory.
	return &healthv1.HealthCheckRequest{Service: request.GetService()}, nil
}
