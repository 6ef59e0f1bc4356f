package cluster

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/internal/wake"
)

// This file ends the backoff of a failed watch when the cluster contradicts the failure, for example because a deploy
// succeeds in a namespace that was forbidden.

// minEarlyRetryInterval and earlyRetryBurst limit the early retries of one watch. A kind can stay forbidden while
// operations keep succeeding in its namespace.
const minEarlyRetryInterval, earlyRetryBurst = 2 * time.Second, 5

// retrySignal ends the backoff of one kind in one namespace, or in all namespaces if namespace is empty.
type retrySignal struct {
	namespace string
	resource  schema.GroupResource
	// followsWrites is set for the kinds that Spinnaker's views show. A write of any kind can lead to such resources,
	// as a Deployment leads to pods.
	followsWrites bool
	// requests ends any backoff. successes signals a successful operation, which does not end every backoff.
	requests, successes chan struct{}
	limiter             *rate.Limiter
}

// reset discards a pending signal. Call it before an attempt, which makes an earlier signal obsolete.
func (s *retrySignal) reset() {
	for _, pending := range []chan struct{}{s.requests, s.successes} {
		select {
		case <-pending:
		default:
		}
	}
}

// sleep waits for delay or for the signal, after an attempt that ended with failure. It returns an error if ctx is
// canceled.
func (s *retrySignal) sleep(ctx context.Context, delay time.Duration, failure error) error {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	requests, successes := s.requests, s.successes
	if failure != nil && isCostlyToRetry(classifyFailure(failure)) {
		successes = nil
	}
	var earlyRetry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-timer.C:
			return nil
		case <-earlyRetry:
			return nil
		case <-requests:
		case <-successes:
		}
		requests, successes, earlyRetry = nil, nil, time.After(s.limiter.Reserve().Delay())
	}
}

// isCostlyToRetry reports whether a list that failed with cause burdens the API server. The success of an operation's
// small request does not show that such a list would succeed.
func isCostlyToRetry(cause failureCause) bool {
	return cause == causeThrottled || cause == causeTimeout || cause == causeTooLarge
}

// retrySignalSet holds the signals of an account's watches.
type retrySignalSet struct {
	mu          sync.Mutex
	byNamespace map[string]map[*retrySignal]bool
}

func (set *retrySignalSet) add(namespace string, resource schema.GroupResource, followsWrites bool) *retrySignal {
	s := &retrySignal{namespace: namespace, resource: resource, followsWrites: followsWrites, requests: wake.New(),
		successes: wake.New(), limiter: rate.NewLimiter(rate.Every(minEarlyRetryInterval), earlyRetryBurst)}
	set.mu.Lock()
	defer set.mu.Unlock()
	if set.byNamespace == nil {
		set.byNamespace = map[string]map[*retrySignal]bool{}
	}
	if set.byNamespace[namespace] == nil {
		set.byNamespace[namespace] = map[*retrySignal]bool{}
	}
	set.byNamespace[namespace][s] = true
	return s
}

func (set *retrySignalSet) remove(s *retrySignal) {
	set.mu.Lock()
	defer set.mu.Unlock()
	delete(set.byNamespace[s.namespace], s)
}

// notifyAll ends the backoff of every watch.
func (set *retrySignalSet) notifyAll() {
	set.mu.Lock()
	defer set.mu.Unlock()
	for _, signals := range set.byNamespace {
		for s := range signals {
			wake.Notify(s.requests)
		}
	}
}

// notifySuccess ends the backoff of the watches that a successful request for resource in namespace concerns.
func (set *retrySignalSet) notifySuccess(namespace string, resource schema.GroupResource, isWrite bool) {
	set.mu.Lock()
	defer set.mu.Unlock()
	for _, scope := range []string{namespace, ""} {
		for s := range set.byNamespace[scope] {
			if s.resource == resource || isWrite && s.followsWrites {
				wake.Notify(s.successes)
			}
		}
	}
}

// successObserver is an http.RoundTripper that passes the successful requests of operations to the retry signals.
type successObserver struct {
	next    http.RoundTripper
	cluster *Cluster
}

// RoundTrip implements http.RoundTripper.
func (o successObserver) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := o.next.RoundTrip(r)
	if err != nil || response.StatusCode >= http.StatusMultipleChoices {
		return response, err
	}
	if namespace, resource, ok := parseResourcePath(o.cluster.connection.server, r.URL.Path); ok {
		o.cluster.retrySignals.notifySuccess(namespace, resource, r.Method != http.MethodGet)
	}
	return response, nil
}

// parseResourcePath returns the namespace and the resource of a request to server. ok is false for other requests, such
// as discovery.
func parseResourcePath(server, path string) (namespace string, resource schema.GroupResource, ok bool) {
	if u, err := url.Parse(server); err == nil {
		path = strings.TrimPrefix(path, strings.TrimSuffix(u.Path, "/")) // A gateway such as Rancher adds a prefix.
	}
	segments := strings.Split(strings.Trim(path, "/"), "/")
	switch {
	case segments[0] == "api" && len(segments) > 2:
		segments = segments[2:]
	case segments[0] == "apis" && len(segments) > 3:
		resource.Group, segments = segments[1], segments[3:]
	default:
		return "", resource, false
	}
	if segments[0] == "namespaces" && len(segments) > 2 {
		namespace, segments = segments[1], segments[2:]
	}
	resource.Resource = segments[0]
	return namespace, resource, true
}
