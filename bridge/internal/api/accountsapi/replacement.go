package accountsapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/api/respond"
	"github.com/fairlead/fairlead/internal/permission"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxStatedRolesBytes keeps the stated permissions within their database column.
const maxStatedRolesBytes = 3000

// ReplacementHandler serves the admin API procedure that lets an agent replace a built-in account.
type ReplacementHandler struct{ Registry *accounts.Registry }

// AllowReplacement allows an agent to replace a built-in account.
func (h *ReplacementHandler) AllowReplacement(ctx context.Context,
	r *connect.Request[adminv1.AllowReplacementRequest]) (*connect.Response[adminv1.AllowReplacementResponse], error) {
	name, p := r.Msg.GetName(), r.Msg.GetPermissions()
	problem := accounts.CheckName(name)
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
	if !h.Registry.IsComplete() {
		return nil, respond.Unavailable(errors.New("accounts are not loaded yet"))
	}
	var stated permission.Set
	if p != nil {
		stated = permission.New(map[string][]string{"READ": p.GetRead(), "WRITE": p.GetWrite(),
			"EXECUTE": p.GetWrite(), "CREATE": p.GetWrite()}, nil)
	}
	current, _ := h.Registry.Find(ctx, name)
	reason, err := h.Registry.BuiltIn().Approve(ctx, name, stated, current.Declaration)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	if reason != "" {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New(reason))
	}
	return connect.NewResponse(&adminv1.AllowReplacementResponse{}), nil
}

// CheckJoin returns an error if a token is for an agent that the bridge would reject because of a built-in account.
func (h *ReplacementHandler) CheckJoin(ctx context.Context, r *adminv1.CreateTokenRequest) error {
	if len(r.GetAccounts()) != 1 {
		return connect.NewError(connect.CodeInvalidArgument, errors.New("declared_permissions requires exactly one account"))
	}
	name, p := r.GetAccounts()[0], r.GetDeclaredPermissions()
	declared := permission.New(map[string][]string{"READ": p.GetRead(), "WRITE": p.GetWrite()}, nil)
	reason, err := h.Registry.BuiltIn().Check(ctx, builtin.NewRequest(name, declared, h.Registry.Declaration(name)))
	if err != nil {
		return respond.Unavailable(err)
	}
	if reason != "" {
		return connect.NewError(connect.CodeAlreadyExists, errors.New(reason))
	}
	return nil
}
