package accountsapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxStatedRolesBytes keeps the stated permissions within their database column.
const maxStatedRolesBytes = 3000

// ReplacementHandler serves the admin API procedure that lets an agent replace a built-in account.
type ReplacementHandler struct {
	Registry *accounts.Registry
	Handover *handover.Service
}

// AllowReplacement allows an agent to replace a built-in account.
func (h *ReplacementHandler) AllowReplacement(ctx context.Context,
	r *connect.Request[adminv1.AllowReplacementRequest]) (*connect.Response[adminv1.AllowReplacementResponse], error) {
	name, p := r.Msg.GetName(), r.Msg.GetPermissions()
	problem := decision.CheckName(name)
	switch {
	case proto.Size(p) > maxStatedRolesBytes:
		problem = fmt.Sprintf("permissions: the roles have %d bytes, and the limit is %d", proto.Size(p), maxStatedRolesBytes)
	case slices.ContainsFunc(slices.Concat(p.GetRead(), p.GetWrite()),
		func(role string) bool { return strings.TrimSpace(role) == "" }):
		problem = "permissions: a role name is empty"
	}
	if problem != "" {
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New(problem))
	}
	if err := handover.ValidateSubjects(r.Msg.GetApprove()); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if !h.Registry.IsComplete() {
		return nil, respond.Unavailable(errors.New("accounts are not loaded yet"))
	}
	var stated permission.Set
	if p != nil {
		stated = permission.New(map[string][]string{"READ": p.GetRead(), "WRITE": p.GetWrite(),
			"EXECUTE": p.GetWrite(), "CREATE": p.GetWrite()}, nil)
	}
	reason, err := h.Registry.AllowReplacement(ctx, name, stated, r.Msg.GetApprove())
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	if reason != "" {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New(reason))
	}
	return connect.NewResponse(&adminv1.AllowReplacementResponse{}), nil
}

// PrepareJoin returns the settings that a token's agent inherits, as JSON, and its RBAC values. It returns an error if
// a built-in account would keep the agent out.
func (h *ReplacementHandler) PrepareJoin(ctx context.Context,
	r *adminv1.CreateTokenRequest) (settings, rbacValues string, err error) {
	if settings, err = h.prepareSettings(ctx, r); settings == "" || err != nil {
		return "", "", err
	}
	rbacValues, err = h.Handover.InheritedRBAC(ctx, r.GetAccounts()[0])
	return settings, rbacValues, handoverError(err)
}

func (h *ReplacementHandler) prepareSettings(ctx context.Context, r *adminv1.CreateTokenRequest) (string, error) {
	if len(r.GetAccounts()) != 1 {
		return "", connect.NewError(connect.CodeInvalidArgument,
			errors.New("declared_permissions requires exactly one account"))
	}
	name := r.GetAccounts()[0]
	if h.Registry.IsComplete() && !h.Registry.Has(name) {
		if isFree, err := h.Registry.BuiltIn().IsFree(ctx, name); isFree || err != nil {
			return "", handoverError(err)
		}
	}

	settings, err := h.inheritedSettings(ctx, name, r)
	if err != nil {
		return "", err
	}
	if settings == nil {
		return "", h.checkPermissions(ctx, name, r.GetDeclaredPermissions())
	}

	// The handover compares the roles of a waiting agent. An agent that already serves the account would be rejected.
	if proto.Size(r.GetDeclaredPermissions()) > 0 && h.Handover.IsInAgentConfiguration(name) {
		if err := h.checkPermissions(ctx, name, r.GetDeclaredPermissions()); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(settings)
	return string(text), err
}

// inheritedSettings returns nil unless the agent may take over an account with its settings.
func (h *ReplacementHandler) inheritedSettings(ctx context.Context, name string,
	r *adminv1.CreateTokenRequest) (map[string]any, error) {
	if !r.GetInherit() {
		return nil, nil
	}
	if !h.Registry.IsComplete() {
		return nil, respond.Unavailable(errors.New("accounts are not loaded yet"))
	}
	approval, err := h.Registry.BuiltIn().Approval(ctx, name)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	if !approval.IsGranted() && !admin.CallerFromContext(ctx).IsOperator() {
		return nil, nil
	}
	settings, err := h.Handover.InheritedSettings(ctx, name)
	return settings, handoverError(err)
}

func (h *ReplacementHandler) checkPermissions(ctx context.Context, name string, p *adminv1.AccountPermissions) error {
	declared := permission.New(map[string][]string{"READ": p.GetRead(), "WRITE": p.GetWrite()}, nil)
	verdict, err := h.Registry.Decide(ctx,
		decision.Declaration{Source: decision.FromJoin, Name: name, Permissions: declared})
	if err != nil {
		return respond.Unavailable(err)
	}
	if verdict.Outcome != decision.Accepted {
		return connect.NewError(connect.CodeAlreadyExists, errors.New(verdict.Reason))
	}
	return nil
}

// handoverError converts an error of package handover, in which only a database error has no reason code.
func handoverError(err error) error {
	if err == nil {
		return nil
	}
	if reasoncode.FromError(err) == "" {
		return respond.Unavailable(err)
	}
	return connect.NewError(connect.CodeFailedPrecondition, err)
}
