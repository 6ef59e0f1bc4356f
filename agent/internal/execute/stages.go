package execute

import (
	"maps"
	"strings"
	"sync"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file limits the ages of causes to the age of the pipeline stage that reads them. A rerun therefore gets the full
// fail-after limit and progress deadline, even while Kubernetes is still backing off from a cause that the user has
// fixed.
//
// The agent keeps these times because it sees every operation of a stage, whichever Clouddriver and bridge sent it. If
// a time is lost, fail-after counts from the stage's next read, and the Deployment's status decides about its deadline.

const (
	// maxTrackedStages limits the stages of one account. Beyond the limit, the stage that was idle longest is dropped.
	maxTrackedStages = 2000
	// stageTTL is how long a stage is tracked after its last operation. Orca polls every 5 to 10 seconds.
	stageTTL = 2 * time.Minute
	// everyPodPeriod is how long a stage waits for each young pod, even if other pods of the revision have stayed up.
	everyPodPeriod = 20 * time.Second
	// maxStageKeyBytes limits the key of a stage. Orca's two IDs have at most 36 characters each.
	maxStageKeyBytes = 128
)

// stageTracker records since when each pipeline stage has been waiting. The zero value is ready for concurrent use.
type stageTracker struct {
	mu     sync.Mutex
	stages map[string]trackedStage
}

type trackedStage struct {
	// waitingSince is the time of the stage's last change, or else of its first read.
	waitingSince, lastSeen time.Time
	// isPatch is set if the stage's last change was a patch.
	isPatch bool
	// hasOnlyRead is set if the stage has made no change, so that no status can be from before its change.
	hasOnlyRead bool
}

// changeAge returns the time since the stage's last change, or zero if it has made none.
func (s trackedStage) changeAge() time.Duration {
	if s.hasOnlyRead || s.waitingSince.IsZero() {
		return 0
	}
	return time.Since(s.waitingSince)
}

// observe records a change by a caller, or a read if change is nil. It returns the caller's stage, or the zero value
// for a caller outside a pipeline.
func (t *stageTracker) observe(caller *linkv1.Caller, change *linkv1.Operation) trackedStage {
	key := stageKey(caller.GetExecution())
	if key == "" {
		return trackedStage{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	stage, found := t.stages[key]
	if !found {
		t.makeRoom(now)
	}
	// A change always restarts the wait, because a stage keeps its IDs when a user restarts it.
	if change != nil || !found || now.Sub(stage.lastSeen) > stageTTL {
		stage = trackedStage{waitingSince: now, isPatch: change.GetPatch() != nil, hasOnlyRead: change == nil}
	}
	stage.lastSeen = now
	t.stages[key] = stage
	return stage
}

// makeRoom deletes the expired stages, and one more stage if the tracker is still full. The caller holds t.mu.
func (t *stageTracker) makeRoom(now time.Time) {
	if t.stages == nil {
		t.stages = map[string]trackedStage{}
	}
	maps.DeleteFunc(t.stages, func(_ string, s trackedStage) bool { return now.Sub(s.lastSeen) > stageTTL })
	if len(t.stages) < maxTrackedStages {
		return
	}
	idlest := ""
	for key, s := range t.stages {
		if idlest == "" || s.lastSeen.Before(t.stages[idlest].lastSeen) {
			idlest = key
		}
	}
	delete(t.stages, idlest)
}

// stageKey removes the task from Orca's "execution:stage:task", because a stage deploys and waits in different tasks.
func stageKey(execution string) string {
	parts := strings.SplitN(execution, ":", 3)
	key := strings.Join(parts[:min(len(parts), 2)], ":")
	return strings.Clone(key[:min(len(key), maxStageKeyBytes)])
}

// limitCauseAges reduces the age of each cause to the time since waitingSince, unless waitingSince is zero.
func limitCauseAges(causes []*linkv1.Cause, waitingSince time.Time) {
	if waitingSince.IsZero() {
		return
	}
	for _, cause := range causes {
		cause.AgeMs = min(cause.GetAgeMs(), uint64(time.Since(waitingSince).Milliseconds()))
	}
}
