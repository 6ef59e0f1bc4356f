package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollback"
	"github.com/fairlead/fairlead/internal/backoff"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file restores the objects of one member.

const (
	// maxRestoreAttempts limits how often an object is read and written again because it changed in between. The status
	// of a failing workload changes often.
	maxRestoreAttempts = 10
	// restoreTimeout limits one write, including the wait for the deletion of an object that is recreated.
	restoreTimeout = 3 * time.Minute
)

// memberRestorer restores one member, and records what it did in result.
type memberRestorer struct {
	*rollbackRun

	result *rollback.MemberResult
}

func (r *rollbackRun) newRestorer(m *rollback.MemberResult) memberRestorer {
	return memberRestorer{r, m}
}

// fail ends the rollback of the member. The member stays pending instead if the rollback is being stopped.
func (r memberRestorer) fail(ctx context.Context, reason string) {
	if ctx.Err() == nil {
		r.result.State, r.result.Reason = rollback.MemberNotRestored, reason
	}
}

func (r memberRestorer) isActive(ctx context.Context) bool {
	return ctx.Err() == nil && r.result.State == rollback.MemberPending
}

// changes returns the objects that the rollout changed in the member. It retries after a database error.
func (r memberRestorer) changes(ctx context.Context) []rollback.Change {
	for attempt := 1; ctx.Err() == nil; attempt++ {
		changes, reason, err := r.loadChanges(ctx, r.result.Name)
		if err != nil && attempt < maxRestoreAttempts && backoff.Sleep(ctx, retryInterval) == nil &&
			r.awaitLease(ctx) == nil {
			continue
		}
		if err != nil || reason != "" {
			r.fail(ctx, cmp.Or(reason, fmt.Sprint(err)))
		}
		return changes
	}
	return nil
}

// restoreExisting restores the objects that existed before the rollout.
func (r memberRestorer) restoreExisting(ctx context.Context) {
	for _, c := range r.changes(ctx) {
		if !c.IsCreation() && r.isActive(ctx) {
			r.restoreObject(ctx, c)
		}
	}
}

// complete waits for the restored workloads, and then removes the objects that the rollout created. The pods of the
// rollout's version may need these objects until they are replaced.
func (r memberRestorer) complete(ctx context.Context, startedAt time.Time, healthTimeout time.Duration) {
	changes := r.changes(ctx)
	unhealthy := ""
	if !r.DryRun {
		unhealthy = r.awaitHealthy(ctx, changes, startedAt, healthTimeout)
	}
	for _, c := range changes {
		if c.IsCreation() && r.isActive(ctx) {
			r.restoreObject(ctx, c)
		}
	}
	switch {
	case !r.isActive(ctx):
	case slices.ContainsFunc(r.result.Objects, func(o rollback.ObjectResult) bool { return o.State.IsProblem() }):
		r.result.State = rollback.MemberNotRestored
	case unhealthy != "":
		r.result.State, r.result.Reason = rollback.MemberUnhealthy, unhealthy
	default:
		r.result.State = rollback.MemberRestored
	}
}

// stateOf returns the result so far of the object with the given reference.
func (r memberRestorer) stateOf(ref plan.Ref) rollback.ObjectState {
	key := ref.Key()
	for _, o := range r.result.Objects {
		if o.Ref.Name == ref.Name && o.Ref.Key() == key {
			return o.State
		}
	}
	return rollback.Unchanged
}

