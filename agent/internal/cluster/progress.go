package cluster

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/wake"
)

// syncProgress tracks how up to date the sink is for one kind.
type syncProgress struct {
	mu sync.Mutex
	// listStartedAt is the start time of the last complete list. It is zero if no list has completed or a new list is
	// in progress.
	listStartedAt time.Time
	// settledListStartedAt is the start time of the last list that has ended in every responsive namespace. Unlike
	// listStartedAt, it is also set if some namespaces failed.
	settledListStartedAt time.Time
	// revisions holds the resource version that each namespace's watch has reached since the last list.
	revisions map[string]string
	// kindDropped is set if the kind is not watched and the sink has been notified.
	kindDropped bool
	// changed is closed on the next update, which wakes the callers of wait. It is nil if no caller is waiting.
	changed chan struct{}
	// relistRequests signals that a new list is needed.
	relistRequests chan struct{}
}

func (p *syncProgress) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

// beginList records the start of a list.
func (p *syncProgress) beginList() {
	p.update(func() { p.listStartedAt, p.revisions, p.kindDropped = time.Time{}, map[string]string{}, false })
}

// discardRelistRequest is called before a list starts, because that list satisfies a pending request.
func (p *syncProgress) discardRelistRequest() {
	select {
	case <-p.relistRequests:
	default:
	}
}

// markSynced records that the list that began at startedAt is complete.
func (p *syncProgress) markSynced(startedAt time.Time) {
	p.update(func() { p.listStartedAt = startedAt })
}

// markSettled records that the list that began at startedAt has ended in every responsive namespace.
func (p *syncProgress) markSettled(startedAt time.Time) {
	p.update(func() { p.settledListStartedAt = startedAt })
}

// setRevision records that the sink has all changes in namespace up to revision.
func (p *syncProgress) setRevision(namespace, revision string) {
	p.update(func() { p.revisions[namespace] = revision })
}

func (p *syncProgress) markDropped() {
	p.update(func() { p.listStartedAt, p.kindDropped = time.Time{}, true })
}

// requestRelist requests a new list without blocking.
func (p *syncProgress) requestRelist() {
	wake.Notify(p.relistRequests)
}

// checkCondition evaluates condition with the lock held.
func (p *syncProgress) checkCondition(condition func() bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return condition()
}

// wait blocks until condition is true or ctx is canceled. It evaluates condition with the lock held.
func (p *syncProgress) wait(ctx context.Context, condition func() bool) error {
	for {
		p.mu.Lock()
		if condition() {
			p.mu.Unlock()
			return nil
		}
		if p.changed == nil {
			p.changed = make(chan struct{})
		}
		changed := p.changed
		p.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// isSyncedOrDropped reports whether the sink has a complete list or the kind was dropped. The caller must hold p.mu.
func (p *syncProgress) isSyncedOrDropped() bool { return p.kindDropped || !p.listStartedAt.IsZero() }

// isListedSince reports whether the sink has a complete list that started after since, or the kind was dropped. The
// caller must hold p.mu.
func (p *syncProgress) isListedSince(since time.Time) bool {
	return p.kindDropped || p.listStartedAt.After(since)
}

// hasReachedRevision reports whether every watch has reached revision. The caller must hold p.mu.
func (p *syncProgress) hasReachedRevision(revision string) bool {
	want, err := strconv.ParseUint(revision, 10, 64)
	if err != nil || p.listStartedAt.IsZero() {
		return false // Non-numeric revisions cannot be compared.
	}
	for _, reached := range p.revisions {
		if current, err := strconv.ParseUint(reached, 10, 64); err != nil || current < want {
			return false
		}
	}
	return true
}
