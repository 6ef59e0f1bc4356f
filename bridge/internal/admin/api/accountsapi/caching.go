package accountsapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// resyncTimeout limits how long a caller waits for a resync. The resync continues afterward.
const resyncTimeout = 2 * time.Minute

// teamReleaseReason denies a release and its undo. They free the name, so a team's agent could declare the account
// without its limits.
const teamReleaseReason = "a team cannot move an account to or from Clouddriver's built-in provider; ask an operator"

// CachingRegistry is the part of the account registry that controls caching.
type CachingRegistry interface {
	RemovalChecker
	Get(name string) (accounts.Account, bool)
	PausedAccounts() map[string]time.Time
	Returning() map[string]store.AccountReturn
	ReturnedAccounts() map[string]time.Time
	Pause(ctx context.Context, name string) (found bool, err error)
	Unpause(ctx context.Context, name string) (found bool, err error)
	// Release hands an account back to Clouddriver's built-in provider. ResumeAccount undoes Release or Pause.
	Return(ctx context.Context, name string) (deleted int, found bool, err error)
	ResumeAccount(ctx context.Context, name string) (found bool, err error)
	ReturnOutcome(name string) store.ReturnOutcome
	FirstPoll(name string) builtin.PollStatus
	ReturnedOrUnlistedAccounts() map[string]time.Time
}

// CachingHandler serves the admin API procedures that pause, resume, resync and release accounts.
type CachingHandler struct {
	Registry CachingRegistry
	Handover *handover.Service
	// RestoreKubeconfig writes an account's kubeconfig back to Clouddriver's storage, if it was replaced by a
	// reference.
	RestoreKubeconfig func(ctx context.Context, who, name string) error
	// Resync resyncs an account on this bridge, and ResyncOnPeers on one of the named bridges. Both return a nil
	// response if they find no bridge that caches the account.
	Resync        func(ctx context.Context, account, kind string) (*adminv1.ResyncAccountResponse, error)
	ResyncOnPeers func(ctx context.Context, bridges []string, account, kind string) (*adminv1.ResyncAccountResponse,
		error)
	Log *slog.Logger
}

// ReleaseAccount returns an account to Clouddriver's built-in provider.
func (c *CachingHandler) ReleaseAccount(ctx context.Context,
	r *connect.Request[adminv1.ReleaseAccountRequest]) (*connect.Response[adminv1.ReleaseAccountResponse], error) {
	name := r.Msg.GetName()
	if caller := admin.CallerFromContext(ctx); caller.ActsForTeam() {
		return nil, caller.PermissionError(teamReleaseReason)
	}
	if err := checkRemoval(ctx, c.Registry, name); err != nil {
		return nil, err
	}
	if err := c.checkReturn(ctx, r.Msg); err != nil {
		return nil, err
	}
	if err := c.restoreKubeconfigForReturn(ctx, name); err != nil {
		return nil, err
	}
	deleted, found, err := c.Registry.Return(ctx, name)
	if err != nil {
		return nil, removalError(err)
	}
	if !found {
		return nil, accountNotFoundError(name)
	}
	return connect.NewResponse(&adminv1.ReleaseAccountResponse{
		RowsDeleted:   uint64(deleted),
		BuiltInReturn: string(cmp.Or(c.Registry.ReturnOutcome(name), store.ReturnWithoutBuiltIn)),
		FirstPoll:     string(c.Registry.FirstPoll(name)),
	}), nil
}

