package deploy

import (
	"cmp"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// tracker holds what the concurrent actions of a rollout have found out. It does no I/O.
type tracker struct {
	plans map[string]planset.MemberPlan
	// anyMemberDisconnected is true if a member failed because its agent is disconnected.
	anyMemberDisconnected atomic.Bool

	mu     sync.Mutex
	detail journal.Detail
	// outputs holds the command output of the first member that applied the change.
	outputs *journal.Outputs
	// failedObjectByMember maps each failed member to the key of the first object whose step failed.
	failedObjectByMember map[string]string
}

// memberDetail returns a copy of the data that the rollout keeps for a member. The caller can modify the copy and store
// it with setMemberDetail. No update is lost, because only one action runs on a member at a time.
func (t *tracker) memberDetail(name string) *history.MemberDetail {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.detail.Members[name].Clone()
}

func (t *tracker) setMemberDetail(name string, m *history.MemberDetail) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.detail.Members[name] = m.Clone()
}

func (t *tracker) writeSet() map[string]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.detail.WriteSet)
}

// stepFailure returns the result for a step that failed in a member.
func (t *tracker) stepFailure(account string, step plan.Step, problem rollout.Problem) rollout.Result {
	t.mu.Lock()
	t.failedObjectByMember[account] = cmp.Or(t.failedObjectByMember[account], step.Ref.Key())
	t.mu.Unlock()
	// A disconnected agent affects the whole release, not one of its objects.
	if len(t.plans[account].AllSteps()) > 1 && problem.ReasonCode != reasoncode.Disconnected {
		problem.Reason = step.Ref.String() + ": " + problem.Reason
		if problem.Detail != "" {
			problem.Detail = step.Ref.String() + ": " + problem.Detail
		}
	}
	return rollout.Result{Problem: problem}
}

// rollsBackAutomatically reports whether the group had autoRollback when the rollout started.
func (t *tracker) rollsBackAutomatically() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.detail.AutoRollback
}

func (t *tracker) recordDisconnected(a member.Result) {
	if a.IsDisconnected() {
		t.anyMemberDisconnected.Store(true)
	}
}

// recordWrites stores the detail of a member. It also adds the objects that the member's plan changes to the rollout's
// write set (see plan.Plan.WriteSet).
func (t *tracker) recordWrites(account string, detail *history.MemberDetail) {
	t.setMemberDetail(account, detail)
	p := t.plans[account]
	if p.PlanningFailed() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, digest := range p.WriteSet {
		plan.AddWrite(t.detail.WriteSet, key, digest)
		if o, found := detail.Objects[key]; found {
			plan.AddWrite(t.detail.WriteSet, o.Ref.Key(), digest)
		}
	}
}

func (t *tracker) isNewRevision(key string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.detail.NewRevisions[key]
}

func (t *tracker) recordConflictingMembers(members []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.detail.ConflictingMembers == nil {
		t.detail.ConflictingMembers = map[string]bool{}
	}
	for _, member := range members {
		t.detail.ConflictingMembers[member] = true
	}
}

// recordDeletions records the objects that a step deletes in the rollout's DeletedObjects and WriteSet. It takes
// the names from effects, the objects that the dry run reported as deleted. A delete by label selector names no objects
// itself.
func (t *tracker) recordDeletions(step plan.Step, effects []*linkv1.Effect) {
	if step.Op.GetDelete() == nil || step.IsRecreate {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	refs := []kube.Ref{step.Ref}
	for _, effect := range effects {
		refs = append(refs, kube.Ref{Kind: step.Ref.Kind, Namespace: effect.GetNamespace(), Name: effect.GetName()})
	}
	for i, ref := range refs {
		if ref.Name != "" {
			t.detail.DeletedObjects[ref.Key()] = t.detail.DeletedObjects[ref.Key()] || i > 0
			plan.AddWrite(t.detail.WriteSet, ref.Key(), "")
		}
	}
}
