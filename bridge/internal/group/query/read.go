package query

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/supervise"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Reader reads from the members of a group, and merges their responses.
type Reader struct {
	Directory    *registry.Directory
	Pool         *member.Pool
	Journal      *journal.Journal
	Supervisor   *supervise.Supervisor
	Checker      *healthcheck.Checker
	HealthPolicy readiness.PolicyFunc
	// Cache lets status reads skip the members that are known to be healthy. It may be nil.
	Cache Cache
	// BufferedBytes is the total size of the member responses that are held in memory until they are merged.
	BufferedBytes atomic.Int64
}

// Read runs a read-only operation on all members and merges their responses.
func (q *Reader) Read(ctx context.Context, r *groupspec.Spec, members []string, op *linkv1.Operation,
	isFromClouddriver bool, output io.Writer) *linkv1.Outcome {
	if err := q.Directory.AuthorizeRead(ctx, registry.ActionRead, op, members...); err != nil {
		return member.GroupFailure(r, err)
	}
	if isFromClouddriver {
		members = q.membersForList(ctx, r.Name, members, op.GetList())
	}
	// The pods and logs of a failed Run Job stage are those of the failed member. An error fails the Job's status.
	wait, _ := q.Supervisor.FindStageWait(ctx, r.Name, op.GetGet())
	if account, _ := wait.FindFailedJob(); slices.Contains(members, account) {
		members = []string{account}
	}
	return q.readMerged(ctx, q.Pool.Client(r.Name).ForPolling(), r, members, op, isFromClouddriver, output)
}

// readMerged runs a read that is already authorized.
func (q *Reader) readMerged(ctx context.Context, client member.Client, r *groupspec.Spec, members []string,
	op *linkv1.Operation, isFromClouddriver bool, output io.Writer) *linkv1.Outcome {
	var merge func([]member.Result) ([]byte, error)
	switch op.GetOperation().(type) {
	case *linkv1.Operation_Get:
		merge = func(results []member.Result) ([]byte, error) { return q.mergeObjects(ctx, results) }
	case *linkv1.Operation_List:
		merge = func(results []member.Result) ([]byte, error) { return q.mergeLists(ctx, r, results) }
		if call.CallerOf(ctx).IsDeck { // Deck lists only events.
			merge = mergeEvents
		}
	case *linkv1.Operation_Logs:
		merge = joinLogs
	case *linkv1.Operation_RolloutHistory:
		merge, members = commonRevisions, q.membersForRevisionHistory(ctx, r, members, op.GetRolloutHistory())
	default:
		return member.FailedOutcome(fmt.Sprintf("group %s: this command is not supported for a group; run it on a member", r.Name))
	}
	return q.readAndMerge(ctx, client, r, members, op, isFromClouddriver, merge, output)
}

// readAndMerge runs a read on the members, and writes what merge makes of their successful responses.
func (q *Reader) readAndMerge(ctx context.Context, client member.Client, r *groupspec.Spec, members []string,
	op *linkv1.Operation, isFromClouddriver bool, merge func([]member.Result) ([]byte, error),
	output io.Writer) *linkv1.Outcome {
	found, disconnected, failure, release := q.readMembers(ctx, client, r, members, op,
		func(string, *linkv1.Operation) *linkv1.Operation { return op }, sharedResult{})
	defer release()
	if failure != nil {
		return failure
	}
	outcome := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}
	if len(disconnected) > 0 {
		outcome.Warnings = []string{"the result omits disconnected members" + rollout.FormatList(disconnected)}
	}
	if op.GetGet().GetTable() || op.GetList().GetTable() {
		merge = joinTables
	}
	isGet := op.GetGet() != nil || op.GetList() != nil
	if isGet && !isFromClouddriver {
		connected := withoutNames(members, disconnected)
		outcome.Warnings = append(outcome.Warnings, describeMissing(ctx, op, connected, found)...)
	}
	merged, err := merge(found)
	if err != nil {
		return member.GroupFailure(r, err)
	}
	_, _ = output.Write(merged) // A write error means that the caller has disconnected.
	return outcome
}

// describeMissing returns a warning that names the members without a result, if there are any.
func describeMissing(ctx context.Context, op *linkv1.Operation, members []string, found []member.Result) []string {
	var included []string
	for _, result := range found {
		included = append(included, result.Member)
	}
	missing := withoutNames(members, included)
	if len(missing) == 0 {
		return nil
	}
	_, _, target := operations.VerbAndTarget(ctx, op)
	return []string{"these members lack " + target + rollout.FormatList(missing)}
}

