package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// catalogCache holds an account's current catalog, and reruns discovery to refresh it.
//
// Refreshes are rate limited, and concurrent callers share one refresh. Otherwise, every operation with a misspelled
// kind would rerun discovery. An operation that exceeds the rate limit waits instead of failing, because its kind may
// have just been created.
type catalogCache struct {
	connection *connection
	shared     *SharedState
	// refreshLock is a one-slot semaphore that is held during discovery.
	refreshLock chan struct{}
	// missRefreshLock is a one-slot semaphore for refreshes after a cache miss, which is a lookup of a kind that the
	// catalog does not have or may describe incorrectly. The holder refreshes the catalog on behalf of all operations
	// that had a miss.
	missRefreshLock    chan struct{}
	missRefreshLimiter *rate.Limiter

	mu      sync.Mutex
	current *catalog
	// documents identifies the responses that current was built from.
	documents discoveryDocuments
	// requestedAt is when the current catalog was requested. stale is set when the catalog is known to be outdated.
	requestedAt time.Time
	stale       bool
	// changed is closed and replaced whenever current changes.
	changed chan struct{}
}

const (
	// missRefreshInterval and missRefreshBurst limit how often cache misses trigger discovery.
	missRefreshInterval = time.Second
	missRefreshBurst    = 10
)

func newCatalogCache(c *connection, s *SharedState) *catalogCache {
	return &catalogCache{
		connection:         c,
		shared:             s,
		refreshLock:        make(chan struct{}, 1),
		missRefreshLock:    make(chan struct{}, 1),
		changed:            make(chan struct{}),
		missRefreshLimiter: rate.NewLimiter(rate.Every(missRefreshInterval), missRefreshBurst),
	}
}

// get returns the current catalog. It runs discovery if the catalog is missing or stale.
func (cache *catalogCache) get(ctx context.Context) (*catalog, error) {
	cache.mu.Lock()
	current, stale := cache.current, cache.stale
	cache.mu.Unlock()
	if current != nil && !stale {
		return current, nil
	}
	return cache.refresh(ctx, time.Now())
}

// invalidate makes the next get run discovery again.
func (cache *catalogCache) invalidate() {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	cache.stale = true
}

// currentDocuments returns the documents of the current catalog and the time when they were requested. The time is zero
// if there is no catalog yet.
func (cache *catalogCache) currentDocuments() (discoveryDocuments, time.Time) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	return cache.documents, cache.requestedAt
}

// refreshAfterMiss ensures that the current catalog was requested later than the time since. It waits for the rate
// limit, unless another caller has already refreshed the catalog.
func (cache *catalogCache) refreshAfterMiss(ctx context.Context, since time.Time) error {
	select {
	case cache.missRefreshLock <- struct{}{}:
		defer func() { <-cache.missRefreshLock }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if _, requestedAt := cache.currentDocuments(); requestedAt.After(since) {
		return nil
	}
	if err := cache.missRefreshLimiter.Wait(ctx); err != nil {
		return fmt.Errorf("wait for API discovery: %w", err)
	}
	_, err := cache.refresh(ctx, since)
	return err
}

// refresh runs discovery and returns the new catalog. If the discovery for the current catalog started later than the
// time since, refresh returns the current catalog instead.
func (cache *catalogCache) refresh(ctx context.Context, since time.Time) (*catalog, error) {
	select {
	case cache.refreshLock <- struct{}{}:
		defer func() { <-cache.refreshLock }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	cache.mu.Lock()
	current, requestedAt := cache.current, cache.requestedAt
	if current != nil && requestedAt.After(since) {
		cache.mu.Unlock()
		return current, nil
	}
	cache.stale = false
	cache.mu.Unlock()
	startedAt := time.Now()
	config := cache.connection.inventoryConfig(ctx)
	recorder := newDiscoveryRecorder(config.Transport)
	config.Transport = recorder
	fresh, err := discover(ctx, config, cache.shared)
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if err != nil {
		cache.stale = true
		return nil, err
	}
	cache.documents, cache.requestedAt = recorder.documents, startedAt
	if fresh != cache.current {
		cache.current = fresh
		close(cache.changed)
		cache.changed = make(chan struct{})
	}
	return fresh, nil
}

// changedChan returns a channel that is closed when the catalog changes.
func (cache *catalogCache) changedChan() <-chan struct{} {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	return cache.changed
}
