// Package accountsapi serves the admin API procedures for accounts: their state, their problems and suggested fixes,
// and their caching.
package accountsapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/bridge/internal/core/continuity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Registry provides the accounts that agents have declared.
type Registry interface {
	RemovalChecker
	List() (all []accounts.Account, revision string, complete bool)
	Get(name string) (accounts.Account, bool)
	PausedAccounts() map[string]time.Time
	// WaitingForArmory returns the accounts that are paused because the Armory Scale Agent serves them.
	WaitingForArmory() map[string]time.Time
	ReturnedAccounts() map[string]time.Time
	// CheckTeamTakeover returns the reason why a team role must not remove an account, or "".
	CheckTeamTakeover(name string) string
	Remove(ctx context.Context, name string) (deleted int, found bool, err error)
	ReturnOutcome(name string) store.ReturnOutcome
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
	// Rejections returns the accounts that a bridge rejected or an agent cannot load.
	Rejections func() []rejected.Account
	// TeamTokenPatterns returns the account patterns of an identity's token if a team issued that token, or nil.
	TeamTokenPatterns func(subject string) []string
	// Lockouts returns the tokens that can explain why an account is disconnected.
	Lockouts func() *identity.Lockouts
	// Retention returns how long an account may be disconnected before it is removed, or zero. It may be nil.
	Retention func(account string) time.Duration
	// IsBuiltIn reports whether Clouddriver has a built-in account with the name. It may be nil.
	IsBuiltIn func(account string) bool
	// KindSyncStatus returns the kinds of an account that are synced with the cluster, and the kinds that are still
	// pending. It covers only accounts that this bridge caches.
	KindSyncStatus func(account string) (live, pending []string)
	// QueryPeerKindStatus queries the other bridges for the synced and the pending kinds of accounts. It calls found
	// for each account that another bridge caches.
	QueryPeerKindStatus func(ctx context.Context, accounts []string, found func(account string, live, pending []string))
	// Epochs reads the epochs of all accounts from the database.
	Epochs func(context.Context) (map[string]uint64, error)
	// Repairs reads the progress of the cache repair after a database restore.
	Repairs func(ctx context.Context, accounts []string) continuity.Repairs
	// CanRollBackCA reports whether a new CA has been activated and the previous CA is not retired yet. It may be nil.
	CanRollBackCA func() bool
	// CannotPublishSessions reports whether this bridge cannot write its sessions to the database. It may be nil.
	CannotPublishSessions func() bool
	// PollProblem returns the problem with an account's polls, which is always empty in SQL mode. It may be nil.
	PollProblem func(account string) polls.AccountProblem
	// ActiveFreeze returns the freeze that blocks changes to an account, or nil if there is none.
	ActiveFreeze func(account string) *adminv1.Freeze
	Log          *slog.Logger
}

// WithoutCacheDetails returns a handler that omits the epochs and kinds of accounts. Neither affects an account's
// health, and reading them takes a scan of all fences and sessions.
func (l *AccountsHandler) WithoutCacheDetails() *AccountsHandler {
	handler := *l
	handler.Epochs = func(context.Context) (map[string]uint64, error) { return map[string]uint64{}, nil }
	handler.KindSyncStatus = func(string) (live, pending []string) { return nil, nil }
	return &handler
}

