package member

import (
	"context"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/backoff"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// retryTimeout is how long a transient error is retried. It is short, because a webhook that is down causes the
	// same status as an etcd election. The other limits are for PreviewClient and ForPolling.
	retryTimeout, previewRetryTimeout, pollRetryTimeout = 20 * time.Second, 5 * time.Second, 2 * time.Second
	// brokenMemberTTL is how long a client retries no error of a member after its retries did not help. Otherwise, a
	// permanent error would cost the whole timeout for each manifest.
	brokenMemberTTL = time.Minute
	// expectedAgentInterval is the delay between the attempts of an operation whose agent is expected back.
	expectedAgentInterval = 5 * time.Second
)

var (
	// transientPattern matches the errors of Go and client-go that kubectl's libraries pass on only as text.
	transientPattern = regexp.MustCompile(`connection (reset|refused|lost)|broken pipe|i/o timeout|\bEOF$|http2: |` +
		`stream error: |TLS handshake timeout|etcdserver: |an error on the server|the server (is currently|was) unable`)
	// notWrittenPattern matches a failure of kubectl's read before an apply, or of the call of an admission webhook.
	notWrittenPattern = regexp.MustCompile(
		`^error when retrieving current configuration|Internal error occurred: failed calling webhook "`)
)

// retryPolicy determines how long a client retries.
type retryPolicy struct {
	// agentDeadline returns the time until which an operation that starts now waits for a disconnected agent.
	agentDeadline func() time.Time
	// awaitsExpectedAgents reports whether to keep waiting after agentDeadline for an agent that is expected back. It
	// may be nil.
	awaitsExpectedAgents func() bool
	timeout              time.Duration
	// brokenAt has the time at which the retries for a member last timed out. Copies of a client share it.
	brokenAt *sync.Map
	// agentExpectedAt is nil, except in a client for polling. Copies of that client share it.
	agentExpectedAt *atomic.Pointer[time.Time]
}

// WithAgentDeadline returns a client that waits for disconnected agents until t, instead of Pool.ReconnectDeadline.
func (c Client) WithAgentDeadline(t time.Time) Client {
	c.retry.agentDeadline = func() time.Time { return t }
	return c
}

// AwaitingExpectedAgents returns a client whose operations for a stage also wait for an agent that is expected back, as
// those of a single account do. The waits end when stop is done.
func (c Client) AwaitingExpectedAgents(stop context.Context) Client {
	c.retry.awaitsExpectedAgents = func() bool { return stop.Err() == nil }
	return c
}

// BeforeFirstWave returns a client for the reads and dry runs that decide which members a rollout includes.
func (c Client) BeforeFirstWave(spec *groupspec.Spec) Client {
	c = c.WithAgentDeadline(c.pool.agentDeadline(spec))
	if !spec.SkipDisconnected { // Otherwise, a disconnected member does not fail the stage.
		c.retry.awaitsExpectedAgents = func() bool { return true }
	}
	return c
}

// shouldAwaitAgent reports whether a stage's operation waits for the agent whose absence has caused a result.
func (p retryPolicy) shouldAwaitAgent(ctx context.Context, a *Result) bool {
	return isAgentExpectedByStage(ctx, a) && p.awaitsExpectedAgents != nil && p.awaitsExpectedAgents()
}

func isAgentExpectedByStage(ctx context.Context, a *Result) bool {
	isStage := call.CallerOf(ctx).Execution != ""
	return isStage && a.IsAgentExpected()
}

// ForPolling returns a client for a caller that repeats its reads or must respond soon. The client waits for no agent,
// and retries only briefly.
func (c Client) ForPolling() Client {
	c.retry = retryPolicy{timeout: pollRetryTimeout, brokenAt: &sync.Map{},
		agentExpectedAt: &atomic.Pointer[time.Time]{}}
	return c.WithAgentDeadline(time.Time{})
}

// AgentExpectedAt returns when a stage's read with this polling client last failed because of an agent that is expected
// back, or the zero time. The caller must not time out then, because the resource may have become healthy unobserved.
func (c Client) AgentExpectedAt() time.Time {
	if at := c.retry.agentExpectedAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// IsForPolling reports whether the client leaves the wait for an agent to its caller.
func (c Client) IsForPolling() bool { return c.retry.agentExpectedAt != nil }

// Retry calls send again while the agent is disconnected, and after a transient error of an operation that changed
// nothing. Every read and dry run uses Retry. Write does not call it, because its caller decides whether the change
// is still allowed.
func (c Client) Retry(ctx context.Context, send func(attempt int) Result) Result {
	agentDeadline, deadline := c.retry.agentDeadline(), time.Now().Add(c.retry.timeout)
	delays := backoff.Backoff{BaseDelay: RetryInterval / 10, MaxDelay: c.retry.timeout / 5}
	for attempt := 0; ; attempt++ {
		a, delay := send(attempt), RetryInterval
		if c.IsForPolling() && isAgentExpectedByStage(ctx, &a) {
			c.retry.agentExpectedAt.Store(new(time.Now()))
		}
		// A request that times out can alone exceed the limit. Only a poll must not wait for a second such request.
		restartsTimeout := attempt == 0 && !c.IsForPolling()
		if a.IsDisconnected() || restartsTimeout {
			deadline = time.Now().Add(c.retry.timeout)
		}
		switch brokenAt, wasBroken := c.retry.brokenAt.Load(a.Member); {
		case a.IsDisconnected() && time.Now().Before(agentDeadline):
		case c.retry.shouldAwaitAgent(ctx, &a):
			delay = expectedAgentInterval
		case !a.IsTransient() || a.mayHaveWritten || wasBroken && time.Since(brokenAt.(time.Time)) < brokenMemberTTL:
			return a
		case time.Now().Before(deadline):
			delay = delays.Next()
		default:
			c.retry.brokenAt.Store(a.Member, time.Now())
			return a
		}
		if backoff.Sleep(ctx, delay) != nil {
			return a
		}
	}
}

// IsTransient reports whether the API server, or the connection to it, failed in a way that a retry may resolve.
func (a *Result) IsTransient() bool {
	return slices.ContainsFunc(a.Outcome.GetFailures(), func(f *linkv1.Failure) bool {
		return f.GetCode() == http.StatusTooManyRequests || f.GetCode() >= http.StatusInternalServerError ||
			f.GetCause() == linkv1.Failure_CAUSE_UNREACHABLE || f.GetDiscoveryFailed() ||
			f.GetCause() == linkv1.Failure_CAUSE_CLIENT && transientPattern.MatchString(f.GetMessage())
	})
}

// failedBeforeWrite reports whether an error proves that the change of one object was not stored.
//
// Such an operation stores its change with one request, and no later request can fail it, except in a delete, which
// then waits. The failed request was therefore that write or an earlier one. An API server sends 429 instead of
// handling a request, and calls admission webhooks before it stores anything. Every other error of a write, including
// "leader changed", a timeout and a gateway's 503, can follow the commit.
func (a *Result) failedBeforeWrite(op *linkv1.Operation) bool {
	failures := a.Outcome.GetFailures()
	return len(failures) == 1 && op.GetDelete() == nil &&
		(failures[0].GetCode() == http.StatusTooManyRequests || notWrittenPattern.MatchString(failures[0].GetMessage()))
}
