package revert

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file deletes an object that a rollout created, and then each of its dependents.

// deletion is one attempt to delete the root of a cascade and its dependents.
type deletion struct {
	reverter *memberReverter
	change   rollback.Change
	cascade  *rollback.Cascade
	// implicit lists the dependents that Kubernetes deletes with the root.
	implicit []rollback.Dependent
	// isForbidden is the set of inert kinds that the agent may not delete.
	isForbidden map[string]bool
	// objection, if set, is why no dependent is deleted.
	objection string
	// survivor names a dependent that keeps running the release without the root.
	survivor string
	// note is the reason in the root's result. It names dependents that stay and cannot be listed.
	note string
}

func (r *memberReverter) newDeletion(c rollback.Change, live kube.Object) *deletion {
	return &deletion{reverter: r, change: c, cascade: c.NewCascade(live), isForbidden: map[string]bool{}}
}

// checkAgent returns a decision with a reason unless an agent of the member connects in time.
func (r *memberReverter) checkAgent(ctx context.Context) rollback.Decision {
	deadline := time.Now().Add(member.ReconnectTimeout)
	for len(r.Pool.AgentProcessIDs(r.result.Name)) == 0 {
		if time.Now().After(deadline) || backoff.Sleep(ctx, member.RetryInterval) != nil {
			kept := rollback.KeepUnverified("the agent is not connected")
			kept.ReasonCode = reasoncode.Disconnected
			return kept
		}
	}
	return rollback.Decision{}
}

// check returns a decision with a reason unless the live root and its dependents are shown to be safe to delete.
func (d *deletion) check(ctx context.Context) (rollback.Decision, member.Result) {
	r := d.reverter
	if kept := r.checkAgent(ctx); kept.Reason != "" {
		return kept, member.Success(r.result.Name)
	}

	for _, q := range rollback.DependentQueries(d.cascade.Root) {
		dependents, result := d.listDependents(ctx, q, false)
		if !result.OK() {
			return r.keepAfterFailure(ctx, "cannot list its "+q.Kind+" dependents", result)
		}
		for _, o := range dependents {
			if o.KeepsRoot {
				kept := rollback.Keep(o.Ref.String() + " depends on it and " + o.Objection)
				kept.KeepsRelease = d.change.IsLongRunning()
				return kept, result
			}
		}
		if q.IsImplicit {
			d.implicit = append(d.implicit, dependents...)
			continue
		}

		result = d.checkPermission(ctx, q, dependents)
		if !result.OK() {
			return r.keepAfterFailure(ctx, "cannot delete its "+q.Kind+" dependents", result)
		}
	}
	return r.checkUsers(ctx, d.change, d.cascade.Root)
}

// checkPermission dry-runs the delete of the first dependent. Without that permission, pods would keep running after
// their controller is gone.
func (d *deletion) checkPermission(ctx context.Context, q rollback.Query,
	dependents []rollback.Dependent) member.Result {
	success := member.Success(d.reverter.result.Name)
	if len(dependents) == 0 || dependents[0].Objection != "" {
		return success
	}

	result := d.reverter.sendWrite(ctx, dependents[0].DeleteOperation(false), true)
	if q.IsInert && result.FailedWith("Forbidden") { // Such dependents run nothing, so they can stay.
		d.isForbidden[q.Kind] = true
		return success
	}
	if result.IsStale() {
		return success
	}
	return result
}

func (d *deletion) listDependents(ctx context.Context, q rollback.Query,
	isRootDeleted bool) (dependents []rollback.Dependent, result member.Result) {
	r := d.reverter
	result = r.client.VisitObjects(ctx, r.result.Name, d.change.Ref.Namespace, q, func(o kube.Object) {
		dependent, found := d.cascade.Add(o, isRootDeleted)
		if found && !r.wouldBeRemoved(dependent.Ref) {
			dependents = append(dependents, dependent)
		}
	})

	// The ControllerRevisions of a workload are never ignored, because they can show that it adopted older pods.
	mayIgnore := q.IsInert && !d.change.RunsPods()
	if mayIgnore && result.FailedWith("Forbidden") {
		d.note = "its " + q.Kind + " dependents are kept, because the agent may not list them; update its RBAC rules"
		return nil, member.Success(r.result.Name)
	}
	return dependents, result
}

