package prefetch

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Task has the expected reads of one Orca task on one account. A nil Task has no results.
type Task struct {
	prefetcher *Prefetcher
	key        taskKey

	// These fields are guarded by Prefetcher.mu.
	size      int64
	idleTimer *time.Timer
	reads     []*expectedRead
	current   *resultSet
}

// PrepareFunc returns the operation to send to the agent for a read.
type PrepareFunc func(op *linkv1.Operation) *linkv1.Operation

// Read returns the result of op, or nil if the caller must run op. prepare may be nil, and must be equivalent in all
// calls for a task.
func (t *Task) Read(ctx context.Context, op *linkv1.Operation, prepare PrepareFunc) *Result {
	if t == nil {
		return nil
	}
	ref, ok := parseRead(op)
	if !ok {
		return nil
	}
	read := t.recordRequest(ref)
	if read == nil {
		return nil
	}
	set := t.validResults(ctx)
	if set == nil {
		t.stop()
		return nil
	}

	result := t.findResult(set, read)
	if result == nil {
		result = t.fetchBatch(ctx, set, read, op.GetCaller(), prepare)
	}
	if result == nil {
		return nil
	}
	if read.ref.Namespace != ref.Namespace && !result.isInNamespace(ref.Namespace) {
		return nil
	}
	return result
}

// ExpectAgain records that the task will repeat op, because the object is still progressing.
func (t *Task) ExpectAgain(op *linkv1.Operation) {
	if t == nil {
		return
	}
	t.prefetcher.mu.Lock()
	defer t.prefetcher.mu.Unlock()
	if read := t.matchLocked(kube.RefOf(op.GetGet())); read != nil {
		read.remainingRequests = 1
	}
}

// recordRequest records a request and returns its expected read. It returns nil if a prefetch cannot save a round trip.
func (t *Task) recordRequest(ref kube.Ref) *expectedRead {
	t.prefetcher.mu.Lock()
	defer t.prefetcher.mu.Unlock()
	read := t.matchLocked(ref)
	if read == nil || read.hasFailed {
		return nil
	}
	if read.remainingRequests == 0 {
		t.discardLocked() // The caller is about to see a newer state, and must not get the older one afterward.
		return nil
	}
	read.remainingRequests--
	read.unusedFetches = 0

	if t.current.find(read) == nil && len(t.missingReadsLocked()) == 0 {
		return nil
	}
	return read
}

func (t *Task) missingReadsLocked() []*expectedRead {
	var missing []*expectedRead
	for _, read := range t.reads {
		if read.isWorthFetching() && t.current.find(read) == nil {
			missing = append(missing, read)
		}
	}
	return missing
}

// stop ends all prefetching for the task.
func (t *Task) stop() {
	t.prefetcher.mu.Lock()
	defer t.prefetcher.mu.Unlock()
	t.discardLocked()
	t.reads = nil
}
