package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/cats"
)

// errLate: the watch has not reached in time what the API server had.
var errWatchBehind = errors.New("the watch has fallen behind")

// CatchUp returns when the sink has everything that the cluster held of a kind at the given time. A watch does not say
// how late it is. So the API server is asked for its present revision, and the watch has to reach it. If it does not,
// the kind is listed again: the watch is very late, or nothing of the kind has changed and it has nothing to tell. A
// kind that is not watched may be a new one that discovery did not show yet. The error is that of ctx.
func (c *Cluster) CatchUp(ctx context.Context, t cats.Type, since time.Time) error {
	if !c.isWatched(t) {
		if err := c.rediscoverKinds(ctx, since); err != nil {
			return err
		}
		if !c.isWatched(t) {
			return nil
		}
	}
	return c.catchUp(ctx, c.stateOf(t), since)
}

func (c *Cluster) catchUp(ctx context.Context, s *kindState, since time.Time) error {
	p := &s.progress
	retry := backoff.Backoff{Base: c.timing.retryDelay, Maximum: c.timing.maxRetryDelay}
	for {
		if err := p.wait(ctx, p.isComplete); err != nil {
			return err
		}
		if p.check(func() bool { return p.isListedSince(since) }) {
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

// reachRevision waits for the watch, and then for a new listing.
func (c *Cluster) waitForRevision(ctx context.Context, s *kindState, since time.Time, revision string) error {
	p := &s.progress
	waitCtx, cancel := context.WithTimeout(ctx, c.timing.catchUpTimeout)
	defer cancel()
	err := p.wait(waitCtx, func() bool { return p.isListedSince(since) || p.hasReached(revision) })
	if err == nil || ctx.Err() != nil {
		return err
	}
	p.requestRelist()
	return p.wait(ctx, func() bool { return p.isListedSince(since) })
}

// presentRevision asks the API server for the revision that the kind has now. A list tells it without the objects.
func (c *Cluster) currentRevision(ctx context.Context, s *kindState) (string, error) {
	client, err := newInventoryClient(ctx, c.connection)
	if err != nil {
		return "", err
	}
	s.mu.Lock()
	src := s.liveSource
	s.mu.Unlock()
	if src == nil {
		return "", errNeverRequested
	}
	metadataSource := source{client: client, mapping: src.mapping, namespace: src.namespace, metadataOnly: true}
	body, err := metadataSource.request(acceptMetadataList).Param("limit", "1").Stream(ctx)
	if err != nil {
		return "", err
	}
	page, err := readAndClose(body, func([]byte) error { return nil })
	return page.ResourceVersion, err
}

// watchesKind tells whether a kind is one that the sink was told of.
func (c *Cluster) isWatched(t cats.Type) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Contains(c.watchedKinds, t)
}

// lookAgain returns when the sink was told of all kinds that the API server had at the given time.
func (c *Cluster) rediscoverKinds(ctx context.Context, since time.Time) error {
	c.mu.Lock()
	cachesCRDs := c.crdsLoaded && c.policy.GetAll()
	c.mu.Unlock()
	if cachesCRDs {
		if err := c.catchUp(ctx, c.stateOf(crdNamesKey), since); err != nil {
			return err
		}
	}
	requestedAt := time.Now()
	c.catalogs.invalidate()
	c.requestRediscovery()
	return c.discoveryProgress.wait(ctx, func() bool { return c.discoveryProgress.listStartedAt.After(requestedAt) })
}
