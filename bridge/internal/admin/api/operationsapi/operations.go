// Package operationsapi serves the admin API procedures for operations: their history, routing modes, freezes and
// receipts, and kubectl commands from users.
package operationsapi

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/glob"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	defaultPageSize = 100
	maxPageSize     = 1000
	// maxOffset limits the page offset, because the database reads all preceding rows.
	maxOffset = 100_000
)

// History reads the operation history and the stored routing modes.
type History interface {
	Operations(ctx context.Context, f store.OperationFilter) ([]store.Operation, error)
	OperationModes(ctx context.Context) ([]store.OperationMode, error)
}

// RoutingModes controls how the operations of an account are routed among its agents.
type RoutingModes interface {
	Default() string
	Set(ctx context.Context, pattern, mode string) error
}

// Accounts provides the accounts that agents have declared.
type Accounts interface {
	Get(name string) (accounts.Account, bool)
	IsComplete() bool
}

// Runner runs an operation on an account's agent.
type Runner interface {
	Run(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
		output io.Writer) (*linkv1.Outcome, error)
}

// GroupAuthorizer authorizes kubectl commands on groups.
type GroupAuthorizer interface {
	// AuthorizeCommand reports whether name is a group, and returns an error if the caller cannot use that group.
	AuthorizeCommand(ctx context.Context, name string) (isGroup bool, err error)
}

// OperationsHandler serves the admin API procedures that run, list and route operations.
type OperationsHandler struct {
	History  History
	Modes    RoutingModes
	Accounts Accounts
	Groups   GroupAuthorizer
	// Runner runs commands on accounts. GroupRunner runs commands on groups, in the same way as commands from
	// Clouddriver.
	Runner, GroupRunner Runner
	Audit               *admin.Auditor
	Log                 *slog.Logger
}

// ListOperations returns a page of the operation history.
func (o *OperationsHandler) ListOperations(ctx context.Context,
	r *connect.Request[adminv1.ListOperationsRequest]) (*connect.Response[adminv1.ListOperationsResponse], error) {
	m := r.Msg
	if m.GetLimit() > maxPageSize || m.GetOffset() > maxOffset {
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("limit or offset is too large: got limit %d and offset %d, but the maximums are %d and %d; filter by account, user, execution, or time",
				m.GetLimit(), m.GetOffset(), maxPageSize, maxOffset))
	}
	limit := cmp.Or(int(m.GetLimit()), defaultPageSize)
	list, err := o.History.Operations(ctx, store.OperationFilter{
		ID:            m.GetId(),
		Account:       m.GetAccount(),
		Accounts:      admin.VisibilityFromContext(ctx).AccountSet(),
		Verb:          m.GetVerb(),
		Outcome:       m.GetOutcome(),
		User:          m.GetUser(),
		Execution:     m.GetExecution(),
		Application:   m.GetApplication(),
		Group:         m.GetGroup(),
		MutationsOnly: m.GetMutations(),
		MaxAge:        secondsToDuration(m.GetSinceSeconds()),
		Limit:         limit,
		Offset:        int(m.GetOffset()),
	})
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	response := &adminv1.ListOperationsResponse{}
	for i := range list {
		// Keep the entry, because clients count entries to find the next page.
		if op := &list[i]; !admin.CanViewTarget(ctx, op.Account, op.User, op.Target) {
			op.Target, op.Reason, op.Digest = "(hidden)", "", nil
		}
		response.Operations = append(response.Operations, operationToProto(&list[i]))
	}
	return connect.NewResponse(response), nil
}

func operationToProto(op *store.Operation) *adminv1.Operation {
	startedAt := time.UnixMilli(op.Started)
	timeAfter := func(after time.Duration) *timestamppb.Timestamp {
		if after < 0 {
			return nil
		}
		return timestamppb.New(startedAt.Add(after))
	}
	return &adminv1.Operation{
		Id:          op.ID,
		Account:     op.Account,
		Verb:        op.Verb,
		Target:      op.Target,
		Mutation:    op.Mutation,
		User:        op.User,
		Execution:   op.Execution,
		Application: op.Application,
		Group:       op.Group,
		Bridge:      op.Bridge,
		Agent:       op.Agent,
		AgentName:   op.AgentName,
		Outcome:     op.Outcome,
		Reason:      op.Reason,
		Received:    timeAfter(0),
		Sent:        timeAfter(op.Waited),
		Started:     timeAfter(op.Begun),
		Finished:    timeAfter(op.Ended),
		Answered:    timeAfter(op.Duration),
		ServerMs:    uint64(max(op.Server.Milliseconds(), 0)),
		Sha256:      hex.EncodeToString(op.Digest),
	}
}

// ListOperationsModes returns the default routing mode and its overrides.
func (o *OperationsHandler) ListOperationsModes(ctx context.Context,
	_ *connect.Request[adminv1.ListOperationsModesRequest]) (*connect.Response[adminv1.ListOperationsModesResponse],
	error) {
	modes, err := o.History.OperationModes(ctx)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	response := &adminv1.ListOperationsModesResponse{DefaultMode: o.Modes.Default()}
	for _, m := range modes {
		if !admin.VisibilityFromContext(ctx).Overlaps(m.Pattern) {
			continue
		}
		response.Modes = append(response.Modes, &adminv1.OperationsMode{
			Pattern: m.Pattern,
			Mode:    m.Mode,
			Since:   timestamppb.New(time.UnixMilli(m.SetAt)),
		})
	}
	return connect.NewResponse(response), nil
}

// SetOperationsMode sets the routing mode for the accounts that match a pattern.
func (o *OperationsHandler) SetOperationsMode(ctx context.Context,
	r *connect.Request[adminv1.SetOperationsModeRequest]) (*connect.Response[adminv1.SetOperationsModeResponse],
	error) {
	pattern, mode := r.Msg.GetPattern(), r.Msg.GetMode()
	if err := glob.ValidateAccountPatterns([]string{pattern}); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("pattern: %w", err))
	}
	if mode != "" && !operations.IsValidMode(mode) {
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("invalid mode %q: must be failover or distributed", mode))
	}
	if err := o.Modes.Set(ctx, pattern, mode); err != nil {
		return nil, respond.Unavailable(err)
	}
	o.Log.Info("operation mode changed", "accounts", pattern, "mode", mode)
	return connect.NewResponse(&adminv1.SetOperationsModeResponse{}), nil
}
