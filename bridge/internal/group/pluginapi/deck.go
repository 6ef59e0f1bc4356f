package pluginapi

import (
	"context"

	"connectrpc.com/connect"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// DeckViews provides the data of the Deck plugin.
type DeckViews interface {
	Get(ctx context.Context, request *clouddriverv1.GetDeckViewRequest) *clouddriverv1.GetDeckViewResponse
}

// GetDeckView returns a view, or the reason why it cannot be shown.
func (h *Handler) GetDeckView(ctx context.Context, request *connect.Request[clouddriverv1.GetDeckViewRequest],
) (*connect.Response[clouddriverv1.GetDeckViewResponse], error) {
	return connect.NewResponse(h.DeckViews.Get(ctx, request.Msg)), nil
}
