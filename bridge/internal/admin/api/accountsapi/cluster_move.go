package accountsapi

import (
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/internal/clusterid"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// AllowClusterMove allows an account to move to one other cluster, or confirms its current cluster.
func (h *ReplacementHandler) AllowClusterMove(ctx context.Context,
	r *connect.Request[adminv1.AllowClusterMoveRequest]) (*connect.Response[adminv1.AllowClusterMoveResponse], error) {
	name, cluster := r.Msg.GetName(), r.Msg.GetCluster()
	if problem := decision.CheckName(name); problem != "" {
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New(problem))
	}
	if !clusterid.IsValid(cluster) {
		return nil, connect.NewError(connect.CodeInvalidArgument, fmt.Errorf(
			`invalid cluster %q; use the value that "fairlead status" prints, or "uid:" and the UID of the cluster's kube-system namespace`,
			cluster))
	}

	isCurrent, err := h.Registry.AllowClusterMove(ctx, name, cluster)
	if errors.Is(err, accounts.ErrNotBound) {
		return nil, accountNotFoundError(name)
	}
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	return connect.NewResponse(&adminv1.AllowClusterMoveResponse{Current: isCurrent}), nil
}
