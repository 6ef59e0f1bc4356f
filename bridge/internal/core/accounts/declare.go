package accounts

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/accountname"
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

// Declare validates and stores an agent's account declarations. It returns one linkv1.AccountVerdict for each
// declaration, in the same order, which accepts or rejects the account. After a database error, the result omits the
// affected accounts, and the agent must declare all accounts again. Unchanged declarations are accepted without a
// database query.
//
// dynamicAccounts decides which dynamic accounts the agent may serve. If it is nil, the agent may serve all of them.
func (r *Registry) Declare(ctx context.Context, agent *linkv1.Agent, scope Scope, dynamicAccounts DynamicAccounts,
	declared []*linkv1.Account) ([]*linkv1.AccountVerdict, error) {
	unverified, dbErr := r.loadMissingAccounts(ctx, declared)
	verdicts := make([]*linkv1.AccountVerdict, 0, len(declared))
	seen := map[string]string{}
	for _, d := range declared {
		reason := checkNameAndScope(d.GetName(), scope)
		policy := r.policyFor(d.GetName())
		if other, duplicate := seen[store.FoldAccountName(d.GetName())]; duplicate && reason == "" {
			reason = fmt.Sprintf("name: the agent declares both %q and %q; account names must differ by more than case and accents", other,
				d.GetName())
		}
		if reason == "" {
			reason = r.checkNotReturned(d.GetName())
		}
		if reason == "" && d.GetDynamic() != 0 && dynamicAccounts != nil {
			var err error
			if reason, err = dynamicAccounts.CheckServable(ctx, d.GetName()); err != nil {
				dbErr = err
				continue
			}
		}
		if reason == "" && unverified[d.GetName()] {
			continue
		}
		if reason == "" {
			seen[store.FoldAccountName(d.GetName())] = d.GetName()
			var err error
			reason, err = r.applyDeclaration(ctx, agent, scope, dynamicAccounts, d)
			if err != nil {
				dbErr = err
				continue
			}
		}
		verdict := &linkv1.AccountVerdict{Account: d.GetName(), Accepted: reason == "", Reason: reason}
		if verdict.GetAccepted() {
			verdict.Cache = r.agentCachePolicy(policy.Cache)
			verdict.Settings = r.withBoundCluster(d.GetName(), policy.Settings)
		}
		verdicts = append(verdicts, verdict)
	}
	return verdicts, dbErr
}

// applyDeclaration retries storeDeclaration after concurrent changes, and resets the access report after a takeover.
func (r *Registry) applyDeclaration(ctx context.Context, agent *linkv1.Agent, scope Scope,
	dynamicAccounts DynamicAccounts, d *linkv1.Account) (reason string, err error) {
	previous := r.findEntry(d.GetName())
	for range maxDeclareAttempts {
		err = r.writeWithRepair(ctx, d.GetName(), func() (err error) {
			reason, err = r.storeDeclaration(ctx, agent, scope, dynamicAccounts, d)
			return err
		})
		if !errors.Is(err, store.ErrAccountChanged) {
			break
		}
	}

	if err != nil || reason != "" || !isTakeover(previous, keyedDeclaration{declaration: d, key: scope.AgentKey()}) {
		return reason, err
	}
	// The new agent has not lost the permissions of the kubeconfig or the agent that it replaces.
	_, err = r.editFacts(ctx, d.GetName(), func(facts *linkv1.Facts) { facts.Access = nil })
	return "", err
}

// isTakeover reports whether an accepted declaration has replaced a dynamic account, or the agent that an account was
// bound to. previous is nil for a new account.
func isTakeover(previous *accountEntry, c keyedDeclaration) bool {
	if previous == nil || c.isDynamic() {
		return false
	}
	if previous.Declaration.GetDynamic() != 0 {
		return true
	}
	return previous.agent.Key != "" && previous.agent.Key != c.key.ID
}

