package cluster

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file lists kinds again at a user's request, and reports those that cannot be listed.

const (
	// maxRelistFailures limits the failures that Relist returns.
	maxRelistFailures = 1000
	// relistPollInterval is how often a relist looks for a failure while it waits for a list.
	relistPollInterval = 100 * time.Millisecond
)

// Relist lists kind t from the API server again and restarts its watch. It lists every kind if t is empty, or if t is
// derived from other kinds. It returns when the sink has the lists, or when ctx ends. The result names the resources
// that were not listed. Their lists are still retried afterward.
func (c *Cluster) Relist(ctx context.Context, t cats.Type) []*linkv1.ListFailure {
	since := time.Now()
	c.retrySignals.notifyAll() // End the backoff of the kinds that are failing.
	allKinds := t == "" || t == cats.Applications || t == cats.Clusters
	var failures []*linkv1.ListFailure
	if allKinds || !c.isWatched(t) {
		failures = c.rediscoverForRelist(ctx)
	}
	c.mu.Lock()
	kinds := slices.DeleteFunc(slices.Clone(c.watchedKinds), func(kind cats.Type) bool {
		return !allKinds && kind != t
	})
	c.mu.Unlock()
	// Restart only as many kinds at a time as may be listed, because a kind is not watched while it waits for its turn.
	slots := make(chan struct{}, maxListsPerAccount)
	results := make([][]*linkv1.ListFailure, len(kinds))
	var wg sync.WaitGroup
	for i, kind := range kinds {
		slots <- struct{}{} // Every relist ends with ctx, so this cannot block beyond ctx.
		release := sync.OnceFunc(func() { <-slots })
		wg.Go(func() {
			defer release()
			results[i] = c.relistKind(ctx, kind, since, release)
		})
	}
	wg.Wait()
	failures = append(failures, c.mergeOmittedNamespaces(slices.Concat(results...))...)
	return failures[:min(len(failures), maxRelistFailures)]
}

// mergeOmittedNamespaces replaces the failures in each namespace in which every kind is forbidden with one failure for
// that namespace. The fix for a single kind would also stop caching the kind in the namespaces that work.
func (c *Cluster) mergeOmittedNamespaces(failures []*linkv1.ListFailure) []*linkv1.ListFailure {
	c.infoCollector.mu.Lock()
	reported := c.infoCollector.listFailures.reportedFailures()
	c.infoCollector.mu.Unlock()
	for _, omitted := range reported {
		isCovered := func(f *linkv1.ListFailure) bool { return f.GetNamespace() == omitted.namespace }
		if omitted.cause == causeNamespaceOmitted && slices.ContainsFunc(failures, isCovered) {
			failures = append(slices.DeleteFunc(failures, isCovered), omitted.toProto())
		}
	}
	return failures
}

// rediscoverForRelist reloads the cluster's kinds and namespaces, and returns a failure if discovery does not succeed.
func (c *Cluster) rediscoverForRelist(ctx context.Context) []*linkv1.ListFailure {
	for _, w := range c.watchChecker.activeWatches() {
		if w.metadataOnly {
			w.requestRelist()
		}
	}
	ctx, cancel := context.WithTimeout(ctx, clusterCheckTimeout)
	defer cancel()
	if c.rediscoverKinds(ctx, time.Now()) != nil {
		return []*linkv1.ListFailure{{Reason: "API discovery did not complete, so new kinds may be missing; " +
			"check the agent's log", ReasonCode: string(reasoncode.APIUnavailable)}}
	}
	return nil
}

// relistKind waits for a list of kind t that started after since, and returns the kind's failures. It calls onFailure
// once only failing namespaces remain, and then allows relistFailureDelay for retries.
func (c *Cluster) relistKind(ctx context.Context, t cats.Type, since time.Time,
	onFailure func()) []*linkv1.ListFailure {
	c.mu.Lock()
	s := c.kindStates[t]
	c.mu.Unlock()
	if s == nil {
		return []*linkv1.ListFailure{{Type: string(t), ReasonCode: string(reasoncode.APIUnavailable),
			Reason: `API discovery fails for the kind's API group; run "kubectl get apiservices"`}}
	}
	isListed := func() bool { return s.progress.listStartedAt.After(since) }
	isSettled := func() bool { return s.progress.settledListStartedAt.After(since) }
	if !s.progress.checkCondition(isListed) {
		s.progress.requestRelist()
	}
	var failingSince time.Time
	for {
		pollCtx, cancel := context.WithTimeout(ctx, relistPollInterval)
		listed := s.progress.wait(pollCtx, isListed) == nil
		cancel()
		failures, failsEverywhere := c.currentFailures(s)
		// A failure in one namespace does not apply to the others, whose lists may not even have started.
		onlyFailuresRemain := failsEverywhere || len(failures) > 0 && (listed || s.progress.checkCondition(isSettled))
		if onlyFailuresRemain {
			onFailure()
			failingSince = cmp.Or(failingSince, time.Now())
		}
		switch {
		case listed && len(failures) == 0:
			return nil
		case onlyFailuresRemain && (ctx.Err() != nil || time.Since(failingSince) >= c.timing.relistFailureDelay):
			return failures
		case ctx.Err() != nil:
			return append(failures, &linkv1.ListFailure{Type: string(t), Reason: "the list did not finish in time, " +
				"and continues in the background; run the resync again with --kind",
				ReasonCode: string(reasoncode.Timeout)})
		case listed:
			// Keep polling, because an earlier failure ends only after the new watch has stayed open.
			_ = backoff.Sleep(ctx, relistPollInterval) // If ctx ends, the next iteration returns.
		}
	}
}

// currentFailures returns why the kind is not up to date, or nil if its last requests succeeded. It includes the
// failures that are too recent to be reported in the cluster info.
func (c *Cluster) currentFailures(s *kindState) (failures []*linkv1.ListFailure, failsEverywhere bool) {
	status := s.snapshot()
	recorded, failsEverywhere := c.infoCollector.failuresOfKind(status.Kind)
	for _, f := range recorded {
		failures = append(failures, f.toProto())
	}
	if len(failures) == 0 && status.State != "live" && status.State != "listing" {
		// Rejected credentials, for example, are recorded for the whole account instead of the kind.
		return []*linkv1.ListFailure{{Type: string(status.Kind), ReasonCode: string(reasoncode.ListFailed),
			Reason: truncate.Message(cmp.Or(status.Error, "the kind is not watched"), maxFailureDetailLength)}}, true
	}
	return failures, failsEverywhere
}
