package desired

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Update writes the changes of one rollout to the desired state. Each of its methods writes in one transaction.
type Update struct {
	*planset.Set

	State           *State
	RolloutID, User string
	Action          history.Action
	Rollout         rollout.State
	// Detail must not change while the Update is in use.
	Detail journal.Detail
}

// keys returns the keys of the objects that the rollout may change.
func (u *Update) keys() []string {
	return slices.Sorted(maps.Keys(history.ManifestKeys(u.Detail.WriteSet)))
}

// mayChange is false for a manifest without a namespace that is known to be in another namespace than the written
// object.
func (u *Update) mayChange(tx transaction, key string) bool {
	if _, isInWriteSet := u.Detail.WriteSet[key]; isInWriteSet || tx.releaseOf(key).LiveNamespace == nil {
		return true
	}
	_, isInWriteSet := u.Detail.WriteSet[tx.resolveKey(key)]
	return isInWriteSet
}

// deployedSteps returns a step for each object whose manifest belongs in the desired state, by key.
func (u *Update) deployedSteps() map[string]plan.Step {
	steps := map[string]plan.Step{}
	for _, p := range u.Plans {
		if p.PlanningFailed() {
			continue
		}
		for _, step := range p.Steps {
			if isStorable(step) {
				steps[step.Ref.Key()] = step
			}
		}
	}
	return steps
}

// isStorable reports whether a step deploys an object that belongs in the desired state.
func isStorable(step plan.Step) bool {
	if step.Manifest == nil {
		return false
	}
	if step.Ref.IsJobOrPod() {
		return false // A sync would repeat its work.
	}
	if len(step.Ref.Key()) > maxObjectKeyLength {
		return false
	}
	hasGeneratedName := step.Op.GetCreate() != nil && step.Manifest.NestedObject("metadata")["generateName"] != nil
	return !hasGeneratedName
}

// MarkOutdated marks every object that the rollout changes as outdated. It also adds the new objects, so that a drift
// check reports them even if their manifests are never stored.
func (u *Update) MarkOutdated(ctx context.Context) error {
	keys := u.keys()
	steps := u.deployedSteps()
	return u.State.update(ctx, u.Spec.Name, keys, func(tx transaction) (err error) {
		for key, step := range steps {
			if _, exists := tx.Objects[key]; !exists {
				op, opErr := identityOperation(step)
				err = cmp.Or(err, opErr, tx.putRelease(store.GroupObject{Object: key, User: u.User}, release{op: op}))
			}
			tx.edit(key, func(row *store.GroupObject) { row.AppliedAt = tx.UpdatedAt })
		}

		for _, key := range keys {
			if u.mayChange(tx, key) {
				tx.markOutdated(key)
			}
		}
		return err
	})
}

// identityOperation returns an apply whose manifest only identifies a step's object and its version. It is never sent,
// but bridges of every release decode the operation of an outdated object.
func identityOperation(step plan.Step) (*linkv1.Operation, error) {
	metadata := map[string]any{"name": step.Ref.Name, "namespace": step.Ref.Namespace}
	if step.Manifest.IsVersioned() {
		const name = "artifact.spinnaker.io/name"
		const version = "artifact.spinnaker.io/version"
		metadata["annotations"] = map[string]any{
			name: step.Manifest.Annotation(name), version: step.Manifest.Annotation(version),
		}
	}
	return plan.WithManifest(&linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{}}},
		kube.Object{"apiVersion": step.Manifest["apiVersion"], "kind": step.Manifest["kind"], "metadata": metadata})
}
