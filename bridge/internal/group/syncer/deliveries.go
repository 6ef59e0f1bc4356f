package syncer

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/deploy"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file records the result of a sync, so that its members are no longer behind, or are blocked with the reason.

func (p *planner) recordDeliveries(ctx context.Context, req deploy.SyncRequest, items [][]*item,
	unrepeatable []unrepeatableChanges, outcome deploy.SyncOutcome) error {
	var results []delivery.SyncResult
	for i, account := range req.Members {
		results = append(results, p.memberResults(req, account, items[i], outcome)...)
	}
	acceptsRestore := outcome.ErrorMessage == "" && p.confirmsDesiredState(items)
	return p.Comparer.DesiredState.UpdateDeliveries(context.WithoutCancel(ctx), p.spec.Name, func(r *delivery.Record) {
		if acceptsRestore {
			r.AcceptedRestore = max(r.AcceptedRestore, p.restoredAt)
		}
		for _, result := range results {
			r.RecordSync(result)
		}
		for i, account := range req.Members {
			for _, key := range unrepeatable[i].absentKeys {
				r.RecordAbsence(account, key)
			}
			for _, o := range unrepeatable[i].shared {
				r.RecordSharedChange(account, o.Key, o.Version())
			}
		}
	})
}

// confirmsDesiredState reports whether a user has synced the whole group, and all members that could be read now have
// the desired state. A large group always has a disconnected member.
func (p *planner) confirmsDesiredState(items [][]*item) bool {
	if p.isAutomatic() || len(items) != len(p.members) {
		return false
	}
	isSynced := func(member []*item) bool { return !slices.ContainsFunc(member, (*item).hasProblem) }
	isKnownOutOfSync := func(it *item) bool { return it.hasProblem() && it.Action != diff.Unknown }
	return slices.ContainsFunc(items, isSynced) && !slices.ContainsFunc(slices.Concat(items...), isKnownOutOfSync)
}

// memberResults returns a result for each object that the sync covered in a member.
func (p *planner) memberResults(req deploy.SyncRequest, account string, items []*item,
	outcome deploy.SyncOutcome) (results []delivery.SyncResult) {
	m := findMember(outcome, account)
	byKey := map[string]*item{}
	for _, it := range items {
		byKey[it.Object.Key] = it
	}

	for _, o := range p.objectsOf(account) {
		result := objectResult(req, account, o, byKey[o.Key], m.Changed)
		if isPostponed(result.Blocker, m, outcome) {
			result.Blocker = delivery.Blocker{}
		} else if result.Blocker.RolloutID != "" && outcome.ReasonCode == reasoncode.Aborted {
			result.Blocker.Code = reasoncode.Aborted
		}
		results = append(results, result)
	}
	return results
}

// objectResult returns the result for one object in one member. it is nil if the comparison found no difference.
func objectResult(req deploy.SyncRequest, account string, o *compare.DeployedObject, it *item,
	isMemberChanged bool) delivery.SyncResult {
	result := delivery.SyncResult{Version: o.Version(), Member: account, Key: o.Key}
	planned := req.Plans[account]
	if planned.PlanningFailed() { // The comparison may have ended before this object.
		result.Blocker.Code = planned.Problem.ReasonCode
		return result
	}
	if it == nil {
		result.IsCurrent = true
		return result
	}
	if !it.hasProblem() {
		result.IsCurrent = true
		result.WrittenAt = time.Now().UnixMilli()
		return result
	}

	result.Differs = it.Action != diff.Unknown
	result.MayExist = it.Action == diff.Updated || it.Action == diff.Unchanged
	result.Blocker.Code = it.problem.ReasonCode
	if planned.FindManifestStep(o.Key).Op == nil {
		return result // The object was skipped before the rollout.
	}

	result.Blocker.RolloutID = req.ID
	if isMemberChanged {
		result.MayExist = true
		result.MayBeApplied = true
		result.IsUnverified = o.HasJobs()
	}
	return result
}

// isPostponed reports whether an object is out of sync only because the sync could not run or finish in its member.
func isPostponed(b delivery.Blocker, m rollout.Member, outcome deploy.SyncOutcome) bool {
	if b.RolloutID == "" {
		return rollout.Problem{ReasonCode: b.Code}.IsTransient()
	}
	if m.Phase != rollout.Failed && m.Phase != rollout.Skipped {
		// Another member's dry run says nothing about this member, but a failed canary or an abort does.
		return outcome.WasInterrupted() || outcome.OutcomeCode() == reasoncode.PreflightFailed
	}
	if !m.IsTransient() {
		return false
	}
	return !m.Changed || outcome.WasInterrupted()
}
