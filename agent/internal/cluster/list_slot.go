package cluster

import (
	"context"
	"sync"
	"time"
)

// listSlot is the permission to run a list.
type listSlot struct {
	// release must be called once, when the list has ended.
	release func()
	// releaseAccountSlot lets another list of the account start while this list waits for a slow response. It may be
	// called any number of times.
	releaseAccountSlot func()
}

// acquireListSlot blocks until a list may start. Three limits apply: concurrent lists per account, the start rate per
// API server, and concurrent lists across all accounts. After listSlotTimeout, the list ignores the limit across all
// accounts, so that slow API servers cannot block other accounts.
func (c *Cluster) acquireListSlot(ctx context.Context) (listSlot, error) {
	select {
	case c.listSlots <- struct{}{}:
	case <-ctx.Done():
		return listSlot{}, context.Cause(ctx)
	}
	releaseAccountSlot := sync.OnceFunc(func() { <-c.listSlots })
	timeout := time.NewTimer(c.timing.listSlotTimeout)
	defer timeout.Stop()
	if err := c.limits.listLimiter.Wait(ctx); err != nil {
		releaseAccountSlot()
		return listSlot{}, context.Cause(ctx)
	}
	select {
	case c.sharedState.globalListSlots <- struct{}{}:
		release := func() { <-c.sharedState.globalListSlots; releaseAccountSlot() }
		return listSlot{release: release, releaseAccountSlot: releaseAccountSlot}, nil
	case <-timeout.C:
		return listSlot{release: releaseAccountSlot, releaseAccountSlot: releaseAccountSlot}, nil
	case <-ctx.Done():
		releaseAccountSlot()
		return listSlot{}, context.Cause(ctx)
	}
}