// ListAccounts returns all accounts, sorted by name. It includes rejected accounts, unassigned dynamic accounts, and
// accounts that were handed back to Clouddriver's built-in provider.
func (l *AccountsHandler) ListAccounts(ctx context.Context,
	r *connect.Request[adminv1.ListAccountsRequest]) (*connect.Response[adminv1.ListAccountsResponse], error) {
	all, _, complete := l.Registry.List()
	if !complete {
		return nil, connect.NewError(connect.CodeUnavailable,
			errors.New("accounts are not loaded yet: the bridge is starting or cannot reach its database"))
	}
	epochsCtx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	repairs := l.Repairs(epochsCtx, l.repairableAccounts(all))
	// If the query fails, list the accounts anyway. An epoch of 0 means unknown.
	epochs, err := l.Epochs(epochsCtx)
	if err != nil {
		l.Log.Debug("failed to read account epochs", "error", err)
	}
	list := make([]*adminv1.Account, 0, len(all))
	lockouts := sync.OnceValue(l.Lockouts)
	reconnectingFacts := map[string]*linkv1.Facts{}
	outcomes := map[string][]problem.Finding{}
	now := time.Now()
	for _, a := range all {
		account := l.toProto(a)
		if !a.IsConnected() {
			markLockedOut(account, a.LastSeen, lockouts())
		}
		if a.IsReconnecting {
			reconnectingFacts[account.Name] = a.Facts
		}
		if failed := outcomeFindings(a, now); len(failed) > 0 {
			outcomes[account.Name] = failed
		}
		account.Epoch = epochs[account.Name]
		list = append(list, account)
	}
	l.fillKindsFromPeers(ctx, list, r.Msg.GetKindsOf())
	l.markPaused(list)
	list = l.withReleasedAccounts(list)
	visibility := admin.VisibilityFromContext(ctx)
	list = slices.DeleteFunc(l.withRejectedAccounts(ctx, l.withDynamicAccounts(list)),
		func(a *adminv1.Account) bool { return visibility.Excludes(a.GetName()) })
	for _, a := range list {
		excludeFailingKinds(a)
		if problem := l.pollProblem(a); problem.IsOutdated && a.GetProblem() == "" {
			a.Problem, a.ProblemCode = problem.Text, string(problem.Code)
		}
		markPendingRepair(a, repairs)
		a.Freeze = l.ActiveFreeze(a.GetName())
		a.Health = string(accounthealth.ForAccount(a))
		if facts, isReconnecting := reconnectingFacts[a.GetName()]; isReconnecting {
			a.Health = string(healthDuringReconnect(a, facts))
		}
		markFailedOutcome(a, outcomes[a.GetName()])
	}
	slices.SortFunc(list, func(a, b *adminv1.Account) int { return strings.Compare(a.GetName(), b.GetName()) })
	if r.Msg.GetFindings() {
		for _, a := range list {
			a.Findings = withOutcomes(l.findings(a), outcomes[a.GetName()])
		}
	}
	return connect.NewResponse(&adminv1.ListAccountsResponse{Accounts: list}), nil
}

// healthDuringReconnect returns the health of an account whose last session has just ended. facts is the agent's last
// report, or nil.
func healthDuringReconnect(a *adminv1.Account, facts *linkv1.Facts) accounthealth.Health {
	if a.GetProblem() == "" {
		return accounthealth.Reconnecting
	}
	isReportedByAgent := a.GetProblem() == facts.GetProblem()
	if isReportedByAgent { // Unlike a rejection or a revoked token, this problem does not prevent the next session.
		return accounthealth.Degraded
	}
	return accounthealth.Disconnected
}

// repairableAccounts returns the names of the accounts to which markPendingRepair can apply.
func (l *AccountsHandler) repairableAccounts(all []accounts.Account) []string {
	paused := l.Registry.PausedAccounts()
	names := make([]string, 0, len(all))
	for _, a := range all {
		_, isPaused := paused[a.Declaration.GetName()]
		if a.IsConnected() && !isPaused && a.Facts.GetProblem() == "" {
			names = append(names, a.Declaration.GetName())
		}
	}
	return names
}

// markPendingRepair degrades an otherwise healthy account until its cache is repaired.
func markPendingRepair(a *adminv1.Account, repairs continuity.Repairs) {
	if a.GetState() == "connected" && a.GetProblem() == "" && repairs.IsPending(a.GetName()) {
		a.Problem = "the cache has lost data and is being repaired, so resources may be missing or outdated in Spinnaker"
		a.ProblemCode = string(reasoncode.CacheRepairPending)
		a.Since = timestamppb.New(repairs.PendingSince(a.GetName()))
	}
}

