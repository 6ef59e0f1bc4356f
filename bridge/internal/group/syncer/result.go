package syncer

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/deploy"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file finds out what the rollout of a sync has repaired.

// Result is the result of Sync.
type Result struct {
	Accounts []AccountResult
	// ObjectCount counts the objects in the desired state, including the outdated ones.
	ObjectCount int
	// OutdatedKeys lists the keys of the objects that were skipped because their stored state may be out of date.
	OutdatedKeys []string
	// OutdatedCauses has the cause and the next step for each outdated key.
	OutdatedCauses map[string]string
	// Error explains why the sync's rollout did not succeed. It is empty on success.
	Error     string
	ErrorCode reasoncode.Code
}

// AccountResult is the result of a sync for one account.
type AccountResult struct {
	Account string
	// OutOfSyncObjects lists the objects that differed from the desired state or were not checked. It has the
	// first outdated object in which the account may differ from the others, and the objects whose delete it missed.
	OutOfSyncObjects []OutOfSyncObject
}

// OutOfSyncObject is an object that was missing from an account or had a different version.
type OutOfSyncObject struct {
	// Key identifies the object, such as "deployment/shop/web".
	Key string
	// Missing, Differs and Unverified are all false if the object was not checked. An unverified object has its
	// manifest, but has not passed its health checks and verification Jobs.
	Missing, Differs, Unverified bool
	// Problem is why the object is still out of sync or is not healthy.
	Problem     string
	ProblemCode reasoncode.Code
}

// setProblems sets the problem of each item that the rollout did not repair. It uses the redacted reasons, because the
// caller of a sync did not supply the manifests and must not see their content.
func setProblems(account string, items []*item, outcome deploy.SyncOutcome) {
	m := findMember(outcome, account)
	failedObject := outcome.FailedObjectByMember[account]
	// The failed object can also be a verification Job, whose failure concerns every item.
	hasFailedItem := failedObject != "" &&
		slices.ContainsFunc(items, func(it *item) bool { return it.Object.Key == failedObject })

	for _, it := range items {
		if it.hasProblem() {
			continue
		}
		switch {
		case m.HasSucceeded() && wasWaveInterrupted(outcome, m.Wave): // The soak may not have ended.
			it.problem = rollout.Problemf(reasoncode.Interrupted, "applied, but the sync stopped during its checks")
		case m.HasSucceeded():
			if len(it.Unrepaired) > 0 {
				it.problem = unrepairedProblem(it.Unrepaired[0].Field)
			}
		case m.Phase == rollout.Pending:
			it.problem = rollout.Problemf(reasoncode.NotStarted, "not started")
		case hasFailedItem && it.Object.Key != failedObject:
			it.problem = blockedBy(failedObject)
		default:
			it.problem = rollout.Problemf(cmp.Or(m.ReasonCode, reasoncode.NotReady), "%s",
				cmp.Or(m.Reason, "not healthy yet"))
		}
	}
}

// wasWaveInterrupted reports whether an interruption has stopped a sync during the given wave.
func wasWaveInterrupted(outcome deploy.SyncOutcome, wave int) bool {
	return outcome.Outcome == rollout.Stopped && outcome.WasInterrupted() && wave == outcome.StartedWaveCount
}

// findMember returns the state of an account in a sync's rollout. An account that took no part is pending.
func findMember(outcome deploy.SyncOutcome, account string) rollout.Member {
	if i := slices.IndexFunc(outcome.Members, func(m rollout.Member) bool { return m.Name == account }); i >= 0 {
		return outcome.Members[i]
	}
	return rollout.Member{Phase: rollout.Pending}
}

// checkAndRecord checks the applied items, and records the result of the sync. A canceled sync records it unchecked.
func (p *planner) checkAndRecord(ctx context.Context, req deploy.SyncRequest, items [][]*item,
	unrepeatable []unrepeatableChanges, outcome deploy.SyncOutcome) error {
	if ctx.Err() == nil {
		if err := p.checkApplied(ctx, req, items); err != nil {
			return err
		}
	}
	if err := p.recordDeliveries(ctx, req, items, unrepeatable, outcome); err != nil {
		return err
	}
	if p.isAutomatic() {
		p.lease.isRecorded = true
	}
	return nil
}

// checkApplied checks the applied items again. A controller or an automatic rollback may have reverted them.
func (sy *Syncer) checkApplied(ctx context.Context, req deploy.SyncRequest, items [][]*item) error {
	appliedObjects := func(i int) (applied []*compare.DeployedObject) {
		for _, it := range items[i] {
			if !it.hasProblem() {
				applied = append(applied, it.Object)
			}
		}
		return applied
	}
	return sy.Comparer.CheckEach(ctx, req.Spec, req.Members, appliedObjects, func(i int, d compare.Difference) {
		it := items[i][slices.IndexFunc(items[i], func(it *item) bool { return it.Object == d.Object })]
		if d.Action == diff.Unknown {
			it.problem = rollout.Problemf(d.ReasonCode, "applied, but not verified: %s", d.Note)
		} else if d.Action != diff.Unchanged {
			it.problem = rollout.Problemf(reasoncode.Mismatch, `applied, but still differs; see "fairlead group drift"`)
		}
	})
}

func (p *planner) newResult(accounts []string, items [][]*item, unrepeatable []unrepeatableChanges,
	outcome deploy.SyncOutcome) Result {
	r := Result{ObjectCount: len(p.objects) + len(p.outdated), OutdatedCauses: map[string]string{},
		Error: outcome.ErrorMessage}
	if r.Error != "" {
		r.ErrorCode = outcome.OutcomeCode()
	}

	for _, o := range p.outdated {
		r.OutdatedCauses[o.Key] = o.Problem
	}
	r.OutdatedKeys = slices.Sorted(maps.Keys(r.OutdatedCauses))

	for i, account := range accounts {
		var objects []OutOfSyncObject
		for _, it := range items[i] {
			objects = append(objects, OutOfSyncObject{Key: it.Object.Key, Missing: it.Action == diff.Missing,
				Differs: it.Action == diff.Updated, Unverified: it.Action == diff.Unchanged, Problem: it.problem.Reason,
				ProblemCode: it.problem.ReasonCode})
		}
		objects = append(objects, unrepeatable[i].outOfSync...)
		r.Accounts = append(r.Accounts, AccountResult{Account: account, OutOfSyncObjects: objects})
	}
	return r
}

// formatKey returns the key of an object without its empty namespace.
func formatKey(key string) string { return strings.Replace(key, "//", "/", 1) }
