package revert

import (
	"context"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file reads the other objects on which a decision about an object depends.

// checkUsers returns a decision with a reason if a workload may need a live object that would be removed.
func (r *memberReverter) checkUsers(ctx context.Context, c rollback.Change, live kube.Object) (rollback.Decision,
	member.Result) {
	ref := live.Ref()
	if c.IsCreation() && ref.HasKind("service") {
		return r.checkCallers(ctx, ref)
	}

	// A custom resource that stays may use the created objects in a way that only its operator knows.
	success := member.Success(r.result.Name)
	i := slices.IndexFunc(r.result.Objects, isKeptCustomResource)
	if i >= 0 && c.IsCreation() && c.IsUsedByPods() {
		return rollback.Keep(r.result.Objects[i].Ref.String() + " may use it"), success
	}

	for _, kind := range c.UserKinds() {
		user := ""
		visit := func(o kube.Object) {
			if user == "" && rollback.Uses(r.predict(o), ref) {
				user = o.Ref().String()
			}
		}
		result := r.client.VisitObjects(ctx, r.result.Name, ref.Namespace, rollback.Query{Kind: kind}, visit)
		if !result.OK() {
			return r.keepAfterFailure(ctx, "cannot check whether a "+kind+" uses it", result)
		}
		if user != "" {
			return rollback.Keep(user + " uses it"), success
		}
	}
	return rollback.Decision{}, success
}

func isKeptCustomResource(o rollback.ObjectResult) bool {
	return o.State == rollback.Kept && !o.IsDependent && strings.Contains(kube.NormalizeKind(o.Ref.Kind), ".")
}

// checkOwners returns a decision with a reason if reverting an object would make the garbage collector delete it.
func (r *memberReverter) checkOwners(ctx context.Context,
	owners []rollback.Identity) (rollback.Decision, member.Result) {
	for _, owner := range owners {
		live, result := r.client.Get(ctx, r.result.Name, owner.Ref)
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
func (r *memberReverter) keepAfterFailure(ctx context.Context, problem string, result member.Result) (rollback.Decision,
	member.Result) {
	if result.IsTemporary() || ctx.Err() != nil {
		return rollback.Decision{}, result
	}
	return rollback.KeepUnverified(problem + ": " + result.ToProblem(nil, false).Reason), member.Success(r.result.Name)
}

// checkReferences returns a decision with a reason if a reverted workload would need configuration that is gone.
func (r *memberReverter) checkReferences(ctx context.Context, c rollback.Change,
	target, live kube.Object) rollback.Decision {
	if live == nil {
		return rollback.Decision{}
	}

	current := diff.RequiredConfiguration(live)
	for _, ref := range diff.RequiredConfiguration(target) {
		if slices.Contains(current, ref) {
			continue
		}
		ref.Namespace = c.Ref.Namespace
		if r.stateOf(ref) == rollback.Restored {
			continue
		}

		// The agent may not be allowed to read Secrets. The wait for the workload then finds a missing one.
		o, result := r.client.Get(ctx, r.result.Name, ref)
		if o == nil && result.OK() {
			return rollback.Decision{State: rollback.Failed, ReasonCode: reasoncode.MissingConfig,
				Reason: "its previous version needs " + ref.String() + ", which does not exist; create it first"}
		}
	}
	return rollback.Decision{}
}

// checkCallers returns a decision with a reason if the API server would keep calling a Service that is to be removed.
func (r *memberReverter) checkCallers(ctx context.Context, service kube.Ref) (d rollback.Decision, _ member.Result) {
	visit := func(o kube.Object) {
		if rollback.Calls(r.predict(o), service) {
			d = rollback.Decision{State: rollback.Failed, ReasonCode: reasoncode.InUse,
				Reason: o.Ref().String() + " calls it and would fail without it; delete or change that resource first"}
		}
	}
	queries := []rollback.Query{
		{Kind: "validatingWebhookConfiguration"}, {Kind: "mutatingWebhookConfiguration"}, {Kind: "apiService"},
	}
	for _, c := range r.changes { // The list of all CRDs is often too large.
		if c.Ref.HasKind("customResourceDefinition") && c.IsCreation() {
			queries = append(queries, rollback.Query{Kind: c.Ref.Kind, FieldSelector: "metadata.name=" + c.Ref.Name})
		}
	}
	for _, q := range queries {
		// An agent that is limited to namespaces can neither list these kinds nor install what uses them.
		result := r.client.VisitObjects(ctx, r.result.Name, "", q, visit)
		if !result.OK() && !result.FailedWith("Forbidden") && !result.IsNotFound() {
			return r.keepAfterFailure(ctx, "cannot check whether a "+q.Kind+" calls it", result)
		}
	}
	return d, member.Success(r.result.Name)
}

// predict returns a live object as the rollback has left it so far, which differs only in a dry run. It returns nil for
// a removed object.
func (r *memberReverter) predict(live kube.Object) kube.Object {
	ref := live.Ref()
	if !r.DryRun || !isReverted(r.stateOf(ref)) {
		return live
	}
	for _, c := range r.changes {
		if c.Ref == ref {
			return c.Previous()
		}
	}
	return nil
}
