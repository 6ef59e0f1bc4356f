package deploy

import (
	"cmp"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/fairlead/fairlead/bridge/internal/group/capture"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// execution is the state that the phases of a rollout share while this bridge runs it. Resuming a rollout creates a new
// execution, which takes over the lease.
type execution struct {
	rolloutRequest
	*Options

	lease *journal.Lease
	diff  rolloutDiff
	// anyMemberDisconnected is true if a member failed because its agent is disconnected.
	anyMemberDisconnected atomic.Bool

	mu     sync.Mutex
	detail journal.Detail
	// outputs holds the command output of the first member that applied the change.
	outputs *journal.Outputs
	// failedObjectByMember maps each failed member to the key of the first object whose step failed.
	failedObjectByMember map[string]string
}

func (e *execution) reportProgressLine(line string) {
	if e.onProgress != nil {
		e.onProgress(line)
	}
}

// memberDetail returns a copy of the data that the rollout keeps for a member. The caller can modify the copy and store
// it with setMemberDetail. No update is lost, because only one action runs on a member at a time.
func (e *execution) memberDetail(name string) *journal.MemberDetail {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.detail.Members[name].Clone()
}

func (e *execution) setMemberDetail(name string, m *journal.MemberDetail) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.detail.Members[name] = m.Clone()
}

func (e *execution) claimedObjects() map[string]string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.detail.ClaimedObjects)
}

// stepFailure returns the result for a step that failed in a member.
func (e *execution) stepFailure(account string, step plan.Step, problem rollout.Problem) rollout.Result {
	e.mu.Lock()
	e.failedObjectByMember[account] = cmp.Or(e.failedObjectByMember[account], step.Ref.Key())
	e.mu.Unlock()
	// A disconnected agent affects the whole release, not one of its objects.
	if len(e.Plans[account].AllSteps()) > 1 && problem.ReasonCode != reasoncode.Disconnected {
		problem.Reason = step.Ref.String() + ": " + problem.Reason
		if problem.Detail != "" {
			problem.Detail = step.Ref.String() + ": " + problem.Detail
		}
	}
	return rollout.Result{Problem: problem}
}

// rollsBackAutomatically reports whether the group had autoRollback when the rollout started.
func (e *execution) rollsBackAutomatically() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.detail.AutoRollback
}

func (e *execution) recordDisconnected(a member.Result) {
	if a.IsDisconnected() {
		e.anyMemberDisconnected.Store(true)
	}
}

// recordClaims stores the detail of a member. It also adds the objects that the member's plan changes to the rollout's
// claims (see plan.Plan.ClaimedObjects).
func (e *execution) recordClaims(account string, detail *journal.MemberDetail) {
	e.setMemberDetail(account, detail)
	p := e.Plans[account]
	if p.PlanningFailed() {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for key, digest := range p.ClaimedObjects {
		plan.AddClaim(e.detail.ClaimedObjects, key, digest)
		if t, found := detail.Objects[key]; found {
			plan.AddClaim(e.detail.ClaimedObjects, t.Ref.Key(), digest)
		}
	}
}

func (e *execution) isNewRevision(key string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.detail.NewRevisions[key]
}

// needsSoak reports whether a step leaves an object running whose health is checked. The cleanup stages of a blue/green
// deploy have no such step, so the pipeline soaks only once.
func (e *execution) needsSoak(account string, step plan.Step) bool {
	switch op := step.Op; {
	case step.IsTrafficPatch, step.Ref.HasKind("job"), op.GetDelete() != nil, op.GetRolloutPause() != nil,
		op.GetScale() != nil && op.GetScale().GetReplicas() == 0:
		return false
	case step.Manifest != nil:
		return e.HealthPolicy.For(account).ShouldWaitFor(step.Manifest)
	}
	// Only the live object shows whether a patched custom resource has opted in to health checks, so assume that it
	// has.
	return step.Ref.IsWorkload() || !step.Ref.IsNativeKind()
}

func (e *execution) newStateRecorder(client member.Client, account string, isResumed bool) *capture.Recorder {
	return capture.NewRecorder(capture.Options{Client: client, States: e.Journal.Previous, Lease: e.lease, Log: e.Log,
		Member: account, Steps: e.Plans[account].Steps, IsRequired: e.rollsBackAutomatically(), IsResumed: isResumed,
		OnReadFailure: e.recordDisconnected, AgentDeadline: e.Pool.ReconnectDeadline,
		Earlier: e.interruptedSyncs[account]})
}
