package syncer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// planner finds the objects that a sync must apply: those that are missing, or were last applied from another
// manifest. It does not look for drift, which is the job of package compare.
//
// The desired state may be out of date: the database may have been restored, or an object may have been changed or
// deleted through other accounts. A sync therefore applies a stored manifest only under two conditions. At least one
// member must run that manifest now, and the members that run other versions must not outnumber those that run it.
type planner struct {
	syncer *Syncer
	client member.Client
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
	*desired.Object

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

	problem rollout.Problem
	// skipped is true if the problem does not prevent a sync of the member's other objects.
	skipped bool
}

// planSync reads the desired objects in the selected members. An object that is out of sync in any selected member is
// then read in all members.
func (sy *Syncer) planSync(ctx context.Context, group string, members, selected []string) (*planner, error) {
	s := &planner{syncer: sy, client: sy.Pool.Client(group), spec: sy.Directory.FindSpec(group)}
	if s.spec == nil {
		return nil, fmt.Errorf("group %q: %w", group, registry.ErrNoGroup)
	}
	if err := s.loadDesiredState(ctx, group); err != nil {
		return nil, err
	}
	member.ForEach(selected, func(_ int, account string) { s.readObjects(ctx, account, s.objects) })
	needed := slices.DeleteFunc(slices.Clone(s.objects), func(o *syncObject) bool {
		return o.countMembers(func(state memberObjectState) bool {
			return !state.hasDesiredManifest && state.problem.ReasonCode == ""
		}) == 0
	})
	member.ForEach(members, func(_ int, account string) {
		if !slices.Contains(selected, account) {
			s.readObjects(ctx, account, needed)
		}
		s.markModified(ctx, account, needed)
	})
	if s.busyErr != nil {
		return nil, fmt.Errorf("group %q: %w", group, s.busyErr)
	}
	for _, o := range needed {
		isRunning := func(state memberObjectState) bool { return state.appliedOp != nil && !state.modified }
		running := o.countMembers(isRunning)
		other := o.countMembers(func(state memberObjectState) bool {
			return state.problem.ReasonCode == "" && !state.missing && !isRunning(state)
		})
		if running == 0 || other > running {
			s.outdatedKeys = append(s.outdatedKeys, o.Key)
			s.objects = slices.DeleteFunc(s.objects, func(other *syncObject) bool { return other == o })
		}
	}
	return s, ctx.Err()
}

func (s *planner) loadDesiredState(ctx context.Context, group string) error {
	rows, err := s.syncer.DesiredState.GroupObjects(ctx, group, store.MaxGroupObjects)
	if err != nil {
		return err
	}
	for _, row := range rows {
		o, err := s.syncer.DesiredState.Decode(ctx, s.spec, row)
		switch {
		case err != nil:
			return fmt.Errorf("resource %s: %w", row.Object, err)
		case o.Step.Ref.IsJobOrPod(): // Ignore Jobs and Pods. Only release 0.2.0 stored them in the desired state.
		case row.UntrackedChangeCount > 0:
			s.outdatedKeys, s.markedKeys = append(s.outdatedKeys, row.Object), append(s.markedKeys, row.Object)
		default:
			s.objects = append(s.objects, &syncObject{o, map[string]memberObjectState{}})
		}
	}
	// Move namespaces and CRDs to the front. The rows are sorted by their last deploy, so a namespace can come after
	// the objects in it.
	rank := func(o *syncObject) int {
		if o.Step.Ref.HasKind("namespace", "customResourceDefinition") {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(s.objects, func(a, b *syncObject) int { return rank(a) - rank(b) })
	return nil
}

// readObjects reads the objects in one member and records their states. It stops early if the member's agent is
// disconnected.
func (s *planner) readObjects(ctx context.Context, account string, objects []*syncObject) {
	for _, o := range objects {
		var state memberObjectState
		if err := s.syncer.Directory.ValidateScope(ctx, account, o.Plan); err != nil {
			state.problem, state.skipped = rollout.Problemf(reasoncode.OutOfScope, "%s", err), true
		} else if live, a := s.client.GetObject(ctx, account, member.NewGet(o.Step.Ref)); s.recordIfBusy(a) {
			return
		} else if !a.OK() {
			state.problem = a.ToProblem(nil, o.Step.MayTouchSecret)
		} else {
			fingerprint := live.Fingerprint()
			state.missing, state.contentHash, state.replicas = live == nil, fingerprint.ContentHash,
				fingerprint.Replicas
			s.compareWithDesired(ctx, o, account, live, &state)
		}
		s.recordState(o, account, state)
		if state.problem.ReasonCode == reasoncode.Disconnected {
			return
		}
	}
}

// markModified marks the objects that were modified without an apply, for example by a rollback. It dry-runs the
// desired manifest and compares the result with the object in the cluster.
func (s *planner) markModified(ctx context.Context, account string, objects []*syncObject) {
	for _, o := range objects {
		s.mu.Lock()
		state := o.stateByMember[account]
		s.mu.Unlock()
		if state.appliedOp == nil || !o.Step.Ref.IsController() && !o.Step.Ref.HasKind("configMap", "secret") {
			continue
		}
		a := s.client.RunWithReadTimeout(ctx, account, plan.AsDryRun(state.appliedOp), member.NewObjectBuffer())
		if s.recordIfBusy(a) {
			return
		}
		// Ignore a failed dry run, which occurs if the member is frozen or its webhooks reject dry runs. The last
		// applied manifest alone then determines whether the object is in sync.
		if expected, err := a.DecodeObject(); a.OK() && err == nil &&
			expected.Fingerprint().ContentHash != state.contentHash {
			state.modified = true
			s.recordState(o, account, state)
		}
	}
}

// recordIfBusy reports whether an operation got no capacity, and makes the sync fail if so.
func (s *planner) recordIfBusy(result member.Result) bool {
	if !errors.Is(result.Err, member.ErrBusy) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busyErr = result.Err
	return true
}

func (s *planner) recordState(o *syncObject, account string, state memberObjectState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o.stateByMember[account] = state
}

func (o *syncObject) countMembers(matches func(memberObjectState) bool) (n int) {
	for _, state := range o.stateByMember {
		if matches(state) {
			n++
		}
	}
	return n
}