// restoreObject restores or removes one object, unless an earlier attempt has done so.
func (r memberRestorer) restoreObject(ctx context.Context, c rollback.Change) {
	if r.stateOf(c.Ref) != rollback.Unchanged {
		return
	}
	if reason := r.accessProblem(ctx, c); reason != "" {
		r.fail(ctx, reason)
		return
	}
	var d rollback.Decision
	var a memberResult
	for attempt := range maxRestoreAttempts {
		d, a = r.tryRestore(ctx, c, r.interrupted[r.result.Name] || attempt > 0 && d.Action == rollback.Recreate)
		// Decide again after a race, and after a lost result. The live object shows whether the write took effect.
		lost := a.err == nil && a.outcome.GetState() != linkv1.Outcome_STATE_DONE
		if a.ok() || !lost && !a.failedWith("Conflict") && !a.failedWith("AlreadyExists") || ctx.Err() != nil {
			break
		}
	}
	switch {
	case a.isDisconnected():
		r.fail(ctx, "the agent is not connected")
	case !a.ok() && ctx.Err() != nil:
	case !a.ok():
		reason := a.toProblem(nil, c.MayTouchSecret()).Reason
		r.result.Objects = append(r.result.Objects, rollback.ObjectResult{Ref: c.Ref, State: rollback.Failed,
			Reason: reason})
	case d.State != rollback.Unchanged:
		r.result.Objects = append(r.result.Objects, rollback.ObjectResult{Ref: c.Ref, State: d.State, Reason: d.Reason})
	}
}

// accessProblem returns why the rollback must not change an object in the member, or "". The circuit breaker is not a
// reason, because a rollback repairs the failures that open it.
func (r memberRestorer) accessProblem(ctx context.Context, c rollback.Change) string {
	member, spec := r.result.Name, r.groups.findSpec(r.row.Group)
	if reason := r.groups.stopReason(ctx, r.row.Group, nil, false); reason != "" || spec == nil {
		return cmp.Or(reason, "the group was deleted")
	}
	if freeze := r.groups.DescribeFreeze(member); freeze != "" {
		return "the account is " + freeze
	}
	// The permission to manage a group covers only its current members.
	if account, found := r.groups.Accounts.Find(ctx, member); !found || !isMember(spec, &account) {
		return "the account is no longer a member of the group"
	}
	step := plan.Step{Ref: c.Ref, IsTrafficPatch: c.Intent.IsTrafficPatch}
	if err := r.groups.validateScope(ctx, member, &plan.Plan{Steps: []plan.Step{step}}); err != nil {
		return err.Error()
	}
	return ""
}

// tryRestore reads an object, decides what to do with it, and does that. It returns the decision and the first failure.
func (r memberRestorer) tryRestore(ctx context.Context, c rollback.Change, interrupted bool) (rollback.Decision,
	memberResult) {
	var live plan.Object
	a := successResult(r.result.Name)
	if c.Ref.Name != "" {
		live, a = r.read(ctx, c)
	}
	d := c.Decide(live, interrupted)
	if !a.ok() || d.Action == rollback.NoAction {
		return d, a
	}
	member := r.result.Name
	if reason := cmp.Or(r.newerChanges[[2]string{member, c.Ref.Key()}],
		r.newerChanges[[2]string{member, c.PlanKey}]); reason != "" {
		return rollback.Decision{State: rollback.Changed, Reason: reason}, a
	}
	if reason := r.laterStages[member]; reason != "" && r.mayStopServing(c) {
		return rollback.Decision{State: rollback.Changed, Reason: reason}, a
	}
	// The created objects and the labels of pods must match the objects that were not rolled back.
	if i := slices.IndexFunc(r.result.Objects, func(o rollback.ObjectResult) bool {
		return o.State.IsProblem() && !o.Ref.HasKind("pod")
	}); i >= 0 && (c.IsCreation() || c.Intent.IsTrafficPatch) {
		return rollback.Decision{State: rollback.Failed,
			Reason: r.result.Objects[i].Ref.String() + " was not rolled back and may need it"}, a
	}
	if d.Action == rollback.Remove || d.Action == rollback.Recreate {
		if kept, a := r.checkDependents(ctx, c, live); kept.Reason != "" || !a.ok() {
			return kept, a
		}
	}
	if err := r.awaitLease(ctx); err != nil {
		return d, memberResult{err: err}
	}
	switch d.Action {
	case rollback.Remove:
		return d, r.write(rollback.DeleteOperation(live, false), r.DryRun)
	case rollback.Update:
		op := c.UpdateOperation(live, d.Target)
		if op == nil {
			return d, a
		}
		if a = r.write(op, r.DryRun); op.GetPatch() != nil {
			return d, a
		}
	case rollback.Recreate:
		// Validate the previous object first, so that the member is not left without either object. The API server
		// checks the name only after validation and admission.
		if a = r.write(c.CreateOperation(), true); !a.ok() && !a.failedWith("AlreadyExists") &&
			!c.Ref.HasKind("service") {
			return d, a
		}
		if a = r.write(rollback.DeleteOperation(live, true), r.DryRun); !a.ok() || r.DryRun {
			return d, a
		}
		fallthrough
	default:
		a = r.write(c.CreateOperation(), r.DryRun)
	}
	if !a.ok() || r.DryRun {
		return d, a
	}
	return d, r.followUp(c, d, a)
}

