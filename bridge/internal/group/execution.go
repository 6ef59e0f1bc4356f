package group

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file has the state that all phases of a rollout share.

// errTakenOver ends an execution whose rollout another process has taken over.
var errTakenOver = errors.New("another bridge has taken over the rollout")

// execution is the in-memory state of a rollout while this bridge runs it. A rollout has one owner at a time, which is
// the execution that may write its journal row. Resuming a rollout creates a new execution, which becomes the owner.
type execution struct {
	rolloutRequest

	groups *Groups
	// agentDeadline is when the dry run stops waiting for disconnected agents.
	agentDeadline time.Time
	// previousAttempt is the earlier rollout that this rollout retries, or nil.
	previousAttempt *journalRecord
	// undoableChanges lists, by member, the changes that incomplete rollouts made. An undo rolls back only the members
	// in this map. If the map is nil, an undo rolls back all members.
	undoableChanges map[string][]trackedObject
	// unprovenMembers has, for the key of each workload, the members in which its last rollout did not succeed.
	unprovenMembers map[string]map[string]bool
	// newTemplates is the set of pod templates that the preflight found to be new. mu guards it.
	newTemplates map[podTemplate]bool
	takenOver    atomic.Bool
	// anyMemberDisconnected is true if a member failed because its agent is disconnected.
	anyMemberDisconnected atomic.Bool
	// saveFailed is true if the last write to the journal failed. Only the goroutine of runStateMachine uses it.
	saveFailed bool

	// These fields need no lock, because only the Save action uses them and only one Save runs at a time.
	journalRow      store.Rollout
	excludedMembers []string
	inJournal       bool
	// olderRolloutsStopped is true once no older rollout of the same objects can still change members.
	olderRolloutsStopped bool

	diff rolloutDiff

	mu     sync.Mutex
	detail rolloutDetail
	// outputs holds the command output of the first member that applied the change.
	outputs      *planOutputs
	outputsSaved bool
	// failedObjectByMember maps each failed member to the key of the object whose step failed.
	failedObjectByMember map[string]string
}

func (e *execution) reportProgressLine(line string) {
	if e.onProgress != nil {
		e.onProgress(line)
	}
}

// memberDetail returns a copy of the data that the rollout keeps for a member. The caller can modify the copy and store
// it with setMemberDetail. No update is lost, because only one action runs on a member at a time.
func (e *execution) memberDetail(name string) *memberDetail {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.detail.Members[name].clone()
}

func (e *execution) setMemberDetail(name string, m *memberDetail) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.detail.Members[name] = m.clone()
}

func (e *execution) claimedObjects() map[string]string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.detail.ClaimedObjects)
}

// stepFailure returns the result for a step that failed in a member.
func (e *execution) stepFailure(member string, step plan.Step, problem rollout.Problem) rollout.Result {
	e.mu.Lock()
	e.failedObjectByMember[member] = step.Ref.Key()
	e.mu.Unlock()
	if len(e.plans[member].Steps) > 1 {
		problem.Reason = step.Ref.String() + ": " + problem.Reason
		if problem.Detail != "" {
			problem.Detail = step.Ref.String() + ": " + problem.Detail
		}
	}
	return rollout.Result{Problem: problem}
}

// problemf returns a problem with a formatted reason. Use it only for text that the bridge generates, because the
// reason is not redacted.
func problemf(format string, args ...any) rollout.Problem {
	return rollout.Problem{Reason: fmt.Sprintf(format, args...)}
}