// withAgentZone returns d with the agent's zone, so that groups can select the account by zone while its agent is
// disconnected.
func withAgentZone(agent *linkv1.Agent, d *linkv1.Account) *linkv1.Account {
	if d.GetZone() == agent.GetZone() {
		return d
	}
	d = proto.CloneOf(d)
	d.Zone = agent.GetZone()
	return d
}

// CheckName returns the reason why name is not a valid account name, or "" if it is valid.
func CheckName(name string) string {
	if err := accountname.Validate(name); err != nil {
		return "name: " + err.Error()
	}
	return ""
}

// checkNameAndScope returns the reason to reject an account name that is invalid or outside scope, and "" otherwise.
func checkNameAndScope(name string, scope Scope) string {
	if problem := CheckName(name); problem != "" {
		return problem
	}
	return scope.DenialReason(name)
}

// storeDeclaration stores a declaration. It returns the reason if the declaration is rejected, and "" otherwise.
// If its checks used an outdated entry, it loads the stored one and returns store.ErrAccountChanged.
func (r *Registry) storeDeclaration(ctx context.Context, agent *linkv1.Agent, scope Scope,
	dynamicAccounts DynamicAccounts, d *linkv1.Account) (reason string, err error) {
	name, declaredBy := d.GetName(), agentName(agent)
	c := keyedDeclaration{declaration: d, key: scope.AgentKey()}
	if reason := r.checkAgentKey(c); reason != "" {
		return reason, nil
	}
	if c.hasDefinition, err = r.hasDefinition(dynamicAccounts, c); err != nil {
		return "", err
	}
	refreshedAt, err := r.refreshForReplacement(ctx, c)
	if err != nil {
		return "", err
	}

	minRevision := r.minRevision(name)
	r.mu.Lock()
	existing, removing := r.accounts[name], r.removalsInProgress[name]
	r.mu.Unlock()
	reason, isReplacement := r.checkBinding(agent, existing, c, refreshedAt)
	if reason != "" {
		return reason, nil
	}
	if isReplacement {
		d = withClusterBinding(nil, d)
	} else {
		d = withClusterBinding(existing, d)
	}
	d = r.policyFor(name).applyTo(withAgentZone(agent, d))
	if reason, err := r.checkTeamDeclaration(scope, dynamicAccounts, d); reason != "" || err != nil {
		return reason, err
	}
	if reason, err := r.checkForeignGroups(ctx, scope, dynamicAccounts, existing, d); reason != "" || err != nil {
		return reason, err
	}
	owner := withManagerPrefix(r.ownerAfter(existing, scope), scope)
	binding := r.agentBindingAfter(existing, c)
	if existing != nil && !removing && existing.DeclaringAgent == declaredBy && proto.Equal(existing.Declaration, d) &&
		existing.agent == binding && !r.changesManager(existing, owner) {
		return "", nil
	}
	next := &accountEntry{
		Account:          Account{Declaration: proto.CloneOf(d), DeclaringAgent: declaredBy},
		owner:            owner,
		agent:            binding,
		declarationBytes: proto.Size(d),
	}
	previousBytes := 0
	if existing != nil {
		previousBytes = existing.declarationBytes
	}
	if reason := r.checkLimits(next.owner, existing == nil, next.declarationBytes-previousBytes); reason != "" {
		return reason, nil
	}
	if reason, err := r.admitName(ctx, scope, d, existing); reason != "" || err != nil {
		return reason, err
	}
	if existing == nil {
		if err := r.pauseIfServedByArmory(ctx, d); err != nil {
			return "", err
		}
	}
	// The JSON encoding does not have to be canonical, because the registry compares decoded messages.
	text, err := next.encodeDeclaration()
	if err != nil {
		return fmt.Sprintf("cannot store the declaration of account %q: %v", name, err), nil
	}
	var current *accountEntry
	var restoreErr error
	checks := store.AccountPreconditions{IsExpected: func(row store.Account) bool {
		if restoreErr = r.checkNotRestored(row, minRevision); restoreErr != nil {
			return false
		}
		current, _ = decodeRow(row) // A declaration repairs a row that cannot be decoded.
		return current == nil || current.hasSameDeclaration(existing)
	}}
	if d.GetDynamic() != 0 && dynamicAccounts != nil {
		checks.Admission = dynamicAccounts.Admission()
	}
	checks.AuditEntry = r.moveAuditEntry(existing, next, isReplacement)
	row, err := r.opts.Store.PutAccount(ctx, name, text, declaredBy, checks)
	if restoreErr != nil {
		return "", restoreErr
	}
	if errors.Is(err, store.ErrAccountChanged) {
		r.recordWrite(name, existing, current)
	}
	if notAdmitted := (store.AdmissionError{}); errors.As(err, &notAdmitted) {
		return notAdmitted.Reason, nil
	}
	if errors.Is(err, store.ErrNameConflict) {
		return caseConflictReason(scope, name, r.findNameIgnoringCase(name)), nil
	}
	if store.IsInvalidData(err) {
		return fmt.Sprintf("cannot store the declaration of account %q: %v", name, err), nil
	}
	if err != nil {
		return "", err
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
	r.recordWrite(name, existing, next)
	return "", nil
}

// recordWrite stores an entry so that a concurrent poll that has missed its row does not drop it.
func (r *Registry) recordWrite(name string, before, next *accountEntry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writeSeq++
	next.lastWriteSeq = r.writeSeq
	r.putWrittenEntry(name, before, next)
}

// putWrittenEntry stores the result of a write that started from the entry before, unless a later revision has arrived
// in the meantime. The caller must hold r.mu.
func (r *Registry) putWrittenEntry(name string, before, next *accountEntry) {
	if current := r.accounts[name]; current == nil || current == before || current.revision <= next.revision {
		r.putEntry(name, next)
	}
}

// admitName returns the reason to reject a declaration because a group or a built-in account has its name, and ""
// otherwise. existing is nil for a new account.
func (r *Registry) admitName(ctx context.Context, scope Scope, d *linkv1.Account,
	existing *accountEntry) (string, error) {
	if existing != nil {
		return r.builtIn.Admit(ctx, scope.Subject(), d, existing.Declaration)
	}
	name := d.GetName()
	if reason, err := r.CheckGroupNameConflict(ctx, name); reason != "" || err != nil {
		return reason, err
	}
	others, err := r.opts.Store.ConflictingCachedNames(ctx, r.opts.ApplicationsTable, r.opts.ClustersTable, name)
	if err != nil {
		return "", err
	}
	if len(others) > 0 {
		return caseConflictReason(scope, name, others[0]), nil
	}
	return r.builtIn.Admit(ctx, scope.Subject(), d, nil)
}

// CheckGroupNameConflict returns the reason to reject a new account if a group already has its name, and "" otherwise.
// Such an account would hide the group and receive its deployments.
func (r *Registry) CheckGroupNameConflict(ctx context.Context, name string) (reason string, err error) {
	if r.opts.FindGroup == nil {
		return "", nil
	}
	group, err := r.opts.FindGroup(ctx, name)
	if err != nil || group == "" {
		return "", err
	}
	return fmt.Sprintf("name: %q is already used by group %q; choose another name", name, group), nil
}

// caseConflictReason returns the reason to reject a name. A team learns the other name only if its agent may serve it.
func caseConflictReason(scope Scope, name, other string) string {
	account := fmt.Sprintf("account %q", other)
	if len(scope.TeamPatterns()) > 0 && scope.DenialReason(other) != "" {
		account = "another account"
	}
	return fmt.Sprintf("name: %q differs from %s only by case or accents, which Clouddriver's tables ignore; choose another name", name, account)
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

func agentName(agent *linkv1.Agent) string {
	return cmp.Or(agent.GetName(), agent.GetInstance())
}
