// Package accountsapi serves the admin API procedures for accounts: their state, their problems and suggested fixes,
// and their caching.
package accountsapi

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/bridge/internal/core/continuity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// Registry changes the accounts that agents have declared.
type Registry interface {
	RemovalChecker
	// CheckTeamTakeover returns the reason why a team role must not remove an account, or "".
	CheckTeamTakeover(name string) string
	Remove(ctx context.Context, name string) (deleted int, found bool, err error)
	ReturnOutcome(name string) store.ReturnOutcome
	FirstPoll(name string) builtin.PollStatus
	Acknowledge(ctx context.Context, name string) (found bool, err error)
}

// DynamicAccounts provides the dynamic accounts.
type DynamicAccounts interface {
	Get(name string) (store.DynamicAccount, bool)
	List() (rows []store.DynamicAccount, complete bool)
}

// AccountsHandler serves the admin API procedures that list, diagnose and remove accounts.
type AccountsHandler struct {
	// BridgeName is the name of this bridge. AgentsAddress is the address that agents connect to, or "" if it is not
	// configured.
	BridgeName      string
	AgentsAddress   string
	Registry        Registry
	DynamicAccounts DynamicAccounts
	Observer        *accounthealth.Observer
	// TeamTokenPatterns returns the account patterns of an identity's token if a team issued that token, or nil.
	TeamTokenPatterns func(subject string) []string
	// Lockouts returns the tokens that can explain why an account is disconnected.
	Lockouts func() *identity.Lockouts
	// Retention returns how long an account may be disconnected before it is removed, or zero.
	Retention func(account string) time.Duration
	// KindSyncStatus returns the kinds of an account that are synced with the cluster, and the kinds that are still
	// pending. It covers only accounts that this bridge caches.
	KindSyncStatus func(account string) (live, pending []string)
	// QueryPeerKindStatus queries the other bridges for the synced and the pending kinds of accounts. It calls found
	// for each account that another bridge caches.
	QueryPeerKindStatus func(ctx context.Context, accounts []string, found func(account string, live, pending []string))
	// Fences reads the fences of some or all accounts from the database.
	Fences func(context.Context, store.Changes) (map[string]store.Fence, error)
	// Repairs reads the progress of the cache repair after a database restore.
	Repairs func(ctx context.Context, accounts []string) continuity.Repairs
	// CanRollBackCA reports whether a new CA has been activated and the previous CA is not retired yet.
	CanRollBackCA func() bool
	// CannotPublishSessions reports whether this bridge cannot write its sessions to the database.
	CannotPublishSessions func() bool
	// PollProblem returns the problem with an account's polls, which is always empty in SQL mode.
	PollProblem func(account string) polls.AccountProblem
	// ActiveFreeze returns the freeze that blocks changes to an account, or nil if there is none.
	ActiveFreeze func(account string) *adminv1.Freeze
	Log          *slog.Logger
}

// RemoveAccount removes an account and its cached rows. It rejects dynamic accounts, and accounts that are bound to a
// connected agent.
func (l *AccountsHandler) RemoveAccount(ctx context.Context,
	r *connect.Request[adminv1.RemoveAccountRequest]) (*connect.Response[adminv1.RemoveAccountResponse], error) {
	name := r.Msg.GetName()
	if _, isDynamic := l.DynamicAccounts.Get(name); isDynamic {
		return nil, connect.NewError(connect.CodeFailedPrecondition,
			fmt.Errorf("account %q is a dynamic account; delete its definition with \"fairlead account remove %s --yes\"",
				name, shell.Quote(name)))
	}
	caller := admin.CallerFromContext(ctx)
	if reason := l.Registry.CheckTeamTakeover(name); reason != "" && caller.ActsForTeam() {
		return nil, caller.PermissionError(reason)
	}
	if err := checkRemoval(ctx, l.Registry, name); err != nil {
		return nil, err
	}

	deleted, found, err := l.Registry.Remove(ctx, name)
	if err != nil {
		return nil, removalError(err)
	}
	if !found {
		return nil, accountNotFoundError(name)
	}
	return connect.NewResponse(&adminv1.RemoveAccountResponse{
		RowsDeleted:   uint64(deleted),
		BuiltInReturn: string(cmp.Or(l.Registry.ReturnOutcome(name), store.ReturnWithoutBuiltIn)),
		FirstPoll:     string(l.Registry.FirstPoll(name)),
	}), nil
}

// AcknowledgeAccount accepts an account's lost permissions as intended, and clears its blocked change.
func (l *AccountsHandler) AcknowledgeAccount(ctx context.Context, r *connect.Request[adminv1.AcknowledgeAccountRequest],
) (*connect.Response[adminv1.AcknowledgeAccountResponse], error) {
	found, err := l.Registry.Acknowledge(ctx, r.Msg.GetName())
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	if !found {
		return nil, accountNotFoundError(r.Msg.GetName())
	}
	return connect.NewResponse(&adminv1.AcknowledgeAccountResponse{}), nil
}

func accountNotFoundError(name string) error {
	return apierror.NotFound(reasoncode.AccountNotFound,
		fmt.Errorf("account %q not found; run \"fairlead account list\" to see all accounts", name))
}
