package statusapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/permission"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// fleetCheckInterval is how often the problems of the fleet are updated for the metrics and the probes.
	fleetCheckInterval = 15 * time.Second
	// largeFleetCheckInterval applies from minLargeFleetAccounts, because each check copies every account. A status
	// request always runs its own check.
	largeFleetCheckInterval = 45 * time.Second
	minLargeFleetAccounts   = 1000
	// fleetCheckTimeout limits the delay that a slow database adds to a status request.
	fleetCheckTimeout = 2 * time.Second
)

// Run keeps the problems of the fleet current until ctx ends.
func (s *StatusHandler) Run(ctx context.Context) error {
	ctx = admin.WithCaller(ctx, admin.Caller{Identity: identity.Identity{Role: identity.RoleViewer}})
	for {
		interval := fleetCheckInterval
		if s.Registry.Len() >= minLargeFleetAccounts {
			interval = largeFleetCheckInterval
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(interval):
			s.fleetProblems(ctx, s.fleetTarget(ctx))
		}
	}
}

// allProblems returns the list of problems as the caller may see it. own has the problems of this bridge. The status
// and the doctor both start from this list.
func (s *StatusHandler) allProblems(ctx context.Context, own []problem.Finding,
	fleet *doctor.Target) []problem.Finding {
	local := slices.Concat(own, s.fleetProblems(ctx, fleet))
	if visibility := admin.VisibilityFromContext(ctx); visibility.IsLimited() {
		return s.Monitor.WithRemoteTeamProblems(local, visibility.Includes)
	}
	return s.Monitor.WithRemoteProblems(local)
}

// fleetProblems returns the problems of a fleetTarget. A complete result also goes to the monitor, so that the metrics
// and the probes are never older than the last status.
func (s *StatusHandler) fleetProblems(ctx context.Context, fleet *doctor.Target) []problem.Finding {
	list := doctor.Problems(fleet)
	if !admin.VisibilityFromContext(ctx).IsLimited() && ctx.Err() == nil {
		s.Monitor.SetFleetProblems(list)
	}
	return list
}

// fleetTarget returns the accounts, groups and tokens that the caller can see.
func (s *StatusHandler) fleetTarget(ctx context.Context) *doctor.Target {
	ctx, cancel := context.WithTimeout(ctx, fleetCheckTimeout)
	defer cancel()
	target := &doctor.Target{Now: time.Now()}
	var reads sync.WaitGroup
	reads.Go(func() { target.Accounts = s.listAccounts(ctx) })
	reads.Go(func() { target.Groups = s.checkGroups(ctx) })
	target.Tokens = s.listTokens(ctx, s.loadRejectedTokens)
	target.DelayedReturns = s.Registry.DelayedReturns(target.Now, admin.VisibilityFromContext(ctx).Includes)
	reads.Wait()
	return target
}

type tokenLoader func(context.Context) ([]store.Token, error)

func (s *StatusHandler) loadRejectedTokens(ctx context.Context) ([]store.Token, error) {
	return s.Store.TokensRejectedSince(ctx, time.Now().Add(-doctor.RejectionReportPeriod).UnixMilli())
}

func (s *StatusHandler) listTokens(ctx context.Context, loadTokens tokenLoader) *doctor.TokensStatus {
	rows, err := loadTokens(ctx)
	tokens := &doctor.TokensStatus{Err: err, IsFleetToken: map[string]bool{}}
	visibility := admin.VisibilityFromContext(ctx)
	for _, row := range rows {
		if visibility.IncludesAll(row.AccountPatterns) {
			tokens.List = append(tokens.List, respond.Token(row))
			tokens.IsFleetToken[row.ID] = s.Registry.CoversOnlyReplaceableAccounts(row.AccountPatterns)
		}
	}
	for _, shared := range s.Trust.Tokens().SharedTokens() {
		if visibility.IncludesAll(shared.AccountPatterns) {
			tokens.Shared = append(tokens.Shared, shared)
		}
	}
	if visibility.IsLimited() {
		return tokens
	}

	restoredAt, restoreErr := s.Store.LastRestore(ctx)
	tokens.Err = cmp.Or(err, restoreErr)
	if restoredAt != 0 {
		tokens.LastRestore = time.UnixMilli(restoredAt)
	}
	return tokens
}

// newProgress returns the initial progress of the visible built-in accounts.
func (s *StatusHandler) newProgress(visibility identity.Visibility) *accounthealth.Progress {
	builtIn := s.Registry.BuiltIn()
	return accounthealth.NewProgress(slices.DeleteFunc(builtIn.Names(), visibility.Excludes), builtIn)
}

// listAccounts evaluates the visible accounts, including those that never connected.
func (s *StatusHandler) listAccounts(ctx context.Context) *doctor.AccountsStatus {
	observations, err := s.Accounts.ObserveAccounts(ctx)
	if err != nil {
		return &doctor.AccountsStatus{Error: strings.TrimPrefix(err.Error(), connect.CodeOf(err).String()+": ")}
	}
	count := s.Registry.Len()
	status := &doctor.AccountsStatus{
		List:         make([]doctor.Account, 0, count),
		Declarations: make([]*linkv1.Account, 0, count),
		Permissions:  make(map[string]permission.Set, count),
		Progress:     s.newProgress(admin.VisibilityFromContext(ctx)),
	}
	if selfCheck := s.Plugin.SelfCheck(); selfCheck != nil {
		status.UsesFiat = selfCheck.FiatEnabled
	}

	var previous *linkv1.Account
	var permissions permission.Set
	for o := range observations {
		result := accounthealth.Evaluate(o)
		status.List = append(status.List, doctor.NewAccount(&result))
		status.Progress.Add(&result)
		registered := o.Registered
		if registered == nil {
			continue
		}
		status.Declarations = append(status.Declarations, registered.Declaration)
		if registered.IsDisconnected() {
			continue
		}
		if previous == nil || !permission.HaveSameRoles(previous, registered.Declaration) {
			previous = registered.Declaration
			permissions = permission.FromAccount(previous)
		}
		status.Permissions[o.Name] = permissions
	}
	return status
}
