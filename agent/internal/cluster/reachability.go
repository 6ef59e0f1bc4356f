package cluster

import (
	"context"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// reachabilityProblemKey is the key in infoCollector.problems for an API server that does not respond.
const reachabilityProblemKey = "reach"

// reachabilityTracker tracks whether the API server responds.
type reachabilityTracker struct {
	mu sync.Mutex
	// lastResponseAt is the time of the last response. consecutiveFailures counts the failures since then.
	lastResponseAt      time.Time
	consecutiveFailures int
	problem             accountProblem
	// onChange is called whenever the problem field changes. The caller does not hold mu.
	onChange func()

	// probeMu lets the watches that fail together share one probe. It guards the start and the result of the last
	// probe.
	probeMu        sync.Mutex
	probeStartedAt time.Time
	probeErr       error
}

// unreachableThreshold is the number of consecutive failures after which the API server is reported as unreachable. It
// is above one, so that a single broken watch is not reported.
const unreachableThreshold = 2

func (r *reachabilityTracker) recordSuccess() { r.record(nil) }

// recordFailure records a failed request. It ignores a 401, which shows that the server is responding.
func (r *reachabilityTracker) recordFailure(err error) {
	if !apierrors.IsUnauthorized(err) {
		r.record(err)
	}
}

func (r *reachabilityTracker) record(err error) {
	r.mu.Lock()
	before := r.problem
	if err == nil {
		r.lastResponseAt, r.consecutiveFailures, r.problem = time.Now(), 0, accountProblem{}
	} else {
		r.consecutiveFailures++
		if r.consecutiveFailures >= unreachableThreshold || r.lastResponseAt.IsZero() {
			r.problem = accountProblem{classifyConnectionError(err), err.Error()}
		}
	}
	changed := r.problem != before
	r.mu.Unlock()
	if changed && r.onChange != nil {
		r.onChange()
	}
}

func (r *reachabilityTracker) currentProblem() accountProblem {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.problem
}

// checkReachability reports whether the API server responds, after a list or watch has failed with err. An error
// without a Status proves little, because a timeout or a gateway's error can affect a single kind. A separate request
// decides in that case.
func (c *Cluster) checkReachability(ctx context.Context, err error) bool {
	if isAPIServerStatus(err) || classifyFailure(err) == causeTooLarge || c.probeAPIServer(ctx) == nil {
		c.reachability.recordSuccess()
		return true
	}
	if ctx.Err() == nil {
		c.reachability.recordFailure(err)
	}
	return false
}

// probeAPIServer returns nil if the API server responds to a request that starts after the call.
func (c *Cluster) probeAPIServer(ctx context.Context) error {
	r, requestedAt := &c.reachability, time.Now()
	r.probeMu.Lock()
	defer r.probeMu.Unlock()
	if r.probeStartedAt.After(requestedAt) {
		return r.probeErr
	}
	startedAt := time.Now()
	probeCtx, cancel := context.WithTimeout(ctx, clusterCheckTimeout)
	defer cancel()
	client, err := newInventoryClient(probeCtx, c.connection)
	if err != nil {
		return err
	}
	// Request /api, because an access proxy may let anyone read /version.
	if err = client.Get().AbsPath("/api").MaxRetries(0).Do(probeCtx).Error(); isAPIServerStatus(err) {
		err = nil
	}
	if ctx.Err() == nil {
		r.probeStartedAt, r.probeErr = startedAt, err
	}
	return err
}
