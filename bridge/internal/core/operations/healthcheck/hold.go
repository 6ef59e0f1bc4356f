package healthcheck

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/health"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxHoldTimeout limits one hold. It is less than the time that operations have to finish at shutdown.
	maxHoldTimeout = 15 * time.Second
	// maxHeldReads limits the concurrent holds of a bridge. Further reads are not held.
	maxHeldReads = 128
	// maxWatchedAccounts limits the accounts that one hold watches at the same time. A group is healthy only when all
	// its members are, so the other members can be read later.
	maxWatchedAccounts = 16
	// watchTimeout limits one watch, because causes change without a new version of the workload.
	watchTimeout = 5 * time.Second
	// lastReadTimeout is how long after the end of a hold its last read may take.
	lastReadTimeout = 2 * time.Second
	// pollInterval is the delay between reads if an agent cannot watch, or if the object keeps changing. The first
	// maxImmediateReads reads after changes have no delay.
	pollInterval      = 500 * time.Millisecond
	maxImmediateReads = 8
)

// heldRead is the state of one held read.
type heldRead struct {
	checker *Checker
	op      *linkv1.Operation
	// deadline is when the hold ends if the state does not change.
	deadline time.Time
	// stop ends the hold for all accounts.
	stop context.CancelFunc

	mu         sync.Mutex
	readings   []Reading
	readFailed bool
}

// HoldRead waits for up to timeout while Orca would poll again after the given readings, which are the responses of one
// or more accounts to op. It returns when no reading is progressing or any reading has failed. It replaces the readings
// that were progressing with newer ones.
func (c *Checker) HoldRead(ctx context.Context, op *linkv1.Operation, timeout time.Duration, readings []Reading) {
	timeout = min(timeout, maxHoldTimeout)
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)-lastReadTimeout)
	}
	if timeout <= 0 || holdResult(readings) != resultExpired {
		return
	}
	select {
	case c.heldReadSlots <- struct{}{}:
		defer func() { <-c.heldReadSlots }()
	default:
		c.metrics.heldReadsByResult.WithLabelValues(resultRejected).Inc()
		return
	}
	ctx, stop := context.WithTimeout(ctx, timeout+lastReadTimeout)
	defer stop()
	h := &heldRead{checker: c, op: op, deadline: time.Now().Add(timeout), stop: stop, readings: readings}
	var watchers errgroup.Group
	watchers.SetLimit(maxWatchedAccounts)
	for _, i := range pendingByUrgency(readings) {
		if ctx.Err() != nil || !time.Now().Before(h.deadline) {
			break
		}
		watchers.Go(func() error {
			h.watch(ctx, i)
			return nil
		})
	}
	_ = watchers.Wait() // No watcher returns an error.
	result := holdResult(readings)
	if result == resultExpired && h.readFailed {
		result = resultError
	}
	c.metrics.heldReadsByResult.WithLabelValues(result).Inc()
}

// holdResult returns the result of a hold that ends with the given readings.
func holdResult(readings []Reading) string {
	switch {
	case slices.ContainsFunc(readings, func(r Reading) bool { return r.State == health.Failed }):
		return resultFailed
	case slices.ContainsFunc(readings, func(r Reading) bool { return r.orcaWouldPollAgain }):
		return resultExpired
	case slices.ContainsFunc(readings, func(r Reading) bool { return r.assessed }):
		return resultStable
	}
	return resultDeleted
}

// pendingByUrgency returns the indexes of the pending readings. The readings that will fail soonest come first.
func pendingByUrgency(readings []Reading) []int {
	var failing, others []int
	for i := range readings {
		switch r := &readings[i]; {
		case !r.orcaWouldPollAgain:
		case r.failsAt.IsZero():
			others = append(others, i)
		default:
			failing = append(failing, i)
		}
	}
	slices.SortStableFunc(failing, func(a, b int) int { return readings[a].failsAt.Compare(readings[b].failsAt) })
	return append(failing, others...)
}

// watch keeps the reading with index i up to date until it is no longer pending or the hold ends. Only this goroutine
// writes that reading.
func (h *heldRead) watch(ctx context.Context, i int) {
	last, mustPause := h.readings[i], false
	for reads := 1; (last.orcaWouldPollAgain || last.isUnconfirmed) && ctx.Err() == nil; reads++ {
		now := time.Now()
		// If the containers must stay up beyond the deadline, the hold would only delay Orca's next poll.
		if !now.Before(h.deadline) || last.healthyAt.After(h.deadline) && last.failsAt.IsZero() {
			return
		}
		readAt := earliest(h.deadline, now.Add(watchTimeout), last.failsAt, last.healthyAt)
		next, err := h.readNext(ctx, &last, readAt, mustPause)
		if err != nil || !next.assessed && !next.IsNotFound() {
			h.mu.Lock()
			h.readFailed = h.readFailed || !errors.Is(ctx.Err(), context.Canceled)
			h.mu.Unlock()
			h.stop()
			return
		}
		// An agent that cannot watch returns the same version immediately.
		returnedEarly := next.resourceVersion == last.resourceVersion && time.Now().Before(readAt)
		last, mustPause = next, returnedEarly || reads >= maxImmediateReads
		if next.isUnconfirmed && time.Now().Before(h.deadline) {
			continue // A hold would find every brief moment of readiness, most of which Orca's own polls miss.
		}
		h.mu.Lock()
		h.readings[i] = next
		h.mu.Unlock()
		if next.State == health.Failed {
			h.stop()
		}
	}
}

// readNext reads the object when it has changed since the last reading, or at readAt. If mustPause is true or no watch
// is available, it first sleeps for up to pollInterval.
func (h *heldRead) readNext(ctx context.Context, last *Reading, readAt time.Time, mustPause bool) (Reading, error) {
	c := h.checker
	canWatch := c.watchLimiter.tryAcquire(last.Account)
	if canWatch {
		defer c.watchLimiter.release(last.Account)
	}
	if mustPause || !canWatch {
		if err := backoff.Sleep(ctx, min(pollInterval, time.Until(readAt))); err != nil {
			return Reading{}, err
		}
	}
	op := c.WithDiagnosis(last.Account, h.op)
	op.GetGet().Namespace = cmp.Or(last.namespace, op.GetGet().GetNamespace())
	if wait := time.Until(readAt); canWatch && wait > 0 {
		// Round up, so that the agent does not respond just before readAt.
		op.GetGet().WaitAfterVersion, op.GetGet().WaitMs = last.resourceVersion, uint32(wait.Milliseconds()+1)
	}
	return c.read(ctx, last.Account, op, call.Options{IsRepeatedRead: true})
}

// earliest returns the earliest time that is not zero, or the zero time if there is none.
func earliest(times ...time.Time) (first time.Time) {
	for _, t := range times {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	return first
}
