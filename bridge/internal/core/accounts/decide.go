package accounts

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/permission"
)

// This file collects the input of decision.Decide. It decides nothing.

// errAccountUnknown means that a declaration has no verdict, because its account could not be read.
var errAccountUnknown = errors.New("cannot read the account")

// request is a declaration with its sender.
type request struct {
	declaration decision.Declaration
	// scope and dynamicAccounts are nil unless an agent has sent the declaration. dynamicAccounts can also be nil then.
	scope           Scope
	dynamicAccounts DynamicAccounts
	// isUnverified and unservableReason are the results of reads that precede the decision.
	isUnverified     bool
	unservableReason string
}

// snapshot is the state of a name in memory.
type snapshot struct {
	name     decision.Name
	identity decision.Identity
	// entry is the source of name.Account. minRevision is the result of Registry.minRevision before it was read.
	entry       *accountEntry
	minRevision uint64
	// dynamicErr is the cause of name.IsDynamicUnknown.
	dynamicErr error
}

func (s *snapshot) decide(req request) decision.Verdict {
	return decision.Decide(s.name, req.declaration, s.identity)
}

// Decide returns the verdict on a declaration that no agent has sent. It stores nothing.
func (r *Registry) Decide(ctx context.Context, declaration decision.Declaration) (decision.Verdict, error) {
	verdict, _, err := r.decide(ctx, request{declaration: declaration})
	return verdict, err
}

// decide supplies what decision.Decide asks for, until it has a verdict. It also returns the verdict's input.
func (r *Registry) decide(ctx context.Context, req request) (decision.Verdict, *snapshot, error) {
	s := r.takeSnapshot(req)
	for {
		verdict := s.decide(req)
		var err error
		switch verdict.Need {
		case decision.NeedsAccount:
			err = errAccountUnknown
		case decision.NeedsDynamicAccount:
			err = s.dynamicErr
		case decision.NeedsLiveness:
			s, err = r.takeCurrentSnapshot(ctx, req)
		case decision.NeedsLookup:
			s.name.Lookup, err = r.lookUp(ctx, req, s)
		default:
			return verdict, s, nil
		}
		if err != nil {
			return decision.Verdict{}, nil, err
		}
	}
}

