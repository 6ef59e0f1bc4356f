package group

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

const (
	// desiredStateTTL is how long an object stays in the desired state after its last deploy.
	desiredStateTTL = 90 * 24 * time.Hour
	// maxObjectKeyLength is the width of the database column that stores an object's key. A name has at most 253
	// characters, and a namespace has at most 63.
	maxObjectKeyLength = 400
)

// DesiredStateStore stores the last deployed manifest of each object of a group, which Sync applies. It is implemented
// by store.Store.
type DesiredStateStore interface {
	PutGroupObject(ctx context.Context, o store.GroupObject) error
	ScaleGroupObject(ctx context.Context, group, object string, replicas int32) error
	MarkGroupObjectStale(ctx context.Context, group, object string) error
	DeleteGroupObject(ctx context.Context, group, object string) error
	IsGroupObjectCurrent(ctx context.Context, group, object string) (bool, error)
	GroupObjects(ctx context.Context, group string, limit int) ([]store.GroupObject, error)
	PruneGroupObjects(ctx context.Context, age time.Duration, limit int) error
}

func desiredStateEncryptionContext(group, object string) string {
	return store.GroupObjectSecretPrefix + group + "/" + object
}

// updateDesiredState keeps the group's desired state in step with a rollout. When the first wave starts, it marks the
// rollout's objects as outdated. When the rollout succeeds, it stores their new manifests.
//
// updateDesiredState is idempotent and runs before each journal write. A rollout therefore cannot start or succeed
// until the desired state is updated.
func (e *execution) updateDesiredState(ctx context.Context, state rollout.State) error {
	if e.isSync || state.StartedWaveCount == 0 {
		return nil
	}
	i := slices.IndexFunc(state.Members, func(m rollout.Member) bool {
		return m.Changed && m.Phase != rollout.Failed && !e.plans[m.Name].planningFailed()
	})
	var steps []plan.Step
	if i >= 0 {
		steps = e.plans[state.Members[i].Name].Steps
	}
	e.mu.Lock()
	outdated := e.detail.ObjectsMarkedOutdated
	e.mu.Unlock()
	if !outdated {
		if err := e.markOutdated(ctx, steps); err != nil {
			return err
		}
	}
	if !state.Outcome.Succeeded() {
		return nil
	}
	// Write a heartbeat first, so that a newer rollout keeps waiting for this rollout. If a newer rollout has already
	// requested a stop, store nothing, because its desired state takes precedence.
	if err := e.writeJournal(ctx, rollout.Save{}); err != nil {
		return err
	}
	if signals, err := e.groups.Journal.RolloutSignals(ctx, e.id); err != nil || signals.StopReason != "" {
		return err
	}
	return e.storeDesiredState(ctx, state, steps)
}

// markOutdated marks every object that the rollout changes as outdated.
func (e *execution) markOutdated(ctx context.Context, steps []plan.Step) (err error) {
	if len(steps) == 1 && (steps[0].Op.GetRolloutRestart() != nil || steps[0].Op.GetRolloutPause() != nil ||
		steps[0].Op.GetRolloutResume() != nil) {
		return nil // A restart, pause or resume leaves the stored manifest valid.
	}
	wasCurrent := false
	if len(steps) == 1 && steps[0].Op.GetScale() != nil {
		if wasCurrent, err = e.groups.DesiredState.IsGroupObjectCurrent(ctx, e.spec.Name,
			steps[0].Ref.Key()); err != nil {
			return err
		}
	}
	for _, key := range slices.Sorted(maps.Keys(desiredStateKeys(e.claimedObjects()))) {
		if err := e.groups.DesiredState.MarkGroupObjectStale(ctx, e.spec.Name, key); err != nil {
			return err
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.detail.ObjectsMarkedOutdated, e.detail.ObjectWasUpToDate = true, wasCurrent
	return nil
}

// storeDesiredState writes the changes of a successful rollout to the desired state. An object that was patched or
// rolled back stays outdated.
func (e *execution) storeDesiredState(ctx context.Context, state rollout.State, steps []plan.Step) error {
	e.mu.Lock()
	deleted, wasCurrent := slices.Sorted(maps.Keys(e.detail.DeletedObjects)), e.detail.ObjectWasUpToDate
	e.mu.Unlock()
	for _, key := range deleted {
		if err := e.groups.DesiredState.DeleteGroupObject(ctx, e.spec.Name, key); err != nil {
			return err
		}
	}
	for _, step := range steps {
		var err error
		switch key := step.Ref.Key(); {
		case step.Op.GetScale() != nil && wasCurrent:
			err = e.groups.DesiredState.ScaleGroupObject(ctx, e.spec.Name, key, step.Op.GetScale().GetReplicas())
		case step.Manifest != nil && step.Op.GetCreate() == nil && !step.Ref.IsJobOrPod() &&
			len(key) <= maxObjectKeyLength:
			err = e.storeManifest(ctx, state, key, step)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// storeManifest stores a step's operation in the desired state. The operation is encrypted, because it may contain a
// Secret.
func (e *execution) storeManifest(ctx context.Context, state rollout.State, key string, step plan.Step) error {
	op, isTemplate, err := e.desiredOperation(state, step)
	if op == nil || err != nil {
		return err
	}
	op = proto.CloneOf(op)
	if op.Caller = nil; isTemplate {
		op = wrapTemplate(op)
	}
	content, err := proto.Marshal(op)
	if err != nil {
		return err
	}
	ciphertext, err := e.groups.Encrypter.Encrypt(desiredStateEncryptionContext(e.spec.Name, key), content)
	if err != nil {
		return err
	}
	return e.groups.DesiredState.PutGroupObject(ctx,
		store.GroupObject{Group: e.spec.Name, Object: key, EncryptedManifest: ciphertext, User: e.journalRow.User})
}
