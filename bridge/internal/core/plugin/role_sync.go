package plugin

import (
	"context"
	"time"

	"connectrpc.com/connect"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const roleSyncQueryTimeout = 5 * time.Second

// RoleSyncs stores the Fiat role syncs that bridges delegate to plugins. It is implemented by store.Store.
type RoleSyncs interface {
	AcquireRoleSync(ctx context.Context) (id string, err error)
	UpdateRoleSync(ctx context.Context, id string, isFinished bool, problem string) error
}

// ClaimRoleSync gives the plugin a pending role sync of any bridge.
func (s *Server) ClaimRoleSync(ctx context.Context, _ *connect.Request[clouddriverv1.ClaimRoleSyncRequest],
) (*connect.Response[clouddriverv1.ClaimRoleSyncResponse], error) {
	ctx, cancel := context.WithTimeout(ctx, roleSyncQueryTimeout)
	defer cancel()
	id, err := s.opts.RoleSyncs.AcquireRoleSync(ctx)
	return ResponseOrUnavailable(&clouddriverv1.ClaimRoleSyncResponse{Id: id}, err)
}

// ReportRoleSync stores the state of a role sync that the plugin has acquired.
func (s *Server) ReportRoleSync(ctx context.Context, request *connect.Request[clouddriverv1.ReportRoleSyncRequest],
) (*connect.Response[clouddriverv1.ReportRoleSyncResponse], error) {
	m := request.Msg
	if err := ValidateIDs("id", MaxTaskIDLength, m.GetId()); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, roleSyncQueryTimeout)
	defer cancel()
	return ResponseOrUnavailable(&clouddriverv1.ReportRoleSyncResponse{},
		s.opts.RoleSyncs.UpdateRoleSync(ctx, m.GetId(), m.GetFinished(), m.GetError()))
}