// readMembers runs a read-only operation on all members. The function adapt returns the operation for each
// member. readMembers returns either at least one successful response or the outcome of the failed read. In both
// cases, the caller must call release when it no longer needs the responses.
// The members for which known already stands are not read. disconnected lists the members that the result omits.
func (q *Reader) readMembers(ctx context.Context, client member.Client, r *groupspec.Spec, members []string,
	op *linkv1.Operation, adapt func(account string, op *linkv1.Operation) *linkv1.Operation, known sharedResult,
) (found []member.Result, disconnected []string, failure *linkv1.Outcome, release func()) {
	// If the journal is unavailable, no member is excluded, and the read needs a response from every member.
	pipeline, journalErr := q.Journal.LoadPipelineState(ctx, r.Name, "")
	if op.GetRolloutHistory() == nil {
		members = journal.WithoutExcluded(members, pipeline.ExcludedMembers)
	}
	remaining := members
	// Ignore a known response from a member that this pipeline excludes.
	if slices.Contains(members, known.result.Member) {
		remaining, found = withoutNames(members, known.members), []member.Result{known.result}
	}
	results := make([]member.Result, len(remaining))
	member.ForEach(remaining, func(i int, account string) {
		results[i] = client.RunWithBuffer(ctx, account, adapt(account, op),
			member.NewBuffer(&q.BufferedBytes, limits.GroupOutputBytes))
	})
	var missing []member.Result
	var problems []string
	var bufferedBytes int64
	for _, a := range results {
		bufferedBytes += int64(len(a.Output))
		switch {
		case a.Truncated:
			problems = append(problems, a.Member+": the responses are too large to merge; query the member account directly")
		case a.OK():
			found = append(found, a)
		case a.IsNotFound():
			missing = append(missing, a)
		case a.IsDisconnected() && (call.CallerOf(ctx).IsDeck && op.GetLogs() == nil ||
			r.SkipDisconnected && journalErr == nil && !pipeline.NotYetHealthy[a.Member]):
			disconnected = append(disconnected, a.Member)
		default:
			problems = append(problems, a.Member+": "+a.ErrorMessage(nil))
		}
	}
	switch {
	case len(problems) > 0:
		failure = member.GroupFailure(r, fmt.Errorf("%d of %d clusters did not respond%s", len(problems), len(members),
			rollout.FormatList(problems)))
	case len(missing) > 0 && (len(found) == 0 || op.GetRolloutHistory() != nil):
		failure = missing[0].Outcome
	case len(found) == 0:
		failure = member.GroupFailure(r, errors.New("no member is connected"))
	}
	isFromOrca := client.IsForPolling() && call.CallerOf(ctx).Execution != ""
	lacksResponses := len(problems) > 0 || len(found)+len(missing) == 0
	if isFromOrca && lacksResponses {
		failure = asRepeatable(failure, results)
	}
	return found, disconnected, failure, func() { q.BufferedBytes.Add(-bufferedBytes) }
}

// asRepeatable returns the failure of a read as that of a single account without an agent, if no member has failed for
// another reason. Orca then repeats the read instead of failing its stage.
func asRepeatable(failure *linkv1.Outcome, results []member.Result) *linkv1.Outcome {
	repeatable := &linkv1.Outcome{State: linkv1.Outcome_STATE_NOT_STARTED,
		Reason: failure.GetFailures()[0].GetMessage()}
	for _, a := range results {
		isAnswered := a.OK() || a.IsNotFound()
		hasOtherFailure := !isAnswered && !a.IsDisconnected()
		if a.Truncated || hasOtherFailure {
			return failure
		}
		if a.IsAgentExpected() {
			repeatable.Leaving = true
		}
	}
	return repeatable
}

// membersForRevisionHistory returns the members on which to run "rollout history". After an incomplete rollout, these
// are the members that the rollout changed, because an undo affects only them. Otherwise, it returns all members.
func (q *Reader) membersForRevisionHistory(ctx context.Context, r *groupspec.Spec, members []string,
	op *linkv1.RolloutHistory) []string {
	timeline, err := q.Journal.LoadTimeline(ctx, r.Name, members, kube.RefOf(op))
	releases := timeline.TemplateHistory(r.Name, members)
	changed := slices.DeleteFunc(slices.Clone(members), func(name string) bool { return !releases.HasWithdrawn(name) })
	if err != nil || len(changed) == 0 {
		return members
	}
	return changed
}
