package group

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollback"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file searches a namespace for the objects that need an object that a rollback would delete.

const (
	// maxSmallListBytes is the size up to which all members may hold a list at the same time.
	maxSmallListBytes = 256 << 10
	// maxLargeLists limits the larger lists that all rollbacks of a bridge hold at the same time.
	maxLargeLists = 4
)

// checkDependents returns a decision with a reason if other objects need a live object that would be deleted.
func (r memberRestorer) checkDependents(ctx context.Context, c rollback.Change, live plan.Object) (rollback.Decision,
	memberResult) {
	success, state := successResult(r.result.Name), rollback.Failed
	if c.IsCreation() {
		state = rollback.Kept
	}
	// A custom resource that stays may use the created objects in a way that only its operator knows.
	if i := slices.IndexFunc(r.result.Objects, func(o rollback.ObjectResult) bool {
		return o.State == rollback.Kept && !o.Ref.IsNativeKind()
	}); i >= 0 && c.IsCreation() && c.IsUsedByPods() {
		return rollback.Decision{State: state, Reason: r.result.Objects[i].Ref.String() + " may use it"}, success
	}
	for _, kind := range c.DependentKinds() {
		switch reason, result := r.findDependent(ctx, kind, live); {
		case errors.Is(result.err, errOutputTooLong):
			return rollback.Decision{State: state,
				Reason: "the " + kind + " list of its namespace is too large to check for dependents"}, success
		case result.failedWith("Forbidden") && kind != "persistentVolumeClaim":
			// Ignore a kind that the account cannot list, unless its objects could hold data.
		case !result.ok():
			return rollback.Decision{}, result
		case reason != "":
			return rollback.Decision{State: state, Reason: reason}, success
		}
	}
	return rollback.Decision{}, success
}

// findDependent returns why an object of a kind needs a live object, or "".
func (r memberRestorer) findDependent(ctx context.Context, kind string, live plan.Object) (string, memberResult) {
	result := r.listNamespace(ctx, kind, live.Ref().Namespace, maxSmallListBytes)
	if result.truncated {
		select {
		case r.groups.capacity.rollbackListSlots <- struct{}{}:
			defer func() { <-r.groups.capacity.rollbackListSlots }()
		case <-ctx.Done():
			return "", memberResult{err: ctx.Err()}
		}
		result = r.listNamespace(ctx, kind, live.Ref().Namespace, limits.ObjectBytes)
	}
	var list struct{ Items []json.RawMessage }
	switch {
	case result.isNotFound():
		return "", successResult(r.result.Name)
	case !result.ok():
		return "", result
	case result.truncated:
		return "", memberResult{err: errOutputTooLong}
	case json.Unmarshal(result.output, &list) != nil:
		return "", memberResult{err: errNotAnObject}
	}
	for _, item := range list.Items { // Decode one item at a time, because a decoded list is many times larger.
		other, err := plan.Decode(item)
		if err != nil {
			return "", memberResult{err: errNotAnObject}
		}
		// In a dry run, the objects that count as rolled back still have the change.
		if state := r.stateOf(other.Ref()); r.DryRun && (state == rollback.Restored || state == rollback.Removed) {
			continue
		}
		if reason := rollback.ReasonToKeep(live, []plan.Object{other}); reason != "" {
			return reason, successResult(r.result.Name)
		}
	}
	return "", successResult(r.result.Name)
}

func (r memberRestorer) listNamespace(ctx context.Context, kind, namespace string, maxBytes int64) memberResult {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	op := &linkv1.Operation{Caller: callerOf(ctx), Operation: &linkv1.Operation_List{List: &linkv1.List{
		Kinds: []string{kind}, Namespace: namespace}}}
	return retryWhileDisconnected(ctx, time.Now().Add(reconnectTimeout), func() memberResult {
		return r.groups.runOnMemberWithBuffer(ctx, r.result.Name, op, false,
			&limitedBuffer{sharedByteCount: new(atomic.Int64), maxBytes: maxBytes})
	})
}
