package group

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// desiredStateTTL is how long the desired state keeps a superseded version, and the objects of a group that no
	// longer exists, after their last deploy.
	desiredStateTTL = 90 * 24 * time.Hour
	// maxObjectKeyLength is the width of the database column that stores an object's key. A name has at most 253
	// characters, and a namespace has at most 63.
	maxObjectKeyLength = 400
)

// DesiredStateStore stores the last deployed manifest of each object of a group, which Sync applies. It is implemented
// by store.Store.
type DesiredStateStore interface {
	PutGroupObject(ctx context.Context, o store.GroupObject) error
	AddOutdatedGroupObject(ctx context.Context, o store.GroupObject) error
	ScaleGroupObject(ctx context.Context, group, object string, replicas int32) error
	MarkGroupObjectStale(ctx context.Context, group, object string) error
	DeleteGroupObject(ctx context.Context, group, object string) error
	IsGroupObjectCurrent(ctx context.Context, group, object string) (bool, error)
	GroupObjects(ctx context.Context, group string, limit int) ([]store.GroupObject, error)
	PruneGroupObjects(ctx context.Context, age time.Duration, limit int, activeGroups ...string) error
	FindGroupObjects(ctx context.Context, group string, keys []string) ([]store.GroupObject, error)
	RestoreGroupObject(ctx context.Context, o store.GroupObject) error
}

// DesiredState reads and writes the last deployed manifests of all groups.
type DesiredState struct {
	DesiredStateStore

	Encrypter Encrypter
	Directory *Directory
	Journal   *Journal
	Log       *slog.Logger
}

func desiredStateEncryptionContext(group, object string) string {
	return store.GroupObjectSecretPrefix + group + "/" + object
}

// updateDesiredState keeps the group's desired state in step with a rollout. When the first wave starts, it marks the
// rollout's objects as outdated. When the rollout succeeds, it stores their new manifests.
//
// updateDesiredState is idempotent and runs before each journal write. A rollout therefore cannot start or succeed
// until the desired state is updated.
func (s *saver) updateDesiredState(ctx context.Context, state rollout.State) error {
	if s.isSync || state.StartedWaveCount == 0 {
		return nil
	}
	i := slices.IndexFunc(state.Members, func(m rollout.Member) bool {
		return m.Changed && m.Phase != rollout.Failed && !s.plans[m.Name].planningFailed()
	})
	var steps []plan.Step
	if i >= 0 {
		steps = s.plans[state.Members[i].Name].Steps
	}
	s.mu.Lock()
	outdated := s.detail.ObjectsMarkedOutdated
	s.mu.Unlock()
	update := s.DesiredState.newUpdate(s.planSet, s.lease.Row.User)
	// A restart, pause or resume leaves the stored manifest valid.
	keepsManifest := len(steps) == 1 && (steps[0].Op.GetRolloutRestart() != nil ||
		steps[0].Op.GetRolloutPause() != nil || steps[0].Op.GetRolloutResume() != nil)
	if !outdated && !keepsManifest {
		wasCurrent, err := update.markOutdated(ctx, steps, s.claimedObjects())
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.detail.ObjectsMarkedOutdated, s.detail.ObjectWasUpToDate = true, wasCurrent
		s.mu.Unlock()
	}
	if !state.Outcome.Succeeded() {
		return nil
	}
	// Write a heartbeat first, so that a newer rollout keeps waiting for this rollout. If a newer rollout has already
	// requested a stop, store nothing, because its desired state takes precedence.
	if err := s.writeJournal(ctx, rollout.Save{}); err != nil {
		return err
	}
	if signals, err := s.Journal.RolloutSignals(ctx, s.id); err != nil || signals.StopReason != "" {
		return err
	}
	s.mu.Lock()
	deleted, wasCurrent := slices.Sorted(maps.Keys(s.detail.DeletedObjects)), s.detail.ObjectWasUpToDate
	s.mu.Unlock()
	return update.storeDesiredState(ctx, state, steps, deleted, wasCurrent)
}