// checkReturn returns an error if the built-in account does not match the account that it would take back.
func (c *CachingHandler) checkReturn(ctx context.Context, r *adminv1.ReleaseAccountRequest) error {
	caller := admin.CallerFromContext(ctx)
	if len(r.GetApprove()) > 0 && !caller.IsOperator() {
		return caller.PermissionError("approving a difference requires the operator role")
	}
	if err := handover.ValidateSubjects(r.GetApprove()); err != nil {
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	return handoverError(c.Handover.CheckExplicitReturn(ctx, caller.Actor(), r.GetName(), r.GetApprove()))
}

// restoreKubeconfigForReturn restores the kubeconfig that Clouddriver needs to serve the account itself.
func (c *CachingHandler) restoreKubeconfigForReturn(ctx context.Context, name string) error {
	if err := c.RestoreKubeconfig(ctx, admin.CallerFromContext(ctx).Actor(), name); err != nil {
		return respond.Unavailable(fmt.Errorf(
			"account %q was not released: failed to restore its kubeconfig in Clouddriver's database: %w", name, err))
	}
	return nil
}

// PauseAccount pauses caching for an account.
func (c *CachingHandler) PauseAccount(ctx context.Context,
	r *connect.Request[adminv1.PauseAccountRequest]) (*connect.Response[adminv1.PauseAccountResponse], error) {
	name := r.Msg.GetName()
	found, err := c.Registry.Pause(ctx, name)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	if !found {
		return nil, accountNotFoundError(name)
	}
	return connect.NewResponse(&adminv1.PauseAccountResponse{}), nil
}

// ResumeAccount undoes PauseAccount or ReleaseAccount.
func (c *CachingHandler) ResumeAccount(ctx context.Context,
	r *connect.Request[adminv1.ResumeAccountRequest]) (*connect.Response[adminv1.ResumeAccountResponse], error) {
	name := r.Msg.GetName()
	caller, resume := admin.CallerFromContext(ctx), c.Registry.ResumeAccount
	if caller.ActsForTeam() {
		if _, isReturned := c.Registry.ReturnedAccounts()[name]; isReturned {
			return nil, caller.PermissionError(teamReleaseReason)
		}
		resume = c.Registry.Unpause // Another bridge may have just released the account.
	}
	_, wasReturned := c.Registry.ReturnedOrUnlistedAccounts()[name]
	found, err := resume(ctx, name)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	if !found {
		return nil, apierror.NotFound(reasoncode.AccountNotPaused,
			fmt.Errorf("account %q is not paused or released; run \"fairlead account list --state paused\" to list paused accounts",
				name))
	}
	if wasReturned {
		if err := c.Handover.Complete(ctx, name); err != nil {
			return nil, handoverError(err)
		}
	}
	return connect.NewResponse(&adminv1.ResumeAccountResponse{}), nil
}

// ResyncAccount resyncs an account's cache and reports which kinds differed.
func (c *CachingHandler) ResyncAccount(ctx context.Context,
	r *connect.Request[adminv1.ResyncAccountRequest]) (*connect.Response[adminv1.ResyncAccountResponse], error) {
	name, kind := r.Msg.GetName(), r.Msg.GetKind()
	if err := c.validateResync(name, kind); err != nil {
		return nil, err
	}
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, resyncTimeout)
	defer cancel()
	response, err := c.resyncOnCachingBridge(ctx, name, kind)
	c.Log.Info("resynced account", "account", name, "kind", kind, "groups", len(response.GetGroups()),
		"listed", response.GetListed(), "list_failures", len(response.GetListFailures()),
		"took", time.Since(start).Round(time.Millisecond).String(), "error", errorMessage(err))
	if err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("account %q: %w", name, err))
	}
	return connect.NewResponse(response), nil
}

// resyncOnCachingBridge resyncs an account on the bridge that caches it. A session on this bridge does not imply that,
// because the session may belong to a standby replica.
func (c *CachingHandler) resyncOnCachingBridge(ctx context.Context, name,
	kind string) (*adminv1.ResyncAccountResponse, error) {
	response, err := c.Resync(ctx, name, kind)
	if response == nil && err == nil {
		account, _ := c.Registry.Get(name)
		response, err = c.ResyncOnPeers(ctx, account.OtherBridges, name, kind)
	}
	if response == nil && err == nil {
		err = errors.New("no agent is caching the account yet; a resync starts automatically when one does")
	}
	return response, err
}

// validateResync returns an error with a suggested fix if the account cannot be resynced.
func (c *CachingHandler) validateResync(name, kind string) error {
	if strings.ContainsAny(kind, " /\t\n") {
		return connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("invalid kind %q; use a Clouddriver kind such as pod, replicaSet or Kind.group, as listed by \"fairlead account show\"", kind))
	}
	if _, isReturning := c.Registry.Returning()[name]; isReturning {
		return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf(
			"account %q is moving back to Clouddriver's built-in provider, whose first poll updates the cache", name))
	}
	if since, isReturned := c.Registry.ReturnedAccounts()[name]; isReturned {
		return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf(
			"account %q was released to Clouddriver's built-in provider at %s; run \"fairlead account resume %s\" to serve it through its agent again", name, since.UTC().Format(time.RFC3339), shell.Quote(name)))
	}
	if since, paused := c.Registry.PausedAccounts()[name]; paused {
		return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf(
			"account %q has been paused since %s; run \"fairlead account resume %s\" to resume caching", name,
			since.UTC().Format(time.RFC3339), shell.Quote(name)))
	}
	account, found := c.Registry.Get(name)
	switch {
	case !found:
		return accountNotFoundError(name)
	case account.IsConnected():
		return nil
	}
	return connect.NewError(connect.CodeFailedPrecondition,
		fmt.Errorf("account %q is disconnected and cannot be resynced now; a resync starts automatically when its agent reconnects", name))
}

func errorMessage(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
