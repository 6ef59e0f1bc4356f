package restore

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollback"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file reads the other objects on which a decision about an object depends.

// checkUsers returns a decision with a reason if a workload may need a live object that would be removed.
func (r *memberRestorer) checkUsers(ctx context.Context, c rollback.Change, live plan.Object) (rollback.Decision,
	member.Result) {
	success, ref := member.Success(r.result.Name), live.Ref()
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
		switch result := r.client.VisitObjects(ctx, r.result.Name, ref.Namespace, rollback.Query{Kind: kind}, visit); {
		case !result.OK():
			return r.keepAfterFailure(ctx, "cannot check whether a "+kind+" uses it", result)
		case user != "":
			return rollback.Keep(user + " uses it"), success
		}
	}
	return rollback.Decision{}, success
}

// checkOwners returns a decision with a reason if restoring an object would make the garbage collector delete it.
func (r *memberRestorer) checkOwners(ctx context.Context,
	owners []rollback.Identity) (rollback.Decision, member.Result) {
	for _, owner := range owners {
		live, result := r.client.GetObjectWithRetry(ctx, time.Now().Add(member.ReconnectTimeout), r.result.Name,
			owner.Ref)
		if !result.OK() || !owner.IsAlive(live) {
			return rollback.Decision{State: rollback.Failed, ReasonCode: reasoncode.NotRestorable,
				Reason: "its previous owner, " + owner.Ref.String() +
					", was deleted, so Kubernetes could delete the restored resource"}, result
		}
	}
	return rollback.Decision{}, member.Success(r.result.Name)
}

// keepAfterFailure returns the decision to keep an object whose check has failed. It returns the failure instead if the
// rollback cannot continue in the member.
func (r *memberRestorer) keepAfterFailure(ctx context.Context, problem string, result member.Result) (rollback.Decision,
	member.Result) {
	if result.IsDisconnected() || ctx.Err() != nil {
		return rollback.Decision{}, result
	}
	return rollback.KeepUnverified(problem + ": " + result.ToProblem(nil, false).Reason), member.Success(r.result.Name)
}
