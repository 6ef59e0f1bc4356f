package accounthealth

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxNamedKinds limits the pending kinds that a message names.
const maxNamedKinds = 10

// syncStatus is what is known about the first list and comparison of an account's kinds.
type syncStatus struct {
	isKnown bool
	// pending has the kinds that the agent should watch and that are not live. It omits the kinds whose list fails,
	// because waiting does not help them, and they have their own findings.
	pending []string
}

// isComplete is the rule for every view: no kind is pending, and unknown is not complete.
func (s syncStatus) isComplete() bool { return s.isKnown && len(s.pending) == 0 }

func (s syncStatus) describe() string {
	if s.isComplete() {
		return ""
	}
	if len(s.pending) == 0 {
		return "not fully cached yet"
	}
	return "not fully cached yet (pending kinds: " + english.List(s.pending, maxNamedKinds) + ")"
}

func syncStatusOf(a *adminv1.Account) syncStatus {
	return syncStatus{isKnown: a.GetPolling() || KindCount(a) > 0, pending: a.GetKindsPending()}
}

// syncStatus prefers the kinds from the session that caches the account to their copy in the account's facts.
func (o *Observation) syncStatus() syncStatus {
	if o.Registered.IsPolled {
		return syncStatus{isKnown: true}
	}
	stored := o.facts().GetPendingKinds()
	status := syncStatus{isKnown: stored != nil, pending: stored.GetTypes()}
	if len(o.KindsLive)+len(o.KindsPending) > 0 {
		status = syncStatus{isKnown: true, pending: o.KindsPending}
	}
	if len(status.pending) > 0 {
		failing := FailingKinds(&adminv1.Account{ListFailures: o.listFailures()})
		status.pending = slices.DeleteFunc(slices.Clone(status.pending),
			func(kind string) bool { return slices.Contains(failing, kind) })
	}
	return status
}

// IsSyncing reports whether an account is connected, but its facts do not show a complete cache.
func IsSyncing(account accounts.Account) bool {
	o := Observation{Registered: &account}
	return account.IsConnected() && !o.syncStatus().isComplete()
}

// SyncReason returns why the kinds of an account in the API do not show a complete cache, or "" if they do. The
// request must have asked for the account's kinds.
func SyncReason(a *adminv1.Account) string { return syncStatusOf(a).describe() }

// syncFindings returns a finding of the level "ok", because every agent starts with a sync. The agent itself reports a
// sync that fails or makes no progress.
func (r *Result) syncFindings() []Finding {
	if r.State != StateConnected || slices.ContainsFunc(r.listFailures(), affectsAllResources) {
		return nil
	}
	status := r.syncStatus()
	isWorthReporting := r.Health == Syncing || len(status.pending) > 0
	if status.isComplete() || !isWorthReporting {
		return nil
	}
	f := r.newFinding("kinds-pending", reasoncode.KindsPending, "the account is "+status.describe(),
		"the initial sync can take a few minutes. If it does not finish, run "+r.quoteCommand("resync")+
			" to see which kinds differ, and check the agent's /watches endpoint for failed watches")
	f.Level = problem.OK
	return []Finding{f}
}