// desiredUpdate writes the changes of one rollout to the desired state.
type desiredUpdate struct {
	*planSet

	state *DesiredState
	user  string
}

// newUpdate returns the update for a user's rollout of the given plans.
func (s *DesiredState) newUpdate(plans *planSet, user string) *desiredUpdate {
	return &desiredUpdate{planSet: plans, state: s, user: user}
}

// markOutdated marks every object that the rollout changes as outdated. If the rollout is a scale, it reports whether
// the object was up to date.
func (u *desiredUpdate) markOutdated(ctx context.Context, steps []plan.Step,
	claims map[string]string) (wasCurrent bool, err error) {
	if len(steps) == 1 && steps[0].Op.GetScale() != nil {
		if wasCurrent, err = u.state.IsGroupObjectCurrent(ctx, u.spec.Name,
			steps[0].Ref.Key()); err != nil {
			return false, err
		}
	}
	for _, key := range slices.Sorted(maps.Keys(desiredStateKeys(claims))) {
		if err := u.state.MarkGroupObjectStale(ctx, u.spec.Name, key); err != nil {
			return false, err
		}
	}
	return wasCurrent, u.addOutdatedObjects(ctx)
}

// addOutdatedObjects adds the objects that the rollout deploys for the first time to the desired state, as outdated. A
// drift check therefore reports them even if their manifests are never stored.
func (u *desiredUpdate) addOutdatedObjects(ctx context.Context) error {
	added := map[string]bool{}
	for _, member := range u.members {
		p := u.plans[member].Plan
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

// storeDesiredState writes the changes of a successful rollout to the desired state. An object that was patched or
// rolled back stays outdated. deleted has the keys of the deleted objects, and wasCurrent is the result of
// markOutdated.
func (u *desiredUpdate) storeDesiredState(ctx context.Context, state rollout.State, steps []plan.Step,
	deleted []string, wasCurrent bool) error {
	for _, key := range deleted {
		if err := u.state.DeleteGroupObject(ctx, u.spec.Name, key); err != nil {
			return err
		}
	}
	for _, step := range steps {
		var err error
		switch key := step.Ref.Key(); {
		case step.Op.GetScale() != nil && wasCurrent:
			err = u.state.ScaleGroupObject(ctx, u.spec.Name, key, step.Op.GetScale().GetReplicas())
		case step.Manifest != nil && step.Op.GetCreate() == nil && !step.Ref.IsJobOrPod() &&
			len(key) <= maxObjectKeyLength:
			var hasValues bool
			if hasValues, err = u.mayHaveSelectorValues(ctx, steps, step); err == nil && !hasValues {
				err = u.storeManifest(ctx, state, key, step)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// storeManifest stores a step's operation in the desired state.
func (u *desiredUpdate) storeManifest(ctx context.Context, state rollout.State, key string, step plan.Step) error {
	op, isTemplate, err := u.desiredOperation(state, step)
	if op == nil || err != nil {
		return err
	}
	op = proto.CloneOf(op)
	if op.Caller = nil; isTemplate {
		op = wrapTemplate(op)
	}
	row, err := u.newDesiredRow(key, op)
	if err != nil {
		return err
	}
	return u.state.PutGroupObject(ctx, row)
}

// newDesiredRow returns the row that stores an operation. The operation is encrypted, because it may contain a Secret.
func (u *desiredUpdate) newDesiredRow(key string, op *linkv1.Operation) (store.GroupObject, error) {
	row := store.GroupObject{Group: u.spec.Name, Object: key, User: u.user}
	content, err := proto.Marshal(op)
	if err == nil {
		row.EncryptedManifest, err = u.state.Encrypter.Encrypt(desiredStateEncryptionContext(row.Group, key), content)
	}
	return row, err
}
