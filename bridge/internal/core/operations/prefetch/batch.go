package prefetch

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"golang.org/x/sync/semaphore"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxRunningReads is half of the operations that one agent runs at the same time for all its accounts.
	maxRunningReads = 128
	// defaultMaxOperations is an agent's default limit of concurrent operations for one account (link.LedgerConfig).
	defaultMaxOperations = 64
)

var errTooLarge = errors.New("the response is too large to prefetch")

// fetchBatch runs the requested read together with the task's missing reads, and waits for all of them. It returns the
// result of the requested read, or nil.
func (t *Task) fetchBatch(ctx context.Context, set *resultSet, requested *expectedRead, caller *linkv1.Caller,
	prepare PrepareFunc) *Result {
	batch := t.reserveBatch(requested)
	defer t.releaseBatch(batch)
	ctx, cancel := context.WithTimeout(ctx, resultTTL)
	defer cancel()

	var requestedResult *Result
	var running sync.WaitGroup
	for _, read := range batch {
		op := newRead(read.ref, caller)
		if prepare != nil {
			op = prepare(op)
		}
		running.Go(func() {
			result := t.prefetcher.fetch(ctx, t.key.account, op)
			t.keepResult(set, read, result)
			if read == requested {
				requestedResult = result
			}
		})
	}
	running.Wait()
	return requestedResult
}

// reserveBatch returns the reads that may start. They use at most half of the account's concurrent operations.
func (t *Task) reserveBatch(requested *expectedRead) []*expectedRead {
	p := t.prefetcher
	accountLimit := cmp.Or(int(p.opts.MaxOperations(t.key.account)), defaultMaxOperations) / 2

	p.mu.Lock()
	defer p.mu.Unlock()
	available := min(maxRunningReads-p.runningReads, accountLimit-p.runningByAccount[t.key.account])
	if available <= 0 {
		return nil
	}

	batch := []*expectedRead{requested}
	for _, read := range t.missingReadsLocked() {
		if read != requested && len(batch) < available {
			read.unusedFetches++
			batch = append(batch, read)
		}
	}
	p.runningReads += len(batch)
	p.runningByAccount[t.key.account] += len(batch)
	return batch
}

func (t *Task) releaseBatch(batch []*expectedRead) {
	p := t.prefetcher
	p.mu.Lock()
	defer p.mu.Unlock()
	p.runningReads -= len(batch)
	p.runningByAccount[t.key.account] -= len(batch)
	if p.runningByAccount[t.key.account] == 0 {
		delete(p.runningByAccount, t.key.account)
	}
}

// fetch runs a read and returns its result, or nil after a failure. The caller must release the result's memory.
func (p *Prefetcher) fetch(ctx context.Context, account string, op *linkv1.Operation) *Result {
	output := &resultBuffer{memory: p.memory}
	outcome, err := p.opts.Runner.Run(ctx, account, op, call.Options{}, output)

	outputSize := int64(len(output.content))
	outcomeSize := int64(proto.Size(outcome))
	if err != nil || !isConclusive(op, outcome) || !p.memory.TryAcquire(outcomeSize) {
		p.memory.Release(outputSize)
		return nil
	}
	return &Result{Outcome: outcome, Output: output.content, size: outputSize + outcomeSize}
}

// isConclusive reports whether a read has succeeded, or has found that its object does not exist.
func isConclusive(op *linkv1.Operation, outcome *linkv1.Outcome) bool {
	if outcome.GetState() != linkv1.Outcome_STATE_DONE {
		return false
	}
	failures := outcome.GetFailures()
	if len(failures) == 0 {
		return true
	}
	return op.GetGet() != nil && len(failures) == 1 && failures[0].GetReason() == "NotFound"
}

// resultBuffer buffers output within the memory limits.
type resultBuffer struct {
	memory  *semaphore.Weighted
	content []byte
}

func (b *resultBuffer) Write(p []byte) (int, error) {
	if len(b.content)+len(p) > maxResultBytes || !b.memory.TryAcquire(int64(len(p))) {
		return 0, errTooLarge
	}
	b.content = append(b.content, p...)
	return len(p), nil
}
