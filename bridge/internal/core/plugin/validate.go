package plugin

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/annotations"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// ValidateManifests returns the problems in the fairlead.io annotations of an operation's manifests. Unless they have a
// verification Job, the result is the same for all accounts, and the call succeeds while the bridge loads accounts.
func (s *Server) ValidateManifests(_ context.Context, request *connect.Request[clouddriverv1.ValidateManifestsRequest],
) (*connect.Response[clouddriverv1.ValidateManifestsResponse], error) {
	var manifests []kube.Object
	for _, manifest := range request.Msg.GetManifests() {
		manifests = append(manifests, manifest.AsMap())
	}
	problems := annotations.ValidateManifests(manifests)
	if more := annotations.SingleAccountProblems(manifests); len(more) > 0 {
		// Groups are loaded before accounts, so a missing group is certain only once the accounts are complete.
		switch isComplete := s.opts.Accounts.IsComplete(); {
		case s.opts.IsGroup(request.Msg.GetAccount()):
		case !isComplete:
			return nil, connect.NewError(connect.CodeUnavailable, errors.New("the bridge has not loaded all groups yet"))
		default:
			problems = append(problems, more...)
		}
	}
	return connect.NewResponse(
		&clouddriverv1.ValidateManifestsResponse{Problems: problems, SupportsVerification: true}), nil
}