// deleteRoot deletes the live root. It waits until the root is gone, so that its controller creates nothing more.
func (d *deletion) deleteRoot(ctx context.Context) member.Result {
	r := d.reverter
	wait := !d.change.Ref.HasKind("pod") || !d.change.IsCreation()
	result := r.sendWrite(ctx, rollback.IdentityOf(d.cascade.Root).DeleteOperation(wait), r.DryRun)
	if result.OK() {
		for _, o := range d.implicit {
			d.record(o)
		}
	}
	return result
}

// deleteDependents deletes the dependents of a deleted root, and records those that stay. It lists each kind after
// deleting the owners, so that it also finds what they created last.
func (d *deletion) deleteDependents(ctx context.Context) member.Result {
	for _, q := range rollback.DependentQueries(d.cascade.Root) {
		if q.IsImplicit {
			continue
		}
		result := d.deleteMatches(ctx, q)
		for attempt := 1; result.IsStale() && attempt < maxAttempts; attempt++ {
			result = d.deleteMatches(ctx, q)
		}
		if !result.OK() {
			return member.Result{Err: result.ReasonCode().Wrap(fmt.Errorf(
				"the rollout's version is deleted, but its %s dependents may remain: %s",
				q.Kind, result.ToProblem(nil, d.change.MayTouchSecret()).Reason))}
		}
	}
	return member.Success(d.reverter.result.Name)
}

const forbiddenObjection = "needs a delete permission that the agent lacks; update its RBAC rules"

// deleteMatches deletes the dependents that match a query. It returns a conflict only after it has tried all of them.
func (d *deletion) deleteMatches(ctx context.Context, q rollback.Query) member.Result {
	dependents, last := d.listDependents(ctx, q, true)
	if !last.OK() {
		return last
	}

	for _, o := range dependents {
		o.Objection = cmp.Or(o.Objection, d.objectionToKind(q.Kind))
		if o.Objection == "" && !d.reverter.DryRun {
			result := d.reverter.sendFollowUpWrite(ctx, o.DeleteOperation(o.Ref.IsController()))
			switch {
			case result.IsStale():
				last = result
				continue
			case q.IsInert && result.FailedWith("Forbidden"):
				o.Objection = forbiddenObjection
			case !result.OK():
				return result
			}
		}

		if o.Objection != "" {
			d.cascade.Exclude(o)
		}
		d.record(o)
	}
	return last
}

// objectionToKind returns why no dependent of a kind is deleted, or "".
func (d *deletion) objectionToKind(kind string) string {
	if d.objection != "" {
		return d.objection
	}
	if d.isForbidden[kind] {
		return forbiddenObjection
	}
	return ""
}

func (d *deletion) record(o rollback.Dependent) {
	result := rollback.ObjectResult{Ref: o.Ref, State: rollback.Removed, IsDependent: true,
		ReasonCode: reasoncode.Dependent, Reason: "it belongs to " + d.change.Ref.String()}
	if o.Objection != "" {
		result.State = rollback.Kept
		result.Reason += " and " + o.Objection
		if o.RunsRelease {
			d.survivor = cmp.Or(d.survivor, o.Ref.String())
		}
	}
	if r := d.reverter.result; !slices.Contains(r.Objects, result) {
		r.Objects = append(r.Objects, result)
	}
}

// resume handles the dependents of a root that is already gone. It deletes them only if an earlier attempt of this
// rollback may have deleted the root. Anyone else who left them behind did so on purpose.
func (d *deletion) resume(ctx context.Context, interrupted bool) member.Result {
	r := d.reverter
	if len(rollback.DependentQueries(d.cascade.Root)) == 0 {
		return member.Success(r.result.Name)
	}
	if !interrupted || r.newerChange(d.change) != "" {
		d.objection = "was left behind when its owner was deleted"
	} else if kept := r.checkAgent(ctx); kept.Reason != "" {
		return member.Result{Err: kept.ReasonCode.Wrap(
			fmt.Errorf("the rollout's version is deleted, but its dependents may remain: %s", kept.Reason))}
	}
	return r.writeIfAllowed(ctx, d.change, d.deleteDependents)
}

// addDependentsTo adds what is known about the dependents to a decision. A root with a survivor does not count as
// removed, so that a retry looks for its dependents again.
func (d *deletion) addDependentsTo(decision *rollback.Decision) {
	if d.survivor != "" && decision.State == rollback.Removed {
		*decision = rollback.Keep("it is deleted, but its " + d.survivor + " keeps running")
		decision.KeepsRelease = true
		return
	}
	if decision.Reason == "" && d.note != "" {
		decision.ReasonCode = reasoncode.Forbidden
		decision.Reason = d.note
	}
}
