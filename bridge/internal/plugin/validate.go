package plugin

import (
	"context"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/operations/annotations"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// ValidateManifests returns the problems in the fairlead.io annotations of an operation's manifests. The result is the
// same for all accounts, so the call also succeeds while the bridge is loading accounts.
func (s *Server) ValidateManifests(_ context.Context, request *connect.Request[clouddriverv1.ValidateManifestsRequest],
) (*connect.Response[clouddriverv1.ValidateManifestsResponse], error) {
	var manifests []plan.Object
	for _, manifest := range request.Msg.GetManifests() {
		manifests = append(manifests, manifest.AsMap())
	}
	problems := annotations.ValidateManifests(manifests)
	return connect.NewResponse(&clouddriverv1.ValidateManifestsResponse{Problems: problems}), nil
}
