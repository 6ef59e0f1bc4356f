package prefetch

import (
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// maxUnusedFetches limits how often a read is prefetched without being requested. A bridge cannot tell that Orca has
// finished with an object through another bridge.
const maxUnusedFetches = 4

// expectedRead is a read that a task will probably request. Its ref is constant.
type expectedRead struct {
	ref               kube.Ref
	remainingRequests int
	unusedFetches     int
	hasFailed         bool
}

func (r *expectedRead) isWorthFetching() bool {
	return r.remainingRequests > 0 && r.unusedFetches < maxUnusedFetches && !r.hasFailed
}

// expectLocked expects one more request for a read, unless that would exceed a limit.
func (t *Task) expectLocked(ref kube.Ref) {
	if read := t.findLocked(ref); read != nil {
		read.remainingRequests++
		return
	}
	size := int64(entryBytes + len(ref.Kind) + len(ref.Namespace) + len(ref.Name))
	if len(t.reads) >= maxReadsPerTask || !t.prefetcher.memory.TryAcquire(size) {
		return
	}
	t.size += size
	t.reads = append(t.reads, &expectedRead{ref: ref, remainingRequests: 1})
}

func (t *Task) findLocked(ref kube.Ref) *expectedRead {
	for _, read := range t.reads {
		isSameKind := strings.EqualFold(read.ref.Kind, ref.Kind)
		if isSameKind && read.ref.Namespace == ref.Namespace && read.ref.Name == ref.Name {
			return read
		}
	}
	return nil
}

// matchLocked returns the expected read for a request, or nil. If a manifest has no namespace, Orca requests its
// status in the namespace that the agent chose.
func (t *Task) matchLocked(ref kube.Ref) *expectedRead {
	if read := t.findLocked(ref); read != nil || !t.key.isStatus {
		return read
	}
	return t.findLocked(kube.Ref{Kind: ref.Kind, Name: ref.Name})
}
