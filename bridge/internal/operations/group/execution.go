package group

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file has the state that all phases of a rollout share.

// errTakenOver ends an execution whose rollout another process has taken over.
var errTakenOver = errors.New("another bridge has taken over the rollout")

// execution is one owner's run of a rollout.
type execution struct {
	rolloutRequest

	g *Groups
	// agentDeadline is when the dry run stops waiting for disconnected agents.
	agentDeadline time.Time
	// previous is the attempt that this rollout retries, or nil.
	previousAttempt *journalRecord
	// undoable limits an undo to the members that stopped rollouts changed. It is nil for no limit.
	undoableChanges map[string][]trackedObject
	takenOver       atomic.Bool
	// anyDisconnected reports that a member failed because its agent is disconnected.
	anyDisconnected atomic.Bool
	// saveFailed reports that the last write to the journal failed. Only the goroutine of drive uses it.
	saveFailed bool

	// Only one Save runs at a time, and only it uses these fields.
	row             store.Rollout
	excludedMembers []string
	inJournal       bool
	// ordered reports that no older rollout blocks this rollout anymore.
	unblocked bool

	mu     sync.Mutex
	detail rolloutDetail
	// outputs are from the first member that applied the change.
	outputs      *planOutputs
	outputsSaved bool
	// failedObjects has the key of the object whose step failed, by member.
	failedObjects map[string]string
}

func (e *execution) reportProgressLine(line string) {
	if e.onProgress != nil {
		e.onProgress(line)
	}
}

// member returns a copy of what is known about a member. Only one action runs on a member at a time.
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

func (e *execution) claims() map[string]string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.detail.Claims)
}

// stepFailure returns the result for a step that failed in a member.
func (e *execution) stepFailure(member string, step plan.Step, problem rollout.Problem) rollout.Result {
	e.mu.Lock()
	e.failedObjects[member] = step.Ref.Key()
	e.mu.Unlock()
	if len(e.plans[member].Steps) > 1 {
		problem.Reason = step.Ref.String() + ": " + problem.Reason
		if problem.Detail != "" {
			problem.Detail = step.Ref.String() + ": " + problem.Detail
		}
	}
	return rollout.Result{Problem: problem}
}

// problemf returns a problem with a formatted reason that the bridge, not the cluster, generated.
func problemf(format string, args ...any) rollout.Problem {
	return rollout.Problem{Reason: fmt.Sprintf(format, args...)}
}
