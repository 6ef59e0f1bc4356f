package identityapi

import (
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/trust"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// ReplaceAuthority runs one step of a CA rotation and returns the CA pins. Without a step, it also returns the progress
// of the rotation. For a forced step, it also returns the readiness of the clients just before that step.
func (i *IdentitiesHandler) ReplaceAuthority(ctx context.Context,
	r *connect.Request[adminv1.ReplaceAuthorityRequest]) (*connect.Response[adminv1.ReplaceAuthorityResponse], error) {
	step := identity.RotationStep(r.Msg.GetStep())
	switch step {
	case "", identity.StepPrepare, identity.StepReplace, identity.StepRollback, identity.StepFinish:
	default:
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("step: invalid value %q: must be one of prepare, replace, rollback, finish", step))
	}
	var forced *adminv1.RotationProgress
	if r.Msg.GetForce() && step != "" && step != identity.StepPrepare {
		// Check the clients first, because a client that the step locks out no longer reports its CAs.
		current, err := i.Trust.RotateAuthority(ctx, "", trust.Overrides{})
		if err == nil {
			forced, err = i.stepProgress(ctx, current, step)
		}
		if err != nil {
			return nil, respond.Unavailable(err)
		}
	}
	authority, err := i.Trust.RotateAuthority(ctx, step,
		trust.Overrides{AllowUnverified: r.Msg.GetAllowUnverified(), Force: r.Msg.GetForce()})
	switch {
	case errors.Is(err, identity.ErrRotationBlocked):
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	case err != nil:
		return nil, respond.Unavailable(err)
	}
	response := &adminv1.ReplaceAuthorityResponse{
		Pin:             authority.Pin(),
		NextPin:         authority.NextPin(),
		NextCertificate: string(authority.NextPEM()),
		FormerPins:      authority.PreviousPins(),
		RollbackPin:     authority.RollbackPin(),
		Progress:        forced,
	}
	if step == "" {
		if response.Progress, err = i.rotationProgress(ctx, authority); err != nil {
			return nil, respond.Unavailable(err)
		}
	}
	return connect.NewResponse(response), nil
}

func (i *IdentitiesHandler) rotationProgress(ctx context.Context,
	authority *identity.Authority) (*adminv1.RotationProgress, error) {
	step, notBefore := authority.PendingStep()
	if step == "" {
		return &adminv1.RotationProgress{}, nil
	}
	progress, err := i.stepProgress(ctx, authority, step)
	if err != nil {
		return nil, err
	}
	progress.NotBefore = timestamppb.New(notBefore)
	return progress, nil
}

// stepProgress returns the readiness of the clients for a step.
func (i *IdentitiesHandler) stepProgress(ctx context.Context, authority *identity.Authority,
	step identity.RotationStep) (*adminv1.RotationProgress, error) {
	clients, err := i.Trust.Clients(ctx, authority, step)
	if err != nil {
		return nil, err
	}
	states := map[trust.ClientState]adminv1.RotationProgress_State{
		trust.Ready:      adminv1.RotationProgress_STATE_READY,
		trust.NotReady:   adminv1.RotationProgress_STATE_NOT_READY,
		trust.Unverified: adminv1.RotationProgress_STATE_UNVERIFIED,
	}
	progress := &adminv1.RotationProgress{Step: string(step)}
	for _, c := range clients {
		progress.Clients = append(progress.Clients, &adminv1.RotationProgress_Client{
			Name: c.Name, Accounts: c.Accounts, State: states[c.State], Reason: c.Reason,
		})
	}
	return progress, nil
}
