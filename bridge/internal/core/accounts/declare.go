package accounts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxDeclareAttempts limits how often a declaration is checked while other agents change the same account.
const maxDeclareAttempts = 5

// Scope defines which accounts an agent's identity may serve. DenialReason returns "" for those accounts. For any other
// account, it returns the reason for the rejection and how to fix it.
type Scope interface {
	DenialReason(account string) string
	// Subject returns a unique name for the identity.
	Subject() string
	// TeamPatterns returns the account patterns of the team that issued the agent's token, or nil.
	TeamPatterns() []string
	// ManagerPatterns returns the account patterns of the manager, of either role, that issued the token, or nil.
	ManagerPatterns() []string
	// AgentKey distinguishes the agent from others with the same subject.
	AgentKey() identity.AgentKey
}

// Declare decides on an agent's account declarations, and stores the accepted ones. It returns one verdict for each
// declaration, in the same order. After a database error, the result omits the affected accounts, and the agent must
// declare all accounts again. Unchanged declarations are accepted without a database query.
//
// dynamicAccounts decides which dynamic accounts the agent may serve. If it is nil, the agent may serve all of them.
func (r *Registry) Declare(ctx context.Context, agent *linkv1.Agent, scope Scope, dynamicAccounts DynamicAccounts,
	declared []*linkv1.Account) ([]Verdict, error) {
	unverified, dbErr := r.loadMissingAccounts(ctx, declared)
	verdicts := make([]Verdict, 0, len(declared))
	seen := map[string]string{}
	for _, d := range declared {
		name, folded := d.GetName(), store.FoldAccountName(d.GetName())
		req := request{scope: scope, dynamicAccounts: dynamicAccounts, isUnverified: unverified[name]}
		req.declaration = decision.Declaration{Source: decision.FromAgent, Name: name, Account: d,
			Agent: cmp.Or(agent.GetName(), agent.GetInstance()), Zone: agent.GetZone(), Duplicate: seen[folded]}

		verdict, err := r.declare(ctx, req)
		if err != nil && !errors.Is(err, errAccountUnknown) {
			dbErr = err
		}
		if err != nil || verdict.usesName() {
			seen[folded] = name
		}
		if err == nil {
			verdicts = append(verdicts, verdict)
		}
	}
	return verdicts, dbErr
}

// usesName reports whether the agent may ask for the name at all, so that another spelling of it is a duplicate.
func (v Verdict) usesName() bool {
	if v.rejection == nil {
		return true
	}
	switch v.rejection.verdict.Rule {
	case decision.RuleName, decision.RuleIdentity, decision.RuleDuplicate, decision.RuleReturned,
		decision.RuleAssignment:
		return false
	default:
		return true
	}
}

// declare retries decideAndStore after concurrent changes, and resets the access report after a takeover.
func (r *Registry) declare(ctx context.Context, req request) (verdict Verdict, err error) {
	name := req.declaration.Name
	if req.unservableReason, err = checkServable(ctx, req); err != nil {
		return Verdict{}, err
	}

	previous := r.findEntry(name)
	for range maxDeclareAttempts {
		err = r.writeWithRepair(ctx, name, func() (err error) {
			verdict, err = r.decideAndStore(ctx, req)
			return err
		})
		if !errors.Is(err, store.ErrAccountChanged) {
			break
		}
	}
	if err != nil || !verdict.GetAccepted() || !isTakeover(previous, req) {
		return verdict, err
	}

	// The new agent has not lost the permissions of the kubeconfig or the agent that it replaces.
	_, err = r.editFacts(ctx, name, func(facts *linkv1.Facts) { facts.Access = nil })
	return verdict, err
}

// checkServable returns the reason why the agent must not serve a dynamic account, or "".
func checkServable(ctx context.Context, req request) (reason string, err error) {
	name := req.declaration.Name
	if req.declaration.Account.GetDynamic() == 0 || req.dynamicAccounts == nil {
		return "", nil
	}
	if decision.CheckName(name) != "" || req.scope.DenialReason(name) != "" {
		return "", nil // The agent must not cause a query.
	}
	return req.dynamicAccounts.CheckServable(ctx, name)
}

// isTakeover reports whether an accepted declaration has replaced a dynamic account, or the agent that an account was
// bound to. previous is nil for a new account.
func isTakeover(previous *accountEntry, req request) bool {
	if previous == nil || req.declaration.Account.GetDynamic() != 0 {
		return false
	}
	if previous.Declaration.GetDynamic() != 0 {
		return true
	}
	return previous.agent.Key != "" && previous.agent.Key != req.scope.AgentKey().ID
}

