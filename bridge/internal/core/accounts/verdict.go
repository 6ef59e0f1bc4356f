package accounts

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// lookupTTL is how long an unaccepted declaration is decided with the same lookup. It bounds the delay after a change
// that no bridge is notified of, such as one in Clouddriver's or Armory's tables.
const lookupTTL = 5 * time.Minute

// Verdict is the result of an agent's declaration.
type Verdict struct {
	*linkv1.AccountVerdict

	// Blockers lists the subjects of the known differences that keep the agent waiting.
	Blockers []string

	request request
	// rejection is nil for an accepted account.
	rejection *rejection
}

// rejection is what IsOutdated needs to decide on an unaccepted declaration again.
type rejection struct {
	// verdict is the result of decision.Decide. It is Accepted if the database has rejected the write.
	verdict decision.Verdict
	// lookup is nil if the verdict needed none. version and lookedUpAt precede it.
	lookup     *decision.Lookup
	version    lookupVersion
	lookedUpAt time.Time
}

// lookupVersion is the state in memory that changes when the result of a lookup does.
type lookupVersion struct {
	builtIn builtin.Version
	// removals counts the accounts that have left the registry. Any of them may have differed only by case.
	removals                            uint64
	hasAccount, hasDefinition, hasGroup bool
}

func (r *Registry) currentLookupVersion(req request) lookupVersion {
	name := req.declaration.Name
	version := lookupVersion{builtIn: r.builtIn.Version(name)}
	version.hasGroup = slices.ContainsFunc(r.cachedGroups(), func(group groupspec.Spec) bool {
		return store.FoldAccountName(group.Name) == store.FoldAccountName(name)
	})
	if req.dynamicAccounts != nil {
		dynamic, _ := req.dynamicAccounts.Describe(name) // The version changes again when it is loaded.
		version.hasDefinition = dynamic.Exists
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	version.hasAccount = r.accounts[name] != nil
	version.removals = r.removals
	return version
}

func (r *Registry) cachedGroups() []groupspec.Spec {
	if r.opts.CachedGroups == nil {
		return nil
	}
	return r.opts.CachedGroups()
}

// IsOutdated runs the decision again, and reports whether the agent's account must be declared again. It reads only
// memory.
func (r *Registry) IsOutdated(v Verdict) bool {
	s := r.takeSnapshot(v.request)
	if s.name.IsRemoving {
		return false
	}
	if v.GetAccepted() {
		return r.isAcceptanceOutdated(v.request, s)
	}
	if v.rejection.lookup != nil {
		if r.isLookupOutdated(v) {
			return true
		}
		lookup := *v.rejection.lookup
		lookup.Groups = r.cachedGroups()
		s.name.Lookup = &lookup
	}

	next, previous := s.decide(v.request), v.rejection.verdict
	if next.Need == decision.NeedsDynamicAccount {
		return false
	}
	return next.Outcome != previous.Outcome || next.Reason != previous.Reason
}

func (r *Registry) isAcceptanceOutdated(req request, s *snapshot) bool {
	if s.entry == nil || r.NeedsRepair(req.declaration.Name) {
		return true // A database restore has lost or reverted the row.
	}
	// The account owns its name, so a lookup would matter only for groups. removeContested covers built-in accounts.
	s.name.Lookup = &decision.Lookup{Groups: r.cachedGroups()}
	return s.decide(req).Outcome != decision.Accepted
}

func (r *Registry) isLookupOutdated(v Verdict) bool {
	if time.Since(v.rejection.lookedUpAt) > lookupTTL {
		return true
	}
	current := r.currentLookupVersion(v.request)
	if v.GetWaiting() {
		current.removals = v.rejection.version.removals // No other account keeps this one waiting.
	}
	return current != v.rejection.version
}
