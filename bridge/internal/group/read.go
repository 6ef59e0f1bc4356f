package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/readiness"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Reader reads from the members of a group, and merges their responses.
type Reader struct {
	Directory    *Directory
	Pool         *Pool
	Journal      *Journal
	Supervisor   *Supervisor
	Checker      *healthcheck.Checker
	HealthPolicy readiness.PolicyFunc
	// Cache lets status reads skip the members that are known to be healthy. It may be nil.
	Cache Cache
	// bufferedBytes is the total size of the member responses that are held in memory until they are merged.
	bufferedBytes atomic.Int64
}

// readMerged runs a read-only operation on all members and merges their responses.
func (q *Reader) readMerged(ctx context.Context, r *groupspec.Spec, members []string, op *linkv1.Operation,
	isFromClouddriver bool, output io.Writer) *linkv1.Outcome {
	if err := q.Directory.authorizeRead(ctx, actionRead, op, members...); err != nil {
		return groupFailure(r, err)
	}
	if isFromClouddriver {
		members = q.membersForList(ctx, r.Name, members, op.GetList())
	}
	return q.readMergedWithRetry(ctx, time.Time{}, r, members, op, output)
}

// readMergedWithRetry runs a read that is already authorized, and retries disconnected agents until the deadline.
func (q *Reader) readMergedWithRetry(ctx context.Context, deadline time.Time, r *groupspec.Spec, members []string,
	op *linkv1.Operation, output io.Writer) *linkv1.Outcome {
	var merge func([]memberResult) ([]byte, error)
	switch op.GetOperation().(type) {
	case *linkv1.Operation_Get:
		merge = q.mergeObjects
	case *linkv1.Operation_List:
		merge = q.listMerger(ctx, r)
	case *linkv1.Operation_Logs:
		merge = joinLogs
	case *linkv1.Operation_RolloutHistory:
		merge, members = commonRevisions, q.membersForRevisionHistory(ctx, r, members, op.GetRolloutHistory())
	default:
		return failedOutcome(fmt.Sprintf("group %s: this command is not supported for a group; run it on a member", r.Name))
	}
	found, failure, release := q.readMembers(ctx, deadline, r, members, op, nil, sharedResult{})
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
// The members for which known already stands are not read.
func (q *Reader) readMembers(ctx context.Context, deadline time.Time, r *groupspec.Spec, members []string,
	op *linkv1.Operation, adapt func(member string, op *linkv1.Operation) *linkv1.Operation, known sharedResult,
) (found []memberResult, failure *linkv1.Outcome, release func()) {
	// If the journal is unavailable, no member is excluded, and the read needs a response from every member.
	pipeline, journalErr := q.Journal.loadPipelineState(ctx, r.Name, "")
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
			return q.Pool.Client(r.Name).runWithBuffer(ctx, member, memberOp,
				newBuffer(&q.bufferedBytes, limits.GroupOutputBytes))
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
	return found, failure, func() { q.bufferedBytes.Add(-bufferedBytes) }
}

// groupFailure returns the outcome of a read that failed for a whole group.
func groupFailure(r *groupspec.Spec, err error) *linkv1.Outcome {
	return failedOutcome(fmt.Sprintf("group %s: %s", r.Name, err))
}

// membersForRevisionHistory returns the members on which to run "rollout history". After an incomplete rollout, these
// are the members that the rollout changed, because an undo affects only them. Otherwise, it returns all members.
func (q *Reader) membersForRevisionHistory(ctx context.Context, r *groupspec.Spec, members []string,
	op *linkv1.RolloutHistory) []string {
	key := plan.Ref{Kind: op.GetKind(), Namespace: op.GetNamespace(), Name: op.GetName()}.Key()
	history, err := q.Journal.objectHistory(ctx, r.Name, members, key)
	changes := undoableChanges(history, members, key)
	changed := slices.DeleteFunc(slices.Clone(members), func(name string) bool { return len(changes[name]) == 0 })
	if err != nil || len(changed) == 0 {
		return members
	}
	return changed
}
