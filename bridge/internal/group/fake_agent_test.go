package group

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file is a fake of the router and the agents.

// Run sends an operation to a member's agent.
func (b *fakeBridge) Run(ctx context.Context, member string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (outcome *linkv1.Outcome, err error) {
	if outcome, err = b.admit(ctx, member, op, opts); outcome != nil || err != nil {
		return outcome, err
	}
	var text string
	if b.intercept != nil {
		outcome, text, err = b.intercept(member, op)
	}
	if outcome == nil && err == nil {
		outcome = b.outageOutcome(ctx, member)
	}
	if outcome == nil && err == nil {
		err = b.awaitVersion(ctx, member, op.GetGet())
	}
	b.withLock(func() {
		if outcome == nil && err == nil {
			outcome, text = b.clusters[member].run(op)
		}
		if b.countCall(); b.dead {
			outcome, err = nil, errCrashed
		}
	})
	_, _ = io.WriteString(output, text)
	return outcome, err
}

// admit records an operation. It returns an outcome or an error if the agent does not run it.
func (b *fakeBridge) admit(ctx context.Context, member string, op *linkv1.Operation,
	opts call.Options) (outcome *linkv1.Outcome, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch c, id := b.clusters[member], opts.OperationID; {
	case b.dead || ctx.Err() != nil:
		err = cmp.Or(b.crashErr(), ctx.Err())
	case time.Now().Before(c.drainedUntil):
		err = &operations.DisconnectedError{Account: member, IsAgentExpected: true}
	case c.disconnected:
		err = disconnectedError{}
	case op.GetRehearsal() != nil:
		b.dryRuns = append(b.dryRuns, member)
	case opts.IsMutation && id != "" && c.ledger[id]:
		outcome = &linkv1.Outcome{State: linkv1.Outcome_STATE_RESULT_LOST}
	case opts.IsMutation:
		b.changed, c.ledger[id] = append(b.changed, member), true
	}
	return outcome, err
}

// awaitVersion delays a Get that waits for another resourceVersion.
func (w *fixture) awaitVersion(ctx context.Context, member string, get *linkv1.Get) error {
	w.mu.Lock()
	version, updated := fmt.Sprint(w.clusters[member].version), w.clusters[member].updated
	w.mu.Unlock()
	if get.GetWaitAfterVersion() != version {
		return nil
	}
	select {
	case <-updated:
	case <-time.After(time.Duration(get.GetWaitMs()) * time.Millisecond):
	case <-ctx.Done():
	}
	return ctx.Err()
}

func doneOutcome() *linkv1.Outcome { return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE} }

// serverError returns the outcome of a request that the API server rejected.
func serverError(reason, message string) *linkv1.Outcome {
	code := map[string]uint32{"Forbidden": 403, "NotFound": 404, "AlreadyExists": 409, "Invalid": 422}[reason]
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{
		Cause: linkv1.Failure_CAUSE_SERVER, Reason: reason, Message: message, Code: cmp.Or(code, 500)}}}
}

// disconnectedError is an error that guarantees that the operation did not start.
type disconnectedError struct{}

func (disconnectedError) Error() string { return "its agent is not connected" }

func (disconnectedError) NotStarted() bool { return true }
