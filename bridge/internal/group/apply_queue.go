package group

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
)

// This file makes the Apply actions of a rollout wait for capacity.

// applyQueueTimeout is how long an Apply waits for capacity before it returns to the state machine, which may have to
// verify the earlier waves again.
const applyQueueTimeout = 5 * time.Second

// applyQueue admits the Apply actions of one execution. An Apply is admitted as a whole, before it asks whether it may
// change its member. Otherwise, the rollout could be aborted or lose its lease while the change waits for capacity.
type applyQueue struct {
	groups *Groups
	// waitCtx ends the waits of all Apply actions when the rollout stops or is suspended.
	waitCtx     context.Context
	cancelWaits context.CancelFunc
}

// newApplyQueue counts a rollout as running until the caller calls done.
func (g *Groups) newApplyQueue(ctx context.Context) (_ *applyQueue, done func()) {
	q := &applyQueue{groups: g}
	q.waitCtx, q.cancelWaits = context.WithCancel(ctx)
	g.capacity.runningRollouts.Add(1)
	g.capacity.burst.Add(1)
	return q, func() {
		q.cancelWaits()
		g.capacity.runningRollouts.Add(-1)
		g.capacity.burst.Add(-1)
	}
}

// run calls apply when the member has capacity. If the wait ends first, it returns rollout.Deferred.
func (q *applyQueue) run(ctx context.Context, member string,
	apply func(context.Context) rollout.Result) rollout.Result {
	waitCtx, cancel := context.WithTimeout(q.waitCtx, applyQueueTimeout)
	defer cancel()
	queue := q.groups.capacity.operations
	request := q.groups.admissionRequest(ctx, queue, member)
	// Use a separate flow, so that the changes and the health checks of one wave do not delay each other.
	request.Flow += " apply"
	limited := request
	limited.MaxPerAccount = applyShareOf(request.MaxPerAccount)
	releaseApply, err := q.groups.capacity.applies.Acquire(waitCtx, limited)
	if err != nil {
		return rollout.Result{Code: rollout.Deferred}
	}
	defer releaseApply()
	release, err := queue.Acquire(waitCtx, request)
	if err != nil {
		return rollout.Result{Code: rollout.Deferred}
	}
	defer release()
	// The reads before and after a change repeat the read of the dry run, which the history already has.
	return apply(call.WithRepeatedRead(context.WithValue(ctx, admittedKey{}, member)))
}
