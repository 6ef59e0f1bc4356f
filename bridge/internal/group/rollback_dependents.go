package group

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollback"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file reads the other objects on which a decision about an object depends.

const (
	// maxSmallListBytes is the size up to which all members may hold a list at the same time.
	maxSmallListBytes = 256 << 10
	// maxLargeLists limits the larger lists that all rollbacks of a bridge hold at the same time.
	maxLargeLists = 4
)

// checkUsers returns a decision with a reason if a workload may need a live object that would be removed.
func (r *memberRestorer) checkUsers(ctx context.Context, c rollback.Change, live plan.Object) (rollback.Decision,
	memberResult) {
	success, ref := successResult(r.result.Name), live.Ref()
	// A custom resource that stays may use the created objects in a way that only its operator knows.
	if i := slices.IndexFunc(r.result.Objects, func(o rollback.ObjectResult) bool {
		return o.State == rollback.Kept && !o.IsDependent && strings.Contains(plan.NormalizeKind(o.Ref.Kind), ".")
	}); i >= 0 && c.IsCreation() && c.IsUsedByPods() {
		return rollback.Keep(r.result.Objects[i].Ref.String() + " may use it"), success
	}
	for _, kind := range c.UserKinds() {
		user := ""
		visit := func(o plan.Object) {
			if user != "" || !rollback.Uses(o, ref) {
				return
			}
			// In a dry run, the objects that count as rolled back still have the change.
			if state := r.stateOf(o.Ref()); !r.DryRun || state != rollback.Restored && state != rollback.Removed {
				user = o.Ref().String()
			}
		}
		switch result := r.client.visitObjects(ctx, r.result.Name, ref.Namespace, rollback.Query{Kind: kind}, visit); {
		case !result.ok():
			return r.keepAfterFailure(ctx, "cannot check whether a "+kind+" uses it", result)
		case user != "":
			return rollback.Keep(user + " uses it"), success
		}
	}
	return rollback.Decision{}, success
}

// checkOwners returns a decision with a reason if restoring an object would make the garbage collector delete it.
func (r *memberRestorer) checkOwners(ctx context.Context,
	owners []rollback.Identity) (rollback.Decision, memberResult) {
	for _, owner := range owners {
		live, result := r.client.getObjectWithRetry(ctx, time.Now().Add(reconnectTimeout), r.result.Name, owner.Ref)
		if !result.ok() || !owner.IsAlive(live) {
			return rollback.Decision{State: rollback.Failed, Reason: "its previous owner, " + owner.Ref.String() +
				", was deleted, so Kubernetes could delete the restored resource"}, result
		}
	}
	return rollback.Decision{}, successResult(r.result.Name)
}

// keepAfterFailure returns the decision to keep an object whose check has failed. It returns the failure instead if the
// rollback cannot continue in the member.
func (r *memberRestorer) keepAfterFailure(ctx context.Context, problem string, result memberResult) (rollback.Decision,
	memberResult) {
	if result.isDisconnected() || ctx.Err() != nil {
		return rollback.Decision{}, result
	}
	return rollback.KeepUnverified(problem + ": " + result.toProblem(nil, false).Reason), successResult(r.result.Name)
}

// visitObjects calls visit for each object in a namespace that matches a query. It succeeds only if the list is
// complete. Queries name built-in kinds, so an unknown kind is a failure too.
func (c Client) visitObjects(ctx context.Context, member, namespace string, q rollback.Query,
	visit func(plan.Object)) memberResult {
	list := &linkv1.List{Kinds: []string{q.Kind}, Namespace: namespace, LabelSelector: q.LabelSelector,
		FieldSelector: q.FieldSelector}
	result := c.listWithLimit(ctx, member, list, maxSmallListBytes)
	if result.truncated {
		// Wait for capacity before the slot, because some callers already have capacity when they wait for a slot.
		c, release, err := c.admit(ctx, member)
		if err != nil {
			return memberResult{err: err}
		}
		defer release()
		select {
		case c.pool.largeListSlots <- struct{}{}:
			defer func() { <-c.pool.largeListSlots }()
		case <-ctx.Done():
			return memberResult{err: ctx.Err()}
		}
		result = c.listWithLimit(ctx, member, list, limits.ObjectBytes)
	}
	return result.visitItems(visit)
}

// visitItems calls visit for each object in the output of a list. It returns a result without the output.
func (a *memberResult) visitItems(visit func(plan.Object)) memberResult {
	var output struct{ Items []json.RawMessage }
	switch {
	case !a.ok():
		return memberResult{member: a.member, outcome: a.outcome, err: a.err, truncated: a.truncated}
	case a.truncated:
		return memberResult{err: errOutputTooLong, truncated: true}
	case json.Unmarshal(a.output, &output) != nil:
		return memberResult{err: errNotAnObject}
	}
	for _, item := range output.Items { // Decode one item at a time, because a decoded list is many times larger.
		o, err := plan.Decode(item)
		if err != nil {
			return memberResult{err: errNotAnObject}
		}
		visit(o)
	}
	return successResult(a.member)
}

func (c Client) listWithLimit(ctx context.Context, member string, list *linkv1.List, maxBytes int64) memberResult {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	op := &linkv1.Operation{Caller: callerOf(ctx), Operation: &linkv1.Operation_List{List: list}}
	return retryWhileDisconnected(ctx, time.Now().Add(reconnectTimeout), func() memberResult {
		return c.runWithBuffer(ctx, member, op,
			newBuffer(new(atomic.Int64), maxBytes))
	})
}
