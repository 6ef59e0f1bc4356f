package desired

import (
	"encoding/json"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
)

// This file stores manifests with placeholders in the desired state, and substitutes them again for a member.

// desiredStep returns a step of a member's plan without any values of that member. It returns the zero Step if there is
// no such step, and the object then stays outdated.
func (u *Update) desiredStep(step plan.Step) (_ plan.Step, isTemplate bool, err error) {
	if u.Values == nil {
		return step, false, nil
	}
	key := step.Ref.Key()
	// Clouddriver copies fields from a member's live objects into its plan, such as the selector of a Service. Those
	// fields can contain values of that member, so store a manifest only if all members agree on it.
	var shared plan.Step
	checked := map[*plan.Plan]bool{nil: true}
	for _, m := range u.Rollout.Members {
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
		initial := u.NewMemberPlan.FindManifestStep(key).Manifest
		if initial == nil {
			return plan.Step{}, false, nil
		}
		shared.Manifest = shared.Manifest.With(initial.NestedObject("spec")["replicas"], "spec", "replicas")
		shared.Op, err = plan.WithManifest(shared.Op, shared.Manifest)
	}
	return shared, substitution.StepHasPlaceholder(shared), err
}

// findSelectorSources returns the keys of the live Services from whose selectors Clouddriver may have copied a member's
// values into a step's manifest. The current members can agree on such a value although a later member has another.
func (c commit) findSelectorSources(step plan.Step) (keys []string) {
	for _, name := range diff.TrafficServices(step.Manifest) {
		key := kube.Ref{Kind: "service", Namespace: step.Ref.Namespace, Name: name}.Key()
		// Clouddriver takes the selector of a Service in the same stage from its manifest, with the placeholders.
		if c.Values != nil && c.plan.FindManifestStep(key).Op == nil {
			keys = append(keys, key, kube.Ref{Kind: "service", Name: name}.Key())
		}
	}
	return keys
}

// mayHaveSelectorValues reports whether a stored Service has a selector with placeholders, or an unknown one.
func (tx transaction) mayHaveSelectorValues(key string) bool {
	row, exists := tx.Objects[key]
	if !exists {
		return false
	}
	service := tx.releaseOf(key).manifest()
	if service == nil || row.UntrackedChangeCount > 0 {
		return true
	}
	selector, err := json.Marshal(service.NestedObject("spec", "selector"))
	return err != nil || substitution.HasPlaceholder(selector)
}
