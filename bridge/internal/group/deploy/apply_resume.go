package deploy

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file determines the outcome of the steps that were in flight when a rollout lost its owner.

// agentResultRetention is how long an agent is guaranteed to keep a change in its ledger, the record of its recent
// operation IDs and results (link.LedgerConfig.Retain).
const agentResultRetention = 9 * time.Minute

var errUnknownOutcome = reasoncode.OutcomeUnknown.Wrap(errors.New("outcome unknown: the bridge stopped during the change, and the change cannot be retried safely; check the resource in this cluster"))

// waitForOriginalAgent waits for the agent process that served a member when the member's wave started. It reports
// whether that process is connected and its ledger (its record of recent operation IDs) still covers the wave.
func (ap applier) waitForOriginalAgent(ctx context.Context, account string, detail *history.MemberDetail) bool {
	if len(detail.AgentProcessIDs) != 1 { // With several replicas, it is unknown which replica received the step.
		return false
	}
	for deadline := ap.pool.ReconnectDeadline(); !slices.Equal(ap.pool.AgentProcessIDs(account),
		detail.AgentProcessIDs); {
		if time.Now().After(deadline) || backoff.Sleep(ctx, rollout.TickInterval) != nil {
			return false
		}
	}
	return time.Since(detail.StartedAt) < agentResultRetention
}

// resumeStep completes step i, which the previous owner may have run.
func (ap applier) resumeStep(ctx context.Context, account string, i int, detail *history.MemberDetail,
	hasLedger bool) member.Result {
	step, ran := ap.Plans[account].Steps[i], false
	if hasLedger {
		// Send the step again with its original operation ID. The agent runs the step only if it has no record of that
		// ID.
		a := ap.runStep(ctx, account, i, "")
		switch a.Outcome.GetState() {
		case linkv1.Outcome_STATE_RESULT_LOST:
			ran = true
		case linkv1.Outcome_STATE_CANCELLED, linkv1.Outcome_STATE_UNKNOWN, linkv1.Outcome_STATE_NOT_STARTED:
		default:
			return a
		}
	}
	repeat := func() member.Result { return ap.runStep(ctx, account, i, ap.lease.Row.Owner) }
	if step.IsTrafficPatch {
		// A traffic patch is safe to repeat. Adding a label is idempotent. Removing a label that is already gone fails
		// as Invalid, which counts as a success.
		if a := repeat(); !a.FailedWith("Invalid") {
			return a
		}
		return member.Success(account)
	}
	if step.IsIdempotent() && step.Manifest == nil {
		return repeat()
	}
	live, a := ap.client.InVersionOf(step.Manifest).Get(ctx, account, step.Ref)
	before, current := detail.Objects[step.Ref.Key()].FingerprintBefore, live.Fingerprint()
	switch {
	case !a.OK():
		return a
	case step.Manifest != nil && live != nil && (step.Op.GetCreate() != nil || ran) &&
		diff.HasContent(live, step.Manifest):
		return a // The step has already taken effect, so return the live object as its output.
	case step.Manifest != nil && step.Ref.IsJobOrPod() && live == nil && ran:
		// Do not create the Job or Pod again, because it may have completed and been deleted.
	case step.Manifest != nil:
		return repeat()
	case step.Op.GetDelete() != nil && (live == nil || before != nil && before.UID != current.UID):
		return member.Success(account)
	case step.Op.GetDelete() != nil && before != nil:
		return repeat()
	case ran && before != nil && before.FullHash != current.FullHash:
		return member.Success(account)
	}
	return member.Result{Member: account, Err: errUnknownOutcome}
}
