package cluster

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubemeta"
)

// This file checks one watch against the cluster. A watch can stay open and miss changes, for example after an etcd
// restore or behind a proxy that drops events. Neither bookmarks nor resource versions reveal every such case, so the
// check compares the version of each resource with a metadata-only list.

// checkResult is the outcome of a watch check, and the value of the result label in the metrics.
type checkResult string

const (
	// checkInSync means that the watch has delivered every listed change.
	checkInSync checkResult = "in_sync"
	// checkStale means that the watch has missed a change.
	checkStale checkResult = "stale"
	// checkPostponed means that the watch was still delivering earlier events, or has failed or ended.
	checkPostponed checkResult = "postponed"
	// checkFailed means that the list failed.
	checkFailed checkResult = "failed"
)

const (
	// cachedPageSize is the page size of a list that the API server serves from its cache. The page is large because
	// API servers before Kubernetes 1.34 read all further pages from etcd.
	cachedPageSize = 10_000
	// maxCheckGracePeriods is how many grace periods a check waits for a watch that is still delivering events.
	maxCheckGracePeriods = 3
)

// listMode selects how a check lists a kind.
type listMode struct {
	// allowStale accepts whatever the API server has in its cache, which can be older than the watch.
	allowStale bool
	pageSize   int
}

// checkOutcome describes a finished check. missedCount is set for checkStale, and err for checkFailed.
type checkOutcome struct {
	result      checkResult
	missedCount int
	err         error
}

// checkWatch compares a watch with the cluster. It calls onListed when its first list has ended. The remaining time is
// usually spent waiting for events.
func (c *Cluster) checkWatch(ctx context.Context, client *rest.RESTClient, w *activeWatch, mode listMode,
	onListed func()) checkOutcome {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.ctx, cancel)()
	outcome := c.compareWithList(ctx, client, w, mode, onListed)
	if outcome.result == checkStale && mode.allowStale {
		// The list may have been the stale side, so only a consistent list can confirm the difference.
		outcome = c.compareWithList(ctx, client, w, listMode{pageSize: pageSize}, func() {})
	}
	if w.ctx.Err() != nil || ctx.Err() != nil || outcome.result == checkStale && w.hasFailure() {
		return checkOutcome{result: checkPostponed}
	}
	return outcome
}

func (c *Cluster) compareWithList(ctx context.Context, client *rest.RESTClient, w *activeWatch, mode listMode,
	onListed func()) checkOutcome {
	comparison := w.index.beginComparison()
	defer w.index.endComparison(comparison)
	listRevision, err := w.listVersions(ctx, client, mode, func(item kubemeta.Item) {
		w.index.compareItem(comparison, item)
	})
	onListed()
	if err != nil {
		return checkOutcome{result: checkFailed, err: err}
	}
	w.index.completeList(comparison)
	previous := w.index.currentActivity()
	for range maxCheckGracePeriods {
		select {
		case <-comparison.resolved:
			return checkOutcome{result: checkInSync}
		case <-ctx.Done():
			return checkOutcome{result: checkPostponed}
		case <-time.After(c.timing.watchCheckGracePeriod):
		}
		missedCount, current := w.index.differences(comparison)
		if missedCount == 0 {
			return checkOutcome{result: checkInSync}
		}
		if !isCatchingUp(previous, current, listRevision) {
			return checkOutcome{result: checkStale, missedCount: missedCount}
		}
		previous = current
	}
	return checkOutcome{result: checkPostponed}
}

// isCatchingUp reports whether a watch may still deliver the changes up to listRevision, given its activity at the
// start and at the end of a grace period. A watch that has passed listRevision will never deliver them, and a watch
// that delivered nothing although the sink had room is silent.
func isCatchingUp(previous, current watchActivity, listRevision string) bool {
	if behind, known := isRevisionBefore(current.revision, listRevision); known && !behind {
		return false
	}
	return current.blocked || current.eventCount != previous.eventCount
}

// listVersions passes the version of each resource to onItem, and returns the resource version of the list.
func (w *activeWatch) listVersions(ctx context.Context, client *rest.RESTClient, mode listMode,
	onItem func(kubemeta.Item)) (string, error) {
	for continueToken := ""; ; {
		page, err := w.readVersionPage(ctx, client, mode, continueToken, onItem)
		if err != nil || page.ContinueToken == "" {
			return page.ResourceVersion, err
		}
		continueToken = page.ContinueToken
	}
}

func (w *activeWatch) readVersionPage(ctx context.Context, client *rest.RESTClient, mode listMode, continueToken string,
	onItem func(kubemeta.Item)) (kubemeta.Page, error) {
	src := listWatcher{client: client, mapping: w.mapping, namespace: w.namespace}
	// Do not retry if the API server is overloaded. The next round repeats the check.
	request := src.request("").SetHeader("Accept", kubemeta.Accept).Param("limit", strconv.Itoa(mode.pageSize)).
		MaxRetries(0)
	if continueToken != "" {
		request.Param("continue", continueToken)
	} else if mode.allowStale {
		request.Param("resourceVersion", "0")
	}
	body, err := request.Stream(ctx)
	if err != nil {
		return kubemeta.Page{}, fmt.Errorf("list %s: %w", w.mapping.Resource.Resource, err)
	}
	defer func() { _ = body.Close() }()
	page, err := kubemeta.ReadList(body, onItem)
	if err == nil && page.ResourceVersion == "" {
		err = errors.New("the response has no resourceVersion")
	}
	if err != nil {
		return kubemeta.Page{}, fmt.Errorf("list %s: %w", w.mapping.Resource.Resource, err)
	}
	return page, nil
}

// isAheadOfCluster reports whether the watch has delivered a later resource version than the cluster has now, which
// means that the cluster was restored or replaced. It needs only the permission to list the watched kind.
func (w *activeWatch) isAheadOfCluster(ctx context.Context, client *rest.RESTClient) bool {
	delivered := w.index.currentActivity().revision
	page, err := w.readVersionPage(ctx, client, listMode{pageSize: 1}, "", func(kubemeta.Item) {})
	if err != nil {
		return false // The check of the same watch reports the error.
	}
	ahead, _ := isRevisionBefore(page.ResourceVersion, delivered)
	return ahead
}