// takeSnapshot reads only memory.
func (r *Registry) takeSnapshot(req request) *snapshot {
	name := req.declaration.Name
	s := &snapshot{identity: r.describeIdentity(req.scope, name), minRevision: r.minRevision(name)}
	s.name = decision.Name{
		IsAccountUnknown: req.isUnverified,
		IsReserved:       !r.builtIn.IsTentative(store.ReservationKey{Name: name}),
		UnservableReason: req.unservableReason,
		Policy:           r.policyFor(name),
		Liveness:         decision.Liveness{Now: time.Now()},
	}
	if req.dynamicAccounts != nil {
		s.name.Dynamic, s.dynamicErr = req.dynamicAccounts.Describe(name)
		s.name.IsDynamicUnknown = s.dynamicErr != nil
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	s.entry = r.accounts[name]
	s.name.Account = s.entry.toStored()
	s.name.IsRemoving = r.removalsInProgress[name]
	_, s.name.IsReturned = r.returnedAt[name]
	owner := decision.NextOwner(s.name.Account, s.identity)
	s.name.Quota = decision.Quota{Limits: r.opts.Limits, Total: r.totalUsage, Owned: r.usageByOwner[owner.Text]}
	if s.entry != nil && s.name.Policy.ReplaceAfter > 0 {
		s.name.Liveness.IsServed = r.opts.Directory.IsServed(name)
		s.name.Liveness.IsDisconnected = r.accountWithSessions(s.entry).IsDisconnected()
		s.name.Liveness.DisconnectedSince = r.disconnectedSince(s.entry)
		s.name.Liveness.PollingSince = r.opts.Directory.PollingSince()
	}
	return s
}

// takeCurrentSnapshot reloads the sessions and the accounts first.
func (r *Registry) takeCurrentSnapshot(ctx context.Context, req request) (*snapshot, error) {
	now, err := r.refreshLiveness(ctx)
	if err != nil {
		return nil, err
	}
	s := r.takeSnapshot(req)
	s.name.Liveness.Now = now
	s.name.Liveness.IsCurrent = true
	return s, nil
}

// describeIdentity returns the zero value if scope is nil.
func (r *Registry) describeIdentity(scope Scope, name string) decision.Identity {
	if scope == nil {
		return decision.Identity{}
	}
	return decision.Identity{Subject: scope.Subject(), Key: scope.AgentKey(), DenialReason: scope.DenialReason(name),
		Team: scope.TeamPatterns(), Manager: scope.ManagerPatterns()}
}

func (r *Registry) findEntry(name string) *accountEntry {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.accounts[name]
}

// toStored returns nil if the entry is nil.
func (a *accountEntry) toStored() *decision.Account {
	if a == nil {
		return nil
	}
	owner := decision.Owner{Text: a.owner}
	return &decision.Account{Declaration: a.Declaration, DeclaringAgent: a.DeclaringAgent, Owner: owner, Agent: a.agent}
}

// lookUp reads the part of a name's state that is not in memory. It skips what no rule reads for the request.
func (r *Registry) lookUp(ctx context.Context, req request, s *snapshot) (*decision.Lookup, error) {
	name, lookup := req.declaration.Name, &decision.Lookup{}
	var err error
	if lookup.BuiltIn, err = r.builtIn.FindConflict(ctx, name); err != nil {
		return nil, err
	}
	isAgent := req.declaration.Source == decision.FromAgent
	if s.entry == nil || !isAgent {
		if lookup.Group, err = r.findGroup(ctx, name); err != nil {
			return nil, err
		}
	}
	isDynamic := req.declaration.Account.GetDynamic() != 0
	if isDynamic || len(lookup.BuiltIn.Accounts) > 0 {
		if lookup.Definition, err = r.findDefinition(ctx, name); err != nil {
			return nil, err
		}
	}
	if !isAgent {
		return lookup, nil
	}
	return lookup, r.lookUpForAgent(ctx, req, s, lookup)
}

func (r *Registry) lookUpForAgent(ctx context.Context, req request, s *snapshot, lookup *decision.Lookup) (err error) {
	name := req.declaration.Name
	if decision.CanHaveForeignGroups(s.identity.IssuerPatterns()) {
		if lookup.Groups, err = r.opts.LoadGroups(ctx); err != nil {
			return err
		}
	}
	if len(lookup.BuiltIn.ReplaceableBy(name)) > 0 {
		lookup.Settings, _ = r.builtIn.Settings(ctx, name) // A comparison reports why the settings are unknown.
	}
	if s.entry != nil {
		return nil
	}

	others, err := r.opts.Store.ConflictingCachedNames(ctx, r.opts.ApplicationsTable, r.opts.ClustersTable, name)
	if err != nil {
		return err
	}
	if len(others) > 0 {
		lookup.CachedName = visibleName(req.scope, others[0])
	}
	lookup.IsServedByArmory, err = r.isServedByArmory(ctx, name)
	return err
}

// visibleName hides the name of an account from a team's agent that may not serve it.
func visibleName(scope Scope, name string) string {
	if len(scope.TeamPatterns()) > 0 && scope.DenialReason(name) != "" {
		return decision.HiddenName
	}
	return name
}

// findGroup returns the name of the group that conflicts with a name, or "".
func (r *Registry) findGroup(ctx context.Context, name string) (string, error) {
	if r.opts.FindGroup == nil {
		return "", nil
	}
	return r.opts.FindGroup(ctx, name)
}

// findDefinition returns nil if there is no dynamic account with the name.
func (r *Registry) findDefinition(ctx context.Context, name string) (*decision.StoredDefinition, error) {
	rows, err := r.opts.Store.DynamicAccounts(ctx, []string{name})
	if err != nil {
		return nil, fmt.Errorf("cannot look up dynamic account %q: %w", name, err)
	}
	if len(rows) == 0 {
		return nil, nil
	}
	return DescribeDefinition(rows[0]), nil
}

// DescribeDefinition returns what package decision needs to know about a dynamic account.
func DescribeDefinition(row store.DynamicAccount) *decision.StoredDefinition {
	return &decision.StoredDefinition{IsMigrated: builtin.IsMigrated(row),
		Permissions: permission.Parse([]byte(row.Definition))}
}
