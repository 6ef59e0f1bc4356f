package pluginapi

import (
	"context"
	"time"

	"connectrpc.com/connect"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const inspectionCallTimeout = 10 * time.Second

// ClaimInspection waits for an inspection that the plugin must run.
func (h *Handler) ClaimInspection(ctx context.Context, _ *connect.Request[clouddriverv1.ClaimInspectionRequest],
) (*connect.Response[clouddriverv1.ClaimInspectionResponse], error) {
	ctx, cancel := context.WithTimeout(ctx, inspectionCallTimeout)
	defer cancel()
	inspection := h.Inspections.Local.Dequeue(ctx, h.Stopping)
	response := connect.NewResponse(&clouddriverv1.ClaimInspectionResponse{Inspection: inspection})
	// The call can last until the shutdown, so its connection must never return to the plugin's pool.
	response.Header().Set("Connection", "close")
	return response, nil
}

// ReportInspection delivers the result of an inspection that the plugin received from any bridge.
func (h *Handler) ReportInspection(ctx context.Context, request *connect.Request[clouddriverv1.InspectionResult],
) (*connect.Response[clouddriverv1.ReportInspectionResponse], error) {
	ctx, cancel := context.WithTimeout(ctx, inspectionCallTimeout)
	defer cancel()
	h.Inspections.Complete(ctx, request.Msg)
	return connect.NewResponse(&clouddriverv1.ReportInspectionResponse{}), nil
}
