package member

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/backoff"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file distinguishes a slow operation, which may take minutes, from a member that has stopped responding.

const (
	// ProbeTimeout is how long a member may take to answer a read before it counts as unresponsive.
	ProbeTimeout = 10 * time.Second
	// probeInterval is how long an operation runs before each probe of its member.
	probeInterval = 2 * time.Second
)

var errUnresponsive = errors.New("the agent or its API server stopped responding")

// WithLivenessProbe returns a client that cancels an operation if its member stops responding. The probes begin when
// start is closed.
func (c Client) WithLivenessProbe(start <-chan struct{}) Client {
	c.probeStart = start
	return c
}

// run runs an admitted operation.
func (c Client) run(ctx context.Context, member string, op *linkv1.Operation, output io.Writer) Result {
	if c.probeStart != nil {
		var prober sync.WaitGroup
		defer prober.Wait()
		var cancel context.CancelCauseFunc
		ctx, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		prober.Go(func() { cancel(c.awaitFailedProbe(ctx, member)) })
	}
	a := Result{Member: member}
	a.Outcome, a.Err = c.pool.Runner.Run(ctx, member, op, c.options, output)
	a.IsUnresponsive = errors.Is(context.Cause(ctx), errUnresponsive) &&
		a.Outcome.GetState() != linkv1.Outcome_STATE_DONE
	if a.IsUnresponsive && !a.IsDisconnected() {
		a.Outcome, a.Err = &linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN, Reason: errUnresponsive.Error()}, nil
	}
	return a
}

// awaitFailedProbe returns errUnresponsive when a probe gets no response, or nil when ctx is done.
func (c Client) awaitFailedProbe(ctx context.Context, member string) error {
	select {
	case <-c.probeStart:
	case <-ctx.Done():
	}
	probe := &linkv1.Operation{Caller: CallerOf(ctx),
		Operation: &linkv1.Operation_Get{Get: &linkv1.Get{Kind: "namespace", Name: "default"}}}
	for backoff.Sleep(ctx, probeInterval) == nil {
		// The probe does not wait for capacity, which the unanswered operations may have used up.
		probeCtx, cancel := context.WithTimeout(ctx, ProbeTimeout)
		outcome, _ := c.pool.Runner.Run(probeCtx, member, probe,
			call.Options{Group: c.options.Group, IsRepeatedRead: true}, io.Discard)
		hasTimedOut := probeCtx.Err() != nil
		cancel()
		// A denial is a response too, and so is the report of a busy agent that it did not start the probe.
		if hasTimedOut && outcome.GetState() != linkv1.Outcome_STATE_NOT_STARTED ||
			outcome == nil && len(c.pool.AgentProcessIDs(member)) == 0 {
			return errUnresponsive
		}
	}
	return nil
}