// fillKindsFromPeers sets the synced and the pending kinds of the accounts in list that another bridge caches. It
// considers only the accounts in names.
func (l *AccountsHandler) fillKindsFromPeers(ctx context.Context, list []*adminv1.Account, names []string) {
	names = slices.Sorted(slices.Values(names))
	missing := map[string]*adminv1.Account{}
	for _, a := range list {
		if _, ok := slices.BinarySearch(names, a.GetName()); ok && a.GetState() == "connected" &&
			len(a.GetKindsLive())+len(a.GetKindsPending()) == 0 {
			missing[a.GetName()] = a
		}
	}
	if len(missing) == 0 {
		return
	}
	l.QueryPeerKindStatus(ctx, slices.Collect(maps.Keys(missing)), func(account string, live, pending []string) {
		if a := missing[account]; a != nil {
			a.KindsLive, a.KindsPending = live, pending
		}
	})
}

// withDynamicAccounts adds the dynamic accounts that no agent has declared to list. It also sets the labels of all
// dynamic accounts. If a dynamic account has no Problem yet, it sets Problem to the reason from the account's state
// machine.
func (l *AccountsHandler) withDynamicAccounts(list []*adminv1.Account) []*adminv1.Account {
	rows, _ := l.DynamicAccounts.List()
	if len(rows) == 0 {
		return list
	}
	byName := indexByName(list)
	for _, row := range rows {
		a := byName[row.Name]
		if a == nil {
			a = &adminv1.Account{Name: row.Name, State: strings.ToLower(row.State), Agent: row.Agent}
			list = append(list, a)
		}
		a.Labels = row.Labels
		if a.GetState() == "stale" && row.ReasonCode == reasoncode.NoEligibleAgent {
			a.Problem = "" // The agent that is connected now matters more than why the previous one disconnected.
		}
		if a.GetProblem() == "" && row.Reason != "" {
			a.Problem, a.Since = row.Reason, timestamppb.New(time.UnixMilli(row.StateChangedAt).UTC())
			a.ProblemCode = string(row.ReasonCode)
		}
	}
	return list
}

// withRejectedAccounts adds the rejected accounts to list. If list already has the account and the account has no
// problem or no agent, the rejection becomes its problem.
func (l *AccountsHandler) withRejectedAccounts(ctx context.Context, list []*adminv1.Account) []*adminv1.Account {
	rejections := l.listRejections(ctx)
	if len(rejections) == 0 {
		return list
	}
	byName := indexByName(list)
	for _, r := range rejections {
		a := byName[r.Name]
		if a == nil {
			a = &adminv1.Account{Name: r.Name, State: "refused", Agent: r.Agent, Bridges: []string{r.Bridge}}
			list = append(list, a)
			if l.IsBuiltIn != nil && l.IsBuiltIn(r.Name) {
				a.Health = string(accounthealth.Degraded)
				r.Reason += ". The built-in account is not affected"
			}
		}
		if a.GetState() == "stale" {
			a.Problem = "" // The rejection is current, unlike the previous agent's last report or its revoked token.
		}
		if r.LoadFailure != "" && a.GetState() == "stale" {
			a.Agent = r.Agent
			a.Bridges = []string{r.Bridge}
		}
		if hasOutdatedProblem(a) {
			a.Problem = ""
		}
		if a.GetProblem() == "" {
			a.Problem, a.Since = r.String(), timestamppb.New(r.Since)
			a.ProblemCode = string(cmp.Or(r.LoadFailure, reasoncode.DeclarationRejected))
		}
	}
	return list
}

func indexByName(list []*adminv1.Account) map[string]*adminv1.Account {
	byName := make(map[string]*adminv1.Account, len(list))
	for _, a := range list {
		byName[a.GetName()] = a
	}
	return byName
}

// hasOutdatedProblem reports whether an account's problem may be from before its agent was rejected.
func hasOutdatedProblem(a *adminv1.Account) bool {
	code := reasoncode.Code(a.GetProblemCode())
	return a.GetState() == "stale" && code != reasoncode.Revoked && code != reasoncode.Expired
}

