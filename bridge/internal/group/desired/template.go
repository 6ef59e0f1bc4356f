package desired

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
	"github.com/fairlead/fairlead/bridge/internal/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file stores manifests with placeholders in the desired state, and substitutes them again for a member.

// wrapTemplate returns the stored form of an operation with placeholders, which is a dry run of the operation. A bridge
// that does not support substitution therefore cannot apply the placeholders to a cluster.
func wrapTemplate(op *linkv1.Operation) *linkv1.Operation { return plan.AsDryRun(op) }

// unwrapTemplate returns the operation that a stored operation represents, and whether it is a template.
func unwrapTemplate(stored *linkv1.Operation) (op *linkv1.Operation, isTemplate bool) {
	if op := stored.GetRehearsal().GetOperation(); op != nil {
		return op, true
	}
	return stored, false
}

// desiredStep returns a step of a member's plan without any values of that member. It returns the zero Step if there is
// no such step, and the object then stays outdated.
func (u *Update) desiredStep(state rollout.State, step plan.Step) (_ plan.Step, isTemplate bool, err error) {
	if u.Values == nil {
		return step, false, nil
	}
	key := step.Ref.Key()
	// Clouddriver copies fields from a member's live objects into its plan, such as the selector of a Service. Those
	// fields can hold values of that member, so store a manifest only if all members agree on it.
	var shared plan.Step
	checked := map[*plan.Plan]bool{nil: true}
	for _, m := range state.Members {
		p := u.Plans[m.Name].Unsubstituted()
		if !m.Changed || checked[p] {
			continue
		}
		checked[p] = true
		own := p.FindManifestStep(key)
		if shared.Op == nil {
			shared = own
		} else if !own.Manifest.EqualIgnoringReplicas(shared.Manifest) {
			return plan.Step{}, false, nil
		}
	}
	if u.ReplanEachWave && plan.UsesSourceCapacity(shared) {
		if shared = withReplicasOf(shared, u.NewMemberPlan.FindManifestStep(key)); shared.Op == nil {
			return plan.Step{}, false, nil
		}
		shared.Op, err = plan.WithManifest(shared.Op, shared.Manifest)
	}
	return shared, substitution.StepHasPlaceholder(shared), err
}

// mayHaveSelectorValues reports whether Clouddriver may have copied a member's values from the selector of a live
// Service into a step's manifest. The current members can agree on such a value although a later member has another.
func (u *Update) mayHaveSelectorValues(ctx context.Context, steps []plan.Step, step plan.Step) (bool, error) {
	if u.Values == nil {
		return false, nil
	}
	services := map[string]string{}
	for _, name := range diff.TrafficServices(step.Manifest) {
		key := plan.Ref{Kind: "service", Namespace: step.Ref.Namespace, Name: name}.Key()
		// Clouddriver takes the selector of a Service in the same stage from its manifest, with the placeholders.
		if (&plan.Plan{Steps: steps}).FindManifestStep(key).Op == nil {
			services[key] = ""
		}
	}
	if len(services) == 0 {
		return false, nil
	}
	rows, err := u.state.FindGroupObjects(ctx, u.Spec.Name,
		slices.Sorted(maps.Keys(Keys(services))))
	return slices.ContainsFunc(rows, func(row store.GroupObject) bool {
		service, err := u.state.Decode(ctx, u.Spec, row)
		if err != nil || row.UntrackedChangeCount > 0 {
			return true // The selector is unknown.
		}
		selector, err := json.Marshal(service.Step.Manifest.NestedObject("spec", "selector"))
		return err != nil || substitution.HasPlaceholder(selector)
	}), err
}

// withReplicasOf returns step with the spec.replicas of another step's manifest. It returns the zero Step if the other
// step has no manifest.
func withReplicasOf(step, other plan.Step) plan.Step {
	if other.Manifest == nil {
		return plan.Step{}
	}
	step.Manifest = step.Manifest.WithReplicas(0)
	spec := step.Manifest.NestedObject("spec")
	if spec["replicas"] = other.Manifest.NestedObject("spec")["replicas"]; spec["replicas"] == nil {
		delete(spec, "replicas")
	}
	return step
}
