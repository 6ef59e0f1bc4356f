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
var errLate = errors.New("the watch has fallen behind")

// CatchUp returns when the sink has everything that the cluster held of a kind at the given time. A watch does not say
// how late it is. So the API server is asked for its present revision, and the watch has to reach it. If it does not,
// the kind is listed again: the watch is very late, or nothing of the kind has changed and it has nothing to tell. A
// kind that is not watched may be a new one that discovery did not show yet. The error is that of ctx.
func (c *Cluster) CatchUp(ctx context.Context, t cats.Type, since time.Time) error {
	if !c.watchesKind(t) {
		if err := c.lookAgain(ctx, since); err != nil {
			return err
		}
		if !c.watchesKind(t) {
			return nil
		}
	}
	return c.catchUp(ctx, c.stateOf(t), since)
}

func (c *Cluster) catchUp(ctx context.Context, s *kindState, since time.Time) error {
	p := &s.progress
	retry := backoff.Backoff{Base: c.timing.retry, Maximum: c.timing.maximumRetry}
	for {
		if err := p.wait(ctx, p.isComplete); err != nil {
			return err
		}
		if p.read(func() bool { return p.isSince(since) }) {
			return nil
		}
		revision, err := c.presentRevision(ctx, s)
		if err == nil {
			return c.reachRevision(ctx, s, since, revision)
		}
		c.log.Debug("cannot read the current resource version", "kind", s.get().Kind, "error", err)
		if backoff.Sleep(ctx, retry.Next()) != nil {
			return context.Cause(ctx)
		}
	}
}

// reachRevision waits for the watch, and then for a new listing.
func (c *Cluster) reachRevision(ctx context.Context, s *kindState, since time.Time, revision string) error {
	p := &s.progress
	patient, stop := context.WithTimeout(ctx, c.timing.late)
	defer stop()
	err := p.wait(patient, func() bool { return p.isSince(since) || p.isAt(revision) })
	if err == nil || ctx.Err() != nil {
		return err
	}
	p.want()
	return p.wait(ctx, func() bool { return p.isSince(since) })
}

// presentRevision asks the API server for the revision that the kind has now. A list tells it without the objects.
func (c *Cluster) presentRevision(ctx context.Context, s *kindState) (string, error) {
	client, err := requests(ctx, c.connection)
	if err != nil {
		return "", err
	}
	s.mu.Lock()
	src := s.source
	s.mu.Unlock()
	if src == nil {
		return "", errUnasked
	}
	now := source{client: client, mapping: src.mapping, namespace: src.namespace, metadataOnly: true}
	body, err := now.request(metadataList).Param("limit", "1").Stream(ctx)
	if err != nil {
		return "", err
	}
	page, err := readAndClose(body, func([]byte) error { return nil })
	return page.ResourceVersion, err
}

// watchesKind tells whether a kind is one that the sink was told of.
func (c *Cluster) watchesKind(t cats.Type) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Contains(c.watched, t)
}

// lookAgain returns when the sink was told of all kinds that the API server had at the given time.
func (c *Cluster) lookAgain(ctx context.Context, since time.Time) error {
	c.mu.Lock()
	named := c.definitionsKnown && c.policy.GetAll()
	c.mu.Unlock()
	if named {
		if err := c.catchUp(ctx, c.stateOf(definitionNames), since); err != nil {
			return err
		}
	}
	asked := time.Now()
	c.kinds.invalidate()
	c.kindsChanged()
	return c.looked.wait(ctx, func() bool { return c.looked.asked.After(asked) })
}