// read returns the live object in the API version that the rollout stored.
func (r memberRestorer) read(ctx context.Context, c rollback.Change) (plan.Object, memberResult) {
	ref, deadline := c.Ref, time.Now().Add(reconnectTimeout)
	live, a := r.groups.getObjectWithRetry(ctx, deadline, r.result.Name, ref)
	var differs bool
	if ref.Kind, differs = c.PinnedKind(live); differs {
		return r.groups.getObjectWithRetry(ctx, deadline, r.result.Name, ref)
	}
	return live, a
}

func (r memberRestorer) write(op *linkv1.Operation, dryRun bool) memberResult {
	ctx, cancel := context.WithTimeout(r.writeCtx, restoreTimeout)
	defer cancel()
	if op.Caller = callerOf(ctx); dryRun {
		op = plan.AsDryRun(op)
	}
	return retryWhileDisconnected(ctx, time.Now().Add(reconnectTimeout), func() memberResult {
		return r.groups.runOnMember(ctx, r.result.Name, op, !dryRun)
	})
}

// followUp patches the fields that a create or a server-side apply could not restore. a is the result of that write.
func (r memberRestorer) followUp(c rollback.Change, d rollback.Decision, a memberResult) memberResult {
	written, err := a.decodeObject()
	if err != nil {
		return memberResult{err: err}
	}
	for current, attempt := written, 1; ; attempt++ {
		target, ok := d.FollowUpTarget(written, current)
		if !ok {
			return memberResult{err: errors.New("it was changed during the rollback")}
		}
		op := c.PatchOperation(current, target)
		if op == nil {
			return successResult(r.result.Name)
		}
		if a = r.write(op, false); !a.failedWith("Conflict") || attempt == maxRestoreAttempts {
			return a
		}
		if current, a = r.read(r.writeCtx, c); !a.ok() {
			return a
		}
	}
}

// checkDependents returns a decision with a reason if other objects need a live object that would be deleted.
func (r memberRestorer) checkDependents(ctx context.Context, c rollback.Change, live plan.Object) (rollback.Decision,
	memberResult) {
	success := successResult(r.result.Name)
	// A custom resource that stays may use the created objects in a way that only its operator knows.
	if i := slices.IndexFunc(r.result.Objects, func(o rollback.ObjectResult) bool {
		return o.State == rollback.Kept && !o.Ref.IsNativeKind()
	}); i >= 0 && c.IsCreation() && c.IsUsedByPods() {
		return rollback.Decision{State: rollback.Kept, Reason: r.result.Objects[i].Ref.String() + " may use it"},
			success
	}
	for _, kind := range c.DependentKinds() {
		others, a := r.groups.listObjects(ctx, r.result.Name, plan.Ref{Kind: kind, Namespace: live.Ref().Namespace}, "")
		// Ignore a kind that the account cannot list, unless its objects could hold data.
		if !a.ok() && (!a.failedWith("Forbidden") || kind == "persistentVolumeClaim") {
			return rollback.Decision{}, a
		}
		others = slices.DeleteFunc(others, func(o plan.Object) bool { // In a dry run, these still have the change.
			return r.DryRun && slices.Contains([]rollback.ObjectState{rollback.Restored, rollback.Removed},
				r.stateOf(o.Ref()))
		})
		switch reason := rollback.ReasonToKeep(live, others); {
		case reason == "":
		case c.IsCreation():
			return rollback.Decision{State: rollback.Kept, Reason: reason}, success
		default:
			return rollback.Decision{State: rollback.Failed, Reason: reason}, success
		}
	}
	return rollback.Decision{}, success
}