// listRejections returns one rejection for each rejected account. A team role gets the agent and the reason only for a
// token that it could have issued itself. Any other agent can be another team's, and its reason can list its accounts.
func (l *AccountsHandler) listRejections(ctx context.Context) []rejected.Account {
	var shown, hidden []rejected.Account
	visibility := admin.VisibilityFromContext(ctx)
	for _, r := range l.Rejections() {
		if !visibility.IsLimited() || visibility.IncludesAll(l.TeamTokenPatterns(r.Identity)) {
			shown = append(shown, r)
			continue
		}
		r.Agent, r.Reason = "(hidden)", "see the agent's log for the reason, or ask an operator"
		hidden = append(hidden, r)
	}
	return rejected.FirstPerAccount(append(shown, hidden...))
}

func (l *AccountsHandler) toProto(a accounts.Account) *adminv1.Account {
	m := &adminv1.Account{
		Name:          a.Declaration.GetName(),
		State:         "stale",
		Agent:         a.DeclaringAgent,
		ServerVersion: a.Facts.GetServerVersion(),
		Problem:       a.Facts.GetProblem(),
		ProblemCode:   a.Facts.GetProblemCode(),
		Namespaces:    uint32(len(a.Facts.GetNamespaces())),
		Labels:        a.Declaration.GetLabels(),
	}
	if mode, isKnown := a.CacheFields(); isKnown {
		m.CacheFields = string(cmp.Or(mode, cachefields.Full))
	}
	if a.IsConnected() {
		m.State, m.ConnectedSince = "connected", timestamppb.New(a.ConnectedSince)
		m.ListFailures = listFailuresToProto(a.Facts.GetListFailures())
	}
	if !a.LastSeen.IsZero() {
		m.LastSeen = timestamppb.New(a.LastSeen)
	}
	switch {
	case m.State == "stale":
		m.Since = m.LastSeen
	case !a.ProblemSince.IsZero():
		m.Since = timestamppb.New(a.ProblemSince)
	}
	m.Bridges = a.OtherBridges
	if len(a.LocalSessionIDs) > 0 {
		m.Bridges = append(slices.Clone(a.OtherBridges), l.BridgeName)
	}
	m.KindsLive, m.KindsPending = l.KindSyncStatus(m.Name)
	return m
}

// markLockedOut sets the problem of a disconnected account whose token was revoked or has expired.
func markLockedOut(a *adminv1.Account, lastSeen time.Time, lockouts *identity.Lockouts) {
	if err := lockouts.ExplainDisconnect(a.GetName(), lastSeen); err != nil {
		a.Problem, a.ProblemCode = err.Error(), string(reasoncode.FromError(err))
	}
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
	}), nil
}

// problemServedByArmory is the problem of an account that is paused because the Armory Scale Agent serves it.
const problemServedByArmory = "the Armory Scale Agent still serves this account, so caching is paused to avoid duplicate resources in Spinnaker"

// markPaused marks the accounts whose caching is paused. Only connected accounts change their state.
func (l *AccountsHandler) markPaused(list []*adminv1.Account) {
	paused, waiting := l.Registry.PausedAccounts(), l.Registry.WaitingForArmory()
	for _, a := range list {
		since, isPaused := paused[a.GetName()]
		a.Paused = isPaused
		if !isPaused || a.GetState() != "connected" {
			continue
		}
		a.State, a.Since = "paused", timestamppb.New(since)
		if _, isWaiting := waiting[a.GetName()]; isWaiting && a.GetProblem() == "" {
			a.Problem, a.ProblemCode = problemServedByArmory, string(reasoncode.ServedByArmory)
		}
	}
}

// withReleasedAccounts adds the missing accounts that were handed back to Clouddriver's built-in provider to list.
func (l *AccountsHandler) withReleasedAccounts(list []*adminv1.Account) []*adminv1.Account {
	released := l.Registry.ReturnedAccounts()
	for _, a := range list {
		delete(released, a.GetName())
	}
	for name, since := range released {
		list = append(list, &adminv1.Account{Name: name, State: "released", LastSeen: timestamppb.New(since)})
	}
	return list
}

func accountNotFoundError(name string) error {
	return apierror.NotFound(reasoncode.AccountNotFound,
		fmt.Errorf("account %q not found; run \"fairlead account list\" to see all accounts", name))
}
