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
// mutation proves that it is gone. ObserveOutcome does not wait for the database.
func (r *Registry) ObserveOutcome(name string, isMutation bool, outcome *linkv1.Outcome) {
	if isMutation && outcome.GetState() == linkv1.Outcome_STATE_DONE && len(outcome.GetFailures()) == 0 {
		r.recordSuccessfulChange(name)
	}
	for _, change := range findBlockedChanges(isMutation, outcome) {
		change.BlockedAtMs = time.Now().UnixMilli()
		if account, _ := r.Get(name); !account.isBlockedBy(change) {
			continue
		}
		r.observe(name, observedBlockedChange, func(facts *linkv1.Facts) {
			facts.BlockedChange = change
			if r.isUnblocked(name, facts) {
				facts.BlockedChange = nil
			}
		})
	}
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
	return facts.GetAccess().GetFailure() != "" || Account{Facts: facts}.hasUnusableCluster()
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
