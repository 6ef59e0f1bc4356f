package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// readMerged runs a read-only operation on all members and merges their responses.
func (g *Groups) readMerged(ctx context.Context, r *groupspec.Spec, members []string, op *linkv1.Operation,
	output io.Writer) *linkv1.Outcome {
	return g.readMergedWithRetry(ctx, time.Time{}, r, members, op, output)
}

// readMergedWithRetry is like readMerged, but retries disconnected agents until the deadline.
func (g *Groups) readMergedWithRetry(ctx context.Context, deadline time.Time, r *groupspec.Spec, members []string,
	op *linkv1.Operation, output io.Writer) *linkv1.Outcome {
	var merge func([]memberResult) ([]byte, error)
	switch op.GetOperation().(type) {
	case *linkv1.Operation_Get:
		merge = g.mergeObjects
	case *linkv1.Operation_List:
		merge, members = g.listMerger(ctx, r), g.membersForList(ctx, r.Name, members, op.GetList())
	case *linkv1.Operation_Logs:
		merge = joinLogs
	case *linkv1.Operation_RolloutHistory:
		merge, members = commonRevisions, g.membersForRevisionHistory(ctx, r, members, op.GetRolloutHistory())
	default:
		return failedOutcome(fmt.Sprintf("group %s: this command is not supported for a group; run it on a member", r.Name))
	}
	found, failure, release := g.readMembers(ctx, deadline, r, members, op, nil)
	defer release()
	if failure != nil {
		return failure
	}
	merged, err := merge(found)
	if err != nil {
		return groupFailure(r, err)
	}
	_, _ = output.Write(merged) // A write error means that the caller has disconnected.
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}
}

// readMembers runs a read-only operation on all members, and retries disconnected agents until the deadline. If adapt
// is not nil, it returns the operation for each member. readMembers returns either at least one successful response or
// the outcome of the failed read. In both cases, the caller must call release when it no longer needs the responses.
func (g *Groups) readMembers(ctx context.Context, deadline time.Time, r *groupspec.Spec, members []string,
	op *linkv1.Operation, adapt func(member string, op *linkv1.Operation) *linkv1.Operation,
) (found []memberResult, failure *linkv1.Outcome, release func()) {
	return g.readRemainingMembers(ctx, deadline, r, members, op, adapt, sharedResult{})
}

// readRemainingMembers is like readMembers, but does not read the members for which known already stands.
func (g *Groups) readRemainingMembers(ctx context.Context, deadline time.Time, r *groupspec.Spec, members []string,
	op *linkv1.Operation, adapt func(member string, op *linkv1.Operation) *linkv1.Operation, known sharedResult,
) (found []memberResult, failure *linkv1.Outcome, release func()) {
	// If the journal is unavailable, no member is excluded, and the read needs a response from every member.
	pipeline, journalErr := g.loadPipelineState(ctx, r.Name, "")
	if op.GetRolloutHistory() == nil {
		members = withoutExcluded(members, pipeline.excludedMembers)
	}
	remaining := members
	// Ignore a known response from a member that this pipeline excludes.
	if slices.Contains(members, known.result.member) {
		remaining, found = withoutNames(members, known.members), []memberResult{known.result}
	}
	results := make([]memberResult, len(remaining))
	forEachMember(remaining, func(i int, member string) {
		memberOp := op
		if adapt != nil {
			memberOp = adapt(member, op)
		}
		results[i] = retryWhileDisconnected(ctx, deadline, func() memberResult {
			return g.runOnMemberWithBuffer(ctx, member, memberOp, false,
				&limitedBuffer{sharedByteCount: &g.bufferedBytes,
					maxBytes: limits.GroupOutputBytes})
		})
	})
	var missing []memberResult
	var problems []string
	var bufferedBytes int64
	for _, a := range results {
		bufferedBytes += int64(len(a.output))
		switch {
		case a.truncated:
			problems = append(problems, a.member+": the responses are too large to merge; query the member account directly")
		case a.ok():
			found = append(found, a)
		case a.isNotFound():
			missing = append(missing, a)
		case a.isDisconnected() && r.SkipAbsent && journalErr == nil && !pipeline.notYetHealthy[a.member]:
		default:
			problems = append(problems, a.member+": "+a.errorMessage(nil))
		}
	}
	switch {
	case len(problems) > 0:
		failure = groupFailure(r, fmt.Errorf("%d of %d clusters did not respond%s", len(problems), len(members),
			rollout.FormatList(problems)))
	case len(missing) > 0 && (len(found) == 0 || op.GetRolloutHistory() != nil):
		failure = missing[0].outcome
	case len(found) == 0:
		failure = groupFailure(r, errors.New("no member is connected"))
	}
	return found, failure, func() { g.bufferedBytes.Add(-bufferedBytes) }
}

// groupFailure returns the outcome of a read that failed for a whole group.
func groupFailure(r *groupspec.Spec, err error) *linkv1.Outcome {
	return failedOutcome(fmt.Sprintf("group %s: %s", r.Name, err))
}

// membersForRevisionHistory returns the members on which to run "rollout history". After an incomplete rollout, these
// are the members that the rollout changed, because an undo affects only them. Otherwise, it returns all members.
func (g *Groups) membersForRevisionHistory(ctx context.Context, r *groupspec.Spec, members []string,
	op *linkv1.RolloutHistory) []string {
	key := plan.Ref{Kind: op.GetKind(), Namespace: op.GetNamespace(), Name: op.GetName()}.Key()
	history, err := g.objectHistory(ctx, r.Name, members, key)
	changes := undoableChanges(history, members, key)
	changed := slices.DeleteFunc(slices.Clone(members), func(name string) bool { return len(changes[name]) == 0 })
	if err != nil || len(changed) == 0 {
		return members
	}
	return changed
}
