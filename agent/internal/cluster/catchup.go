package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/cats"
)

// errWatchBehind means that a watch did not reach the API server's revision in time.
var errWatchBehind = errors.New("the watch has fallen behind")

// CatchUp blocks until the sink has every resource of kind t that the cluster held at time since. It returns an error
// only if ctx is canceled.
//
// A watch does not report its lag. CatchUp therefore reads the API server's current resource version and waits for the
// watch to reach that version. If the wait times out, CatchUp relists the kind, because an idle watch looks the same as
// a watch that is far behind.
//
// If the kind is not watched, CatchUp first reruns discovery, because the kind may be new.
func (c *Cluster) CatchUp(ctx context.Context, t cats.Type, since time.Time) error {
	if !c.isWatched(t) {
		if err := c.rediscoverKinds(ctx, since); err != nil {
			return err
		}
		if !c.isWatched(t) {
			return nil
		}
	}
	return c.catchUp(ctx, c.stateForKind(t), since)
}

func (c *Cluster) catchUp(ctx context.Context, s *kindState, since time.Time) error {
	p := &s.progress
	retry := backoff.Backoff{BaseDelay: c.timing.retryDelay, MaxDelay: c.timing.maxRetryDelay}
	for {
		if err := p.wait(ctx, p.isSyncedOrDropped); err != nil {
			return err
		}
		if p.checkCondition(func() bool { return p.isListedSince(since) }) {
			return nil
		}
		revision, err := c.currentRevision(ctx, s)
		if err == nil {
			return c.waitForRevision(ctx, s, since, revision)
		}
		c.log.Debug("cannot read the current resource version", "kind", s.snapshot().Kind, "error", err)
		if backoff.Sleep(ctx, retry.Next()) != nil {
			return context.Cause(ctx)
		}
	}
}

// waitForRevision waits for the watch to reach revision. On timeout, it requests a relist and waits for the relist to
// complete.
func (c *Cluster) waitForRevision(ctx context.Context, s *kindState, since time.Time, revision string) error {
	p := &s.progress
	waitCtx, cancel := context.WithTimeout(ctx, catchUpWait(c.timing.catchUpTimeout, time.Since(since)))
	defer cancel()
	err := p.wait(waitCtx, func() bool { return p.isListedSince(since) || p.hasReachedRevision(revision) })
	if err == nil || ctx.Err() != nil {
		return err
	}
	p.requestRelist()
	return p.wait(ctx, func() bool { return p.isListedSince(since) })
}

// catchUpWait returns what remains of the timeout, but at least a tenth of it. A bridge resyncs only a few of an
// agent's kinds at a time, so a whole timeout for each idle kind would add up to minutes.
func catchUpWait(timeout, elapsed time.Duration) time.Duration {
	return max(timeout-elapsed, timeout/10)
}

// currentRevision returns the kind's current resource version, which it reads with a minimal metadata-only list.
func (c *Cluster) currentRevision(ctx context.Context, s *kindState) (string, error) {
	client, err := newInventoryClient(ctx, c.connection)
	if err != nil {
		return "", err
	}
	s.mu.Lock()
	src := s.lastSyncedListWatcher
	s.mu.Unlock()
	if src == nil {
		return "", errKindNeverRequested
	}
	return (&listWatcher{client: client, mapping: src.mapping, namespace: src.namespace}).listOne(ctx)
}

// isWatched reports whether t is in the list of watched kinds that was last sent to the sink.
func (c *Cluster) isWatched(t cats.Type) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Contains(c.watchedKinds, t)
}

// rediscoverKinds blocks until the sink has been notified of all kinds that the API server had at time since.
func (c *Cluster) rediscoverKinds(ctx context.Context, since time.Time) error {
	c.mu.Lock()
	cachesCRDs := c.crdsLoaded && c.policy.GetAll()
	c.mu.Unlock()
	if cachesCRDs {
		if err := c.catchUp(ctx, c.stateForKind(crdNamesKey), since); err != nil {
			return err
		}
	}
	requestedAt := time.Now()
	c.catalogCache.invalidate()
	c.requestRediscovery()
	return c.discoveryProgress.wait(ctx, func() bool { return c.discoveryProgress.listStartedAt.After(requestedAt) })
}
