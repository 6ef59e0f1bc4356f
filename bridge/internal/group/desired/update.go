package desired

import (
	"context"
	"errors"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Update writes the changes of one rollout to the desired state.
type Update struct {
	*planset.Set

	state *State
	user  string
	// failedStages has the failures that Commit has kept for RecordDeliveries, by key.
	failedStages map[string][]delivery.FailedStage
}

// NewUpdate returns the update for a user's rollout of the given plans.
func (s *State) NewUpdate(plans *planset.Set, user string) *Update {
	return &Update{Set: plans, state: s, user: user, failedStages: map[string][]delivery.FailedStage{}}
}

// MarkOutdated marks every object that the rollout changes as outdated.
func (u *Update) MarkOutdated(ctx context.Context, claims map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(Keys(claims))) {
		if err := u.state.MarkGroupObjectStale(ctx, u.Spec.Name, key); err != nil {
			return err
		}
	}
	return u.addOutdatedObjects(ctx)
}

// addOutdatedObjects adds the objects that the rollout deploys for the first time to the desired state, as outdated. A
// drift check therefore reports them even if their manifests are never stored.
func (u *Update) addOutdatedObjects(ctx context.Context) error {
	added := map[string]bool{}
	for _, member := range u.Members {
		p := u.Plans[member].Plan
		if p == nil {
			continue
		}
		for _, step := range p.Steps {
			key := step.Ref.Key()
			if step.Manifest == nil || added[key] || step.Ref.IsJobOrPod() || len(key) > maxObjectKeyLength ||
				step.Manifest.NestedObject("metadata")["generateName"] != nil {
				continue
			}
			added[key] = true
			op, err := identityOperation(step)
			if err != nil {
				return err
			}
			row, err := u.newDesiredRow(key, op)
			if err != nil {
				return err
			}
			if err := u.state.AddOutdatedGroupObject(ctx, row); err != nil {
				return err
			}
		}
	}
	return nil
}

// identityOperation returns an apply whose manifest only identifies a step's object and its version. It is never sent,
// but bridges of every release decode the operation of an outdated object.
func identityOperation(step plan.Step) (*linkv1.Operation, error) {
	metadata := map[string]any{"name": step.Ref.Name, "namespace": step.Ref.Namespace}
	if step.Manifest.IsVersioned() {
		const name, version = "artifact.spinnaker.io/name", "artifact.spinnaker.io/version"
		metadata["annotations"] = map[string]any{
			name: step.Manifest.Annotation(name), version: step.Manifest.Annotation(version),
		}
	}
	return plan.WithManifest(&linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{}}},
		plan.Object{"apiVersion": step.Manifest["apiVersion"], "kind": step.Manifest["kind"], "metadata": metadata})
}

// Commit writes the changes of a successful rollout to the desired state. An object that was patched or
// rolled back stays outdated. deleted has the keys of the deleted objects.
func (u *Update) Commit(ctx context.Context, rolloutID string, state rollout.State, steps []plan.Step,
	claims map[string]string, deleted []string) error {
	for _, key := range deleted {
		if err := u.state.DeleteGroupObject(ctx, u.Spec.Name, key); err != nil {
			return err
		}
	}
	record, err := u.state.LoadDeliveries(ctx, u.Spec.Name)
	if err != nil {
		return err
	}
	releases := u.newReleaseBuilder(ctx, rolloutID, state, steps)
	for _, step := range steps {
		var err error
		switch key := step.Ref.Key(); {
		case step.Op.GetScale() != nil && len(steps) == 1:
			err = u.storeReplicas(ctx, claims, step)
		case step.Manifest != nil && step.Op.GetCreate() == nil && !step.Ref.IsJobOrPod() &&
			len(key) <= maxObjectKeyLength:
			var hasValues bool
			if hasValues, err = u.mayHaveSelectorValues(ctx, steps, step); err == nil && !hasValues {
				err = u.storeManifest(ctx, state, releases, record, step)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// storeReplicas stores the result of a scale. A manifest without a namespace is probably in the default namespace.
func (u *Update) storeReplicas(ctx context.Context, claims map[string]string, step plan.Step) (err error) {
	for key := range Keys(claims) {
		if _, isClaimed := claims[key]; isClaimed || step.Ref.Namespace == "default" {
			err = errors.Join(err,
				u.state.ScaleGroupObject(ctx, u.Spec.Name, key, new(step.Op.GetScale().GetReplicas())))
		}
	}
	return err
}

// storeManifest stores a step's operation in the desired state.
func (u *Update) storeManifest(ctx context.Context, state rollout.State, releases releaseBuilder,
	record *delivery.Record, step plan.Step) error {
	step, isTemplate, err := u.desiredStep(state, step)
	if step.Op == nil || err != nil {
		return err
	}
	op := proto.CloneOf(step.Op)
	if op.Caller = nil; isTemplate {
		op = wrapTemplate(op)
	}
	r, err := releases.releaseOf(step)
	if err == nil {
		r.Later, err = releases.keepFailedStages(ctx, record, step)
	}
	if err = errors.Join(err, r.attachTo(op)); err != nil {
		return err
	}
	row, err := u.newDesiredRow(step.Ref.Key(), op)
	if err != nil {
		return err
	}
	return u.state.PutGroupObject(ctx, row)
}

// newDesiredRow returns the row that stores an operation.
func (u *Update) newDesiredRow(key string, op *linkv1.Operation) (store.GroupObject, error) {
	encrypted, err := u.state.encryptOperation(encryptionContext(u.Spec.Name, key), op)
	return store.GroupObject{Group: u.Spec.Name, Object: key, User: u.user, EncryptedManifest: encrypted}, err
}