// decideAndStore returns store.ErrAccountChanged if the decision used an outdated entry, after it has loaded the stored
// one.
func (r *Registry) decideAndStore(ctx context.Context, req request) (Verdict, error) {
	name := req.declaration.Name
	basis := rejection{version: r.currentLookupVersion(req), lookedUpAt: time.Now()}
	decided, s, err := r.decide(ctx, req)
	if err != nil {
		return Verdict{}, err
	}
	if decided.ExceededLimit != "" {
		r.overLimitCounter.WithLabelValues(decided.ExceededLimit).Inc()
	}

	reason := decided.Reason
	if decided.IsChanged {
		if reason, err = r.storeAccount(ctx, req, s, decided); err != nil {
			return Verdict{}, err
		}
	}
	message := &linkv1.AccountVerdict{Account: name, Reason: reason, Waiting: decided.Outcome == decision.Waiting,
		Inherited: decided.Inherited}
	verdict := Verdict{AccountVerdict: message, Blockers: decided.Blockers, request: req}
	if reason != "" {
		basis.verdict = decided
		basis.lookup = s.name.Lookup
		verdict.rejection = &basis
		return verdict, nil
	}

	verdict.Accepted = true
	verdict.Cache = r.agentCachePolicy(s.name.Policy.Cache)
	verdict.Settings = r.withBoundCluster(name, s.name.Policy.Settings)
	verdict.Inherited = decided.Account.Declaration.GetInherited()
	return verdict, nil
}

// storeAccount stores what an accepted verdict lists. It returns the reason if the database rejects the account.
func (r *Registry) storeAccount(ctx context.Context, req request, s *snapshot,
	verdict decision.Verdict) (reason string, err error) {
	name, account := req.declaration.Name, verdict.Account
	if err := r.changeReservation(ctx, name, verdict.Reservation); err != nil {
		return "", err
	}
	if verdict.PausesCaching {
		if err := r.pauseForArmory(ctx, name); err != nil {
			return "", err
		}
	}

	declaration := proto.CloneOf(account.Declaration)
	next := &accountEntry{
		Account:          Account{Declaration: declaration, DeclaringAgent: account.DeclaringAgent},
		owner:            account.Owner.Text,
		agent:            account.Agent,
		declarationBytes: proto.Size(account.Declaration),
	}
	// The JSON encoding does not have to be canonical, because the registry compares decoded messages.
	text, err := next.encodeDeclaration()
	if err != nil {
		return fmt.Sprintf("cannot store the declaration of account %q: %v", name, err), nil
	}
	checks := store.AccountPreconditions{AuditEntry: r.moveAuditEntry(s.entry, next, verdict.IsReplacement)}
	if account.Declaration.GetDynamic() != 0 && req.dynamicAccounts != nil {
		checks.Admission = req.dynamicAccounts.Admission()
	}
	row, err := r.putAccount(ctx, s, text, next, checks)
	if err != nil {
		return r.describeWriteError(req, err)
	}

	if move := checks.AuditEntry; move != nil {
		r.opts.Log.Info("audit", "actor", move.Actor, "action", move.Action, "target", name, "detail", move.Detail,
			"outcome", move.Outcome)
	}
	// No poll reads this revision again, so the entry needs the parts of the row that others have written. Cluster
	// information that cannot be decoded is replaced by the agent's next report.
	if stored, err := decodeRow(row); err == nil {
		next.Facts, next.LastSeen = stored.Facts, stored.LastSeen
	}
	next.revision = row.Revision
	r.recordWrite(name, s.entry, next)
	return "", nil
}

// putAccount writes an account's row if that row is still the one of the snapshot.
func (r *Registry) putAccount(ctx context.Context, s *snapshot, text string, next *accountEntry,
	checks store.AccountPreconditions) (store.Account, error) {
	name := next.Declaration.GetName()
	var current *accountEntry
	var restoreErr error
	checks.IsExpected = func(row store.Account) bool {
		if restoreErr = r.checkNotRestored(row, s.minRevision); restoreErr != nil {
			return false
		}
		current, _ = decodeRow(row) // A declaration repairs a row that cannot be decoded.
		return current == nil || current.hasSameDeclaration(s.entry)
	}
	row, err := r.opts.Store.PutAccount(ctx, name, text, next.DeclaringAgent, checks)
	if restoreErr != nil {
		return row, restoreErr
	}
	if errors.Is(err, store.ErrAccountChanged) {
		r.recordWrite(name, s.entry, current)
	}
	return row, err
}

// describeWriteError returns the reason to reject a declaration if a precondition has failed, and otherwise err.
func (r *Registry) describeWriteError(req request, err error) (string, error) {
	name := req.declaration.Name
	if notAdmitted, ok := errors.AsType[store.AdmissionError](err); ok {
		return notAdmitted.Reason, nil
	}
	if errors.Is(err, store.ErrNameConflict) {
		return decision.CaseConflictReason(name, visibleName(req.scope, r.findNameIgnoringCase(name))), nil
	}
	if store.IsInvalidData(err) {
		return fmt.Sprintf("cannot store the declaration of account %q: %v", name, err), nil
	}
	return "", err
}

// findNameIgnoringCase returns the name of the account that matches name case-insensitively, or the folded name if
// there is none.
func (r *Registry) findNameIgnoringCase(name string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	for other := range r.accounts {
		if store.FoldAccountName(other) == store.FoldAccountName(name) {
			return other
		}
	}
	return store.FoldAccountName(name)
}
