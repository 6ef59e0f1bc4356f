package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// syncPlanner finds the objects that a sync must apply: those that are missing, or were last applied from another
// manifest. It does not look for drift, which is the job of package compare.
//
// The desired state may be out of date: the database may have been restored, or an object may have been changed or
// deleted through other accounts. A sync therefore applies a stored manifest only under two conditions. At least one
// member must run that manifest now, and the members that run other versions must not outnumber those that run it.
type syncPlanner struct {
	syncer *Syncer
	client Client
	spec   *groupspec.Spec
	// objects lists the desired objects in the order in which they can be applied.
	objects      []*syncObject
	outdatedKeys []string
	// markedKeys has the outdated objects that a rollout of the group has marked as such.
	markedKeys []string

	mu sync.Mutex // guards busyErr and syncObject.stateByMember
	// busyErr is set if an operation got no capacity. The members that were read then do not represent the group.
	busyErr error
}

// syncObject is a desired object with its state in the members that have been read.
type syncObject struct {
	*desiredObject

	stateByMember map[string]memberObjectState
}

// memberObjectState is the state of a desired object in one member.
type memberObjectState struct {
	// hasDesiredManifest is true if the desired manifest is the last one applied to the object. modified is true if the
	// object was modified after that apply.
	hasDesiredManifest, modified bool
	missing                      bool
	contentHash                  string
	replicas                     int64
	// step is the desired step with the member's values.
	step plan.Step
	// appliedOp is the operation that the object was applied from, if that was the desired manifest with the current
	// or with earlier values.
	appliedOp *linkv1.Operation

	problem string
	// skipped is true if the problem does not prevent a sync of the member's other objects.
	skipped, disconnected bool
}

// planSync reads the desired objects in the selected members. An object that is out of sync in any selected member is
// then read in all members.
func (sy *Syncer) planSync(ctx context.Context, group string, members, selected []string) (*syncPlanner, error) {
	s := &syncPlanner{syncer: sy, client: sy.Pool.Client(group), spec: sy.Directory.findSpec(group)}
	if s.spec == nil {
		return nil, fmt.Errorf("group %q: %w", group, ErrNoGroup)
	}
	if err := s.loadDesiredState(ctx, group); err != nil {
		return nil, err
	}
	forEachMember(selected, func(_ int, member string) { s.readObjects(ctx, member, s.objects) })
	needed := slices.DeleteFunc(slices.Clone(s.objects), func(o *syncObject) bool {
		return o.countMembers(func(state memberObjectState) bool {
			return !state.hasDesiredManifest && state.problem == ""
		}) == 0
	})
	forEachMember(members, func(_ int, member string) {
		if !slices.Contains(selected, member) {
			s.readObjects(ctx, member, needed)
		}
		s.markModified(ctx, member, needed)
	})
	if s.busyErr != nil {
		return nil, fmt.Errorf("group %q: %w", group, s.busyErr)
	}
	for _, o := range needed {
		isRunning := func(state memberObjectState) bool { return state.appliedOp != nil && !state.modified }
		running := o.countMembers(isRunning)
		other := o.countMembers(func(state memberObjectState) bool {
			return state.problem == "" && !state.missing && !isRunning(state)
		})
		if running == 0 || other > running {
			s.outdatedKeys = append(s.outdatedKeys, o.key)
			s.objects = slices.DeleteFunc(s.objects, func(other *syncObject) bool { return other == o })
		}
	}
	return s, ctx.Err()
}

func (s *syncPlanner) loadDesiredState(ctx context.Context, group string) error {
	rows, err := s.syncer.DesiredState.GroupObjects(ctx, group, store.MaxGroupObjects)
	if err != nil {
		return err
	}
	for _, row := range rows {
		o, err := s.syncer.DesiredState.decodeDesired(ctx, s.spec, row)
		switch {
		case err != nil:
			return fmt.Errorf("resource %s: %w", row.Object, err)
		case o.step.Ref.IsJobOrPod(): // Ignore Jobs and Pods. Only release 0.2.0 stored them in the desired state.
		case row.UntrackedChangeCount > 0:
			s.outdatedKeys, s.markedKeys = append(s.outdatedKeys, row.Object), append(s.markedKeys, row.Object)
		default:
			s.objects = append(s.objects, &syncObject{o, map[string]memberObjectState{}})
		}
	}
	// Move namespaces and CRDs to the front. The rows are sorted by their last deploy, so a namespace can come after
	// the objects in it.
	rank := func(o *syncObject) int {
		if o.step.Ref.HasKind("namespace", "customResourceDefinition") {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(s.objects, func(a, b *syncObject) int { return rank(a) - rank(b) })
	return nil
}

// readObjects reads the objects in one member and records their states. It stops early if the member's agent is
// disconnected.
func (s *syncPlanner) readObjects(ctx context.Context, member string, objects []*syncObject) {
	for _, o := range objects {
		var state memberObjectState
		if err := s.syncer.Directory.validateScope(ctx, member, o.plan); err != nil {
			state.problem, state.skipped = err.Error(), true
		} else if live, a := s.client.getObject(ctx, member, newGet(o.step.Ref)); s.recordIfBusy(a) {
			return
		} else if !a.ok() {
			state.problem, state.disconnected = a.toProblem(nil, o.step.MayTouchSecret).Reason, a.isDisconnected()
		} else {
			fingerprint := live.Fingerprint()
			state.missing, state.contentHash, state.replicas = live == nil, fingerprint.ContentHash,
				fingerprint.Replicas
			s.compareWithDesired(ctx, o, member, live, &state)
		}
		s.recordState(o, member, state)
		if state.disconnected {
			return
		}
	}
}

// markModified marks the objects that were modified without an apply, for example by a rollback. It dry-runs the
// desired manifest and compares the result with the object in the cluster.
func (s *syncPlanner) markModified(ctx context.Context, member string, objects []*syncObject) {
	for _, o := range objects {
		s.mu.Lock()
		state := o.stateByMember[member]
		s.mu.Unlock()
		if state.appliedOp == nil || !o.step.Ref.IsController() && !o.step.Ref.HasKind("configMap", "secret") {
			continue
		}
		a := s.client.runWithReadTimeout(ctx, member, plan.AsDryRun(state.appliedOp), newObjectBuffer())
		if s.recordIfBusy(a) {
			return
		}
		// Ignore a failed dry run, which occurs if the member is frozen or its webhooks reject dry runs. The last
		// applied manifest alone then determines whether the object is in sync.
		if expected, err := a.decodeObject(); a.ok() && err == nil &&
			expected.Fingerprint().ContentHash != state.contentHash {
			state.modified = true
			s.recordState(o, member, state)
		}
	}
}

// recordIfBusy reports whether an operation got no capacity, and makes the sync fail if so.
func (s *syncPlanner) recordIfBusy(result memberResult) bool {
	if !errors.Is(result.err, errBusy) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busyErr = result.err
	return true
}

func (s *syncPlanner) recordState(o *syncObject, member string, state memberObjectState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o.stateByMember[member] = state
}

func (o *syncObject) countMembers(matches func(memberObjectState) bool) (n int) {
	for _, state := range o.stateByMember {
		if matches(state) {
			n++
		}
	}
	return n
}
