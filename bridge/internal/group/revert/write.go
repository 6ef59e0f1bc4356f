package revert

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file sends the writes that carry out a decision about one object.

// writeTimeout limits one write, including the wait for the deletion of an object that is recreated.
const writeTimeout = 3 * time.Minute

// writeIfAllowed waits for capacity, and then calls write if the rollback may still change the object. In the other
// order, the rollback could be stopped or lose its lease during the wait. A stop does not cancel the context of write.
func (r *memberReverter) writeIfAllowed(ctx context.Context, c rollback.Change,
	write func(context.Context) member.Result) member.Result {
	admitted, release, err := r.client.Admit(ctx, r.result.Name)
	if err != nil {
		return member.Result{Err: err}
	}
	defer release()
	if err := r.prepareWrite(ctx); err != nil {
		return member.Result{Err: err}
	}
	if reason := r.accessProblem(ctx, c); reason.ReasonCode != "" {
		return member.Result{Err: reason.ReasonCode.Wrap(errors.New(reason.Reason))}
	}
	defer func(original member.Client) { r.client = original }(r.client)
	r.client = admitted
	return write(r.writeCtx)
}

// prepareWrite waits until the journal and the desired state are ready for a write.
func (r *memberReverter) prepareWrite(ctx context.Context) (err error) {
	if r.DryRun {
		return nil
	}
	for range maxAttempts {
		if err := r.awaitLease(ctx); err != nil {
			return err
		}
		err = r.markDesiredStateOutdated(ctx)
		if err == nil {
			return r.awaitLease(ctx)
		}
		_ = backoff.Sleep(ctx, member.RetryInterval) // awaitLease checks ctx.
	}
	return err
}

// applyDecision sends the writes of a decision, and returns the first failure.
func (r *memberReverter) applyDecision(ctx context.Context, c rollback.Change, d rollback.Decision,
	live kube.Object, deletion *deletion) member.Result {
	switch d.Action {
	case rollback.Remove:
		result := deletion.deleteRoot(ctx)
		if !result.OK() {
			return result
		}
		return deletion.deleteDependents(ctx)
	case rollback.Update:
		return r.update(ctx, c, d, live)
	case rollback.Recreate:
		return r.recreate(ctx, c, d, deletion)
	default:
		result := r.sendWrite(ctx, c.CreateOperation(), r.DryRun)
		return r.completeWrite(ctx, c, d, result)
	}
}

func (r *memberReverter) update(ctx context.Context, c rollback.Change, d rollback.Decision,
	live kube.Object) member.Result {
	op := c.UpdateOperation(live, d.Target)
	if op == nil {
		return member.Success(r.result.Name)
	}
	result := r.sendWrite(ctx, op, r.DryRun)
	if op.GetPatch() != nil {
		return result // A patch leaves no fields to revert.
	}
	return r.completeWrite(ctx, c, d, result)
}

// recreate deletes the rollout's object, and creates the previous one.
func (r *memberReverter) recreate(ctx context.Context, c rollback.Change, d rollback.Decision,
	deletion *deletion) member.Result {
	// Validate the previous object first, so that the member is not left without either object.
	result := r.sendWrite(ctx, c.CreateOperation(), true)
	if !result.OK() && !isCausedByLiveObject(c, result) {
		return result
	}
	result = deletion.deleteRoot(ctx)
	if !result.OK() {
		return result
	}
	dependents := deletion.deleteDependents(ctx)
	if r.DryRun {
		return dependents
	}

	// Create the previous object even if dependents remain, for the same reason.
	result = r.sendFollowUpWrite(ctx, c.CreateOperation())
	result = r.completeWrite(ctx, c, d, result)
	if !result.OK() {
		return result
	}
	return dependents
}

// isCausedByLiveObject reports whether the dry run of a create may have failed only because the object still exists.
func isCausedByLiveObject(c rollback.Change, result member.Result) bool {
	if result.FailedWith("AlreadyExists") {
		return true // The API server checks the name only after validation and admission.
	}
	return c.Ref.HasKind("service") && result.FailedWith("Invalid") // Its address is still in use.
}

// completeWrite patches the remaining fields after a successful create or server-side apply, whose result it takes.
func (r *memberReverter) completeWrite(ctx context.Context, c rollback.Change, d rollback.Decision,
	written member.Result) member.Result {
	if !written.OK() || r.DryRun {
		return written
	}
	patched := r.patchRemainingFields(ctx, c, d, written)
	if !patched.OK() {
		return patched
	}
	return member.Success(r.result.Name)
}

// sendWrite does not wait for a disconnected agent, because the rollback may be stopped in the meantime.
func (r *memberReverter) sendWrite(ctx context.Context, op *linkv1.Operation, dryRun bool) member.Result {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	op.Caller = member.CallerOf(ctx)
	if dryRun {
		return r.client.Read(ctx, r.result.Name, plan.AsDryRun(op))
	}
	return r.client.Write(ctx, r.result.Name, op, "")
}

// sendFollowUpWrite sends a write that completes an earlier write of the same object. It waits for the agent.
func (r *memberReverter) sendFollowUpWrite(ctx context.Context, op *linkv1.Operation) member.Result {
	return r.client.Retry(ctx, func(int) member.Result { return r.sendWrite(ctx, op, false) })
}

// patchRemainingFields patches the fields that a create or a server-side apply could not revert. result is the result
// of that write.
func (r *memberReverter) patchRemainingFields(ctx context.Context, c rollback.Change, d rollback.Decision,
	result member.Result) member.Result {
	written, err := result.DecodeObject()
	if err != nil {
		return member.Result{Err: err}
	}

	current := written
	for attempt := 1; ; attempt++ {
		target, ok := d.FollowUpTarget(written, current)
		if !ok {
			err := errors.New("it was changed during the rollback")
			return member.Result{Err: reasoncode.ConcurrentChange.Wrap(err)}
		}
		op := c.PatchOperation(current, target)
		if op == nil {
			return member.Success(r.result.Name)
		}

		result = r.sendFollowUpWrite(ctx, op)
		if !result.IsStale() || attempt == maxAttempts {
			return result
		}
		current, result = r.readLiveObject(ctx, c)
		if !result.OK() {
			return result
		}
	}
}
