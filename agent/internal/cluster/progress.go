package cluster

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/wake"
)

// progress is how far the sink has been told of a kind.
type progress struct {
	mu sync.Mutex
	// asked is when the listing began that is complete; zero: none is, or another one is under way.
	listStartedAt time.Time
	// reached are the revisions of the watches that go on from it, by namespace.
	revisions map[string]string
	// dropped: the kind is not followed, and the sink knows.
	dropped bool
	// moved is closed with the next change; nil: nobody waits for one.
	changed chan struct{}
	// relist has a token when a new listing is wanted.
	relistRequests chan struct{}
}

func (p *progress) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

// begin: a listing begins, which answers all wishes for one.
func (p *progress) beginList() {
	p.update(func() { p.listStartedAt, p.revisions, p.dropped = time.Time{}, map[string]string{}, false })
	select {
	case <-p.relistRequests:
	default:
	}
}

// live: the listing that was asked for at that time is complete.
func (p *progress) markLive(startedAt time.Time) { p.update(func() { p.listStartedAt = startedAt }) }

// move: the sink has everything of a namespace up to a revision.
func (p *progress) setRevision(namespace, revision string) {
	p.update(func() { p.revisions[namespace] = revision })
}

func (p *progress) markDropped() { p.update(func() { p.listStartedAt, p.dropped = time.Time{}, true }) }

// want asks for a new listing.
func (p *progress) requestRelist() {
	wake.Up(p.relistRequests)
}

// read looks at something under the lock.
func (p *progress) check(condition func() bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return condition()
}

// wait returns when something holds, which is asked under the lock.
func (p *progress) wait(ctx context.Context, condition func() bool) error {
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

// isComplete: the sink has a whole listing, or knows that there is none. The lock is held.
func (p *progress) isComplete() bool { return p.dropped || !p.listStartedAt.IsZero() }

// isSince: the sink has a listing that was asked for after that time, or knows that there is none. The lock is held.
func (p *progress) isListedSince(since time.Time) bool {
	return p.dropped || p.listStartedAt.After(since)
}

// isAt: every watch has reached the revision. The lock is held.
func (p *progress) hasReached(revision string) bool {
	want, err := strconv.ParseUint(revision, 10, 64)
	if err != nil || p.listStartedAt.IsZero() {
		return false // what is no number cannot be compared
	}
	for _, reached := range p.revisions {
		if current, err := strconv.ParseUint(reached, 10, 64); err != nil || current < want {
			return false
		}
	}
	return true
}
