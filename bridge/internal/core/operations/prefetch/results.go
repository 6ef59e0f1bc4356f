package prefetch

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Result is an agent's response to a read. It must not be modified.
type Result struct {
	Outcome *linkv1.Outcome
	Output  []byte

	size int64
}

func (r *Result) isInNamespace(namespace string) bool {
	object, err := kube.Decode(r.Output)
	return err == nil && object.Ref().Namespace == namespace
}

// resultSet has the results of reads that began after the account had writeVersion.
type resultSet struct {
	writeVersion string
	expiresAt    time.Time
	results      map[*expectedRead]*Result
}

// find returns the result of a read, or nil. s may be nil.
func (s *resultSet) find(read *expectedRead) *Result {
	if s == nil || !time.Now().Before(s.expiresAt) {
		return nil
	}
	return s.results[read]
}

func (t *Task) findResult(set *resultSet, read *expectedRead) *Result {
	t.prefetcher.mu.Lock()
	defer t.prefetcher.mu.Unlock()
	return set.find(read)
}

// validResults returns the task's current results, which may be empty. It returns nil if a write may be newer.
func (t *Task) validResults(ctx context.Context) *resultSet {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	version, err := t.prefetcher.opts.WriteVersion(ctx, t.key.account)
	if err != nil {
		return nil
	}

	t.prefetcher.mu.Lock()
	defer t.prefetcher.mu.Unlock()
	if t.current == nil {
		set := &resultSet{writeVersion: version, expiresAt: time.Now().Add(resultTTL),
			results: map[*expectedRead]*Result{}}
		time.AfterFunc(resultTTL, func() { t.expire(set) })
		t.current = set
	}
	if t.current.writeVersion != version {
		return nil
	}
	return t.current
}

// keepResult adds a result to a set, unless the set was discarded during the read. A nil result is a failure.
func (t *Task) keepResult(set *resultSet, read *expectedRead, result *Result) {
	t.prefetcher.mu.Lock()
	defer t.prefetcher.mu.Unlock()
	switch {
	case result == nil:
		read.hasFailed = true
	case t.current == set && set.results[read] == nil:
		set.results[read] = result
	default:
		t.prefetcher.memory.Release(result.size)
	}
}

func (t *Task) expire(set *resultSet) {
	t.prefetcher.mu.Lock()
	defer t.prefetcher.mu.Unlock()
	if t.current == set {
		t.discardLocked()
	}
}

// DiscardResults makes the task's next read fetch new results.
func (t *Task) DiscardResults() {
	if t == nil {
		return
	}
	t.prefetcher.mu.Lock()
	defer t.prefetcher.mu.Unlock()
	t.discardLocked()
}

func (t *Task) discardLocked() {
	if t.current == nil {
		return
	}
	for _, result := range t.current.results {
		t.prefetcher.memory.Release(result.size)
	}
	clear(t.current.results)
	t.current = nil
}
