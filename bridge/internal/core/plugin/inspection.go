package plugin

import (
	"context"
	"time"

	"connectrpc.com/connect"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const inspectionCallTimeout = 10 * time.Second

// ClaimInspection waits for an inspection that the plugin must run.
func (s *Server) ClaimInspection(ctx context.Context, _ *connect.Request[clouddriverv1.ClaimInspectionRequest],
) (*connect.Response[clouddriverv1.ClaimInspectionResponse], error) {
	ctx, cancel := context.WithTimeout(ctx, inspectionCallTimeout)
	defer cancel()
	inspection := s.opts.Inspections.Local.Dequeue(ctx, s.stopping)
	response := connect.NewResponse(&clouddriverv1.ClaimInspectionResponse{Inspection: inspection})
	// The call can last until the shutdown, so its connection must never return to the plugin's pool.
	response.Header().Set("Connection", "close")
	return response, nil
}

// ReportInspection delivers the result of an inspection that the plugin claimed from any bridge.
func (s *Server) ReportInspection(ctx context.Context, request *connect.Request[clouddriverv1.InspectionResult],
) (*connect.Response[clouddriverv1.ReportInspectionResponse], error) {
	ctx, cancel := context.WithTimeout(ctx, inspectionCallTimeout)
	defer cancel()
	s.opts.Inspections.Complete(ctx, request.Msg)
	return connect.NewResponse(&clouddriverv1.ReportInspectionResponse{}), nil
}
