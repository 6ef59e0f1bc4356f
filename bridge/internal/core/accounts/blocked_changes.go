package accounts

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/accessreport"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file remembers the conditions of a cluster that only a write reveals, until a later write succeeds.

// ObserveOutcome records whether the cluster has blocked an operation. A dry run can reveal a blocker, but only a
// mutation or the pods of the blocked workload prove that it is gone. ObserveOutcome does not wait for the database.
func (r *Registry) ObserveOutcome(name, target string, isMutation bool, outcome *linkv1.Outcome) {
	if isMutation && outcome.GetState() == linkv1.Outcome_STATE_DONE && len(outcome.GetFailures()) == 0 {
		r.recordSuccessfulChange(name)
	}
	if showsCreatedPods(outcome) && r.forgetBlockedTarget(name, target) {
		r.recordSuccessfulChange(name)
	}

	for _, change := range findBlockedChanges(isMutation, outcome) {
		change.BlockedAtMs = time.Now().UnixMilli()
		if account, _ := r.Get(name); !account.isBlockedBy(change) {
			continue
		}
		r.rememberBlockedTarget(name, target, outcome)
		r.observe(name, observedBlockedChange, func(facts *linkv1.Facts) {
			facts.BlockedChange = change
			if r.isUnblocked(name, facts) {
				facts.BlockedChange = nil
			}
		})
	}
}

// BlockedChange returns the last change if it shows a problem of the account, or nil.
func (a Account) BlockedChange() *linkv1.BlockedChange {
	if change := a.Facts.GetBlockedChange(); a.isBlockedBy(change) {
		return change
	}
	return nil
}

// isBlockedBy reports whether a change shows a problem of the account. The agent's checks take precedence, because they
// can tell lost access from a manifest that asks for too much.
func (a Account) isBlockedBy(change *linkv1.BlockedChange) bool {
	access := a.Facts.GetAccess()
	switch reasoncode.Code(change.GetReasonCode()) {
	case reasoncode.Forbidden:
		return !accessreport.IsReviewed(access)
	case reasoncode.Missing:
		return !access.GetNamespacesChecked() && slices.Contains(a.Declaration.GetNamespaces(), change.GetNamespace())
	}
	return change != nil && !isExplainedByOutage(change, a.Facts)
}

// isExplainedByOutage reports whether a change has failed along with all other requests. The agent reports such an
// outage and its end, so no later change is needed to clear it.
func isExplainedByOutage(change *linkv1.BlockedChange, facts *linkv1.Facts) bool {
	if reasoncode.Code(change.GetReasonCode()) != reasoncode.RequestFailed {
		return false
	}
	return facts.GetAccess().GetFailure() != "" || Account{Facts: facts}.HasUnusableCluster()
}

// rememberBlockedTarget records the workload whose pods have revealed an account's latest blocker. If a request was
// rejected instead, the pods of its target prove nothing, because they belong to an earlier change.
func (r *Registry) rememberBlockedTarget(name, target string, outcome *linkv1.Outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.observations.blockedTargets, name)
	if r.accounts[name] != nil && len(outcome.GetFailures()) == 0 {
		r.observations.blockedTargets[name] = target
	}
}

// forgetBlockedTarget reports whether the target was that of the account's latest blocker.
func (r *Registry) forgetBlockedTarget(name, target string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if blocked, exists := r.observations.blockedTargets[name]; !exists || blocked != target {
		return false
	}
	delete(r.observations.blockedTargets, name)
	return true
}

func (r *Registry) recordSuccessfulChange(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.accounts[name] != nil {
		r.observations.changeSucceededAt[name] = time.Now().UnixMilli()
	}
}

// isUnblocked reports whether facts has a blocked change, and a later change through this bridge has succeeded.
func (r *Registry) isUnblocked(name string, facts *linkv1.Facts) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	blocked := facts.GetBlockedChange()
	return blocked != nil && r.observations.changeSucceededAt[name] > blocked.GetBlockedAtMs()
}
