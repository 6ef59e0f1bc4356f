package cluster

import (
	"context"
	"maps"
	"slices"
	"time"

	"k8s.io/client-go/discovery"

	"github.com/fairlead/fairlead/internal/backoff"
)

// discoveryCheckTimeout limits a check of the discovery documents or of the API server's version.
const discoveryCheckTimeout = 10 * time.Second

// runDiscoveryChecks periodically requests rediscovery if the API server's kinds or version have changed, until ctx is
// canceled. No event announces an upgrade or a new aggregated API, and an account may not be allowed to watch CRDs.
func (c *Cluster) runDiscoveryChecks(ctx context.Context) {
	for backoff.Sleep(ctx, c.timing.discoveryCheckInterval) == nil {
		documents, requestedAt := c.catalogCache.currentDocuments()
		if requestedAt.IsZero() {
			continue // The first discovery has not succeeded yet, and has its own retries.
		}
		changed, err := documents.haveChanged(ctx, c.connection.inventoryConfig(ctx), c.configuredAPIGroups()...)
		if err == nil && !changed {
			changed, err = c.hasServerVersionChanged(ctx)
		}
		if err != nil && ctx.Err() == nil {
			c.log.Debug("cannot check API discovery for changes", "error", err)
		}
		if changed {
			c.requestRediscovery()
		}
	}
}

// configuredAPIGroups returns the API groups of the custom kinds that the account caches or waits for.
func (c *Cluster) configuredAPIGroups() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	groups := map[string]bool{}
	for t := range c.kindStates {
		groups[apiGroupOf(t)] = true
	}
	return slices.Sorted(maps.Keys(groups))
}

// hasServerVersionChanged reports whether the API server's version differs from the version in the cluster info.
func (c *Cluster) hasServerVersionChanged(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, discoveryCheckTimeout)
	defer cancel()
	client, err := discovery.NewDiscoveryClientForConfig(c.connection.inventoryConfig(ctx))
	if err != nil {
		return false, err
	}
	version, err := client.ServerVersionWithContext(ctx)
	if err != nil {
		return false, err
	}
	return version.GitVersion != c.infoCollector.snapshot().GetServerVersion(), nil
}
