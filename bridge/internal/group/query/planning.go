package query

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/limits"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// PlanningRead runs a read that Clouddriver makes while the plugin computes the plan
// for a member. The read normally goes to that member. The lists that a deploy reads are an exception: Clouddriver
// chooses version numbers from them, so they are merged from all members.
func (q *Reader) PlanningRead(ctx context.Context, group string, planning *clouddriverv1.Planning, op *linkv1.Operation,
	output io.Writer) (*linkv1.Outcome, call.ReadScope, error) {
	r, members, err := q.Directory.RequireVisible(group)
	if err != nil {
		return nil, call.ReadScopeMember, err
	}
	verb, account := history.VerbOf(planning.GetOperation()), planning.GetMember()
	deploys := history.ActionOf(verb) == history.Deploy || history.ActionOf(verb) == history.RunJob
	// Always merge a list of CustomResourceDefinitions, regardless of the operation. Clouddriver caches that list for
	// the whole group.
	isMerged := op.GetList() != nil && deploys || registry.IsCustomKindList(op)
	// A running rollout plans single members again, and a member that has joined since must not fail those plans.
	if !isMerged && slices.Contains(members, account) {
		members = []string{account}
	}
	if err := q.Directory.AuthorizeRead(ctx, registry.ActionPlan, op, members...); err != nil {
		return member.GroupFailure(r, err), call.ReadScopeMember, nil
	}
	if isMerged && !registry.IsCustomKindList(op) {
		return q.listVersions(ctx, r, members, op, output), call.ReadScopeMerged, nil
	}
	if isMerged {
		return q.readMerged(ctx, q.planningClient(r), r, members, op, true, output), call.ReadScopeMerged, nil
	}
	if account == "" {
		return nil, call.ReadScopeMemberRequired, fmt.Errorf("group %s: cannot run this read-only command on the whole group; specify a member account", group)
	}
	if account == group && deploys {
		return q.readForNewMember(ctx, r, members, op, output), call.ReadScopeMember, nil
	}
	if !slices.Contains(members, account) {
		return nil, call.ReadScopeMember, fmt.Errorf("account %q is no longer a member of group %s", account, group)
	}
	a := q.readWithSharedBuffer(ctx, r, account, op)
	if deploys && a.FailedWith("NotFound") {
		a = q.getLatestVersion(ctx, r, op, a)
	}
	if a.Err == nil && a.Truncated {
		a.Err = member.ErrOutputTooLong
	}
	if a.OK() {
		_, _ = output.Write(a.Output) // A write error means that the caller has disconnected.
	}
	return a.Outcome, call.ReadScopeMember, a.Err
}

func (q *Reader) planningClient(r *groupspec.Spec) member.Client {
	return q.Pool.Client(r.Name).BeforeFirstWave(r)
}

// readForNewMember runs a planning read for an imaginary member that has no workloads yet. With the use-source-capacity
// strategy, Clouddriver overwrites the replicas in the plan of every member that has the workload. Only the plan of
// this member keeps the manifest's own replicas, which may be a placeholder, for the desired state. The plan never
// runs.
func (q *Reader) readForNewMember(ctx context.Context, r *groupspec.Spec, members []string, op *linkv1.Operation,
	output io.Writer) *linkv1.Outcome {
	if ref := kube.RefOf(op.GetGet()); ref.IsController() {
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{
			Cause: linkv1.Failure_CAUSE_SERVER, Code: http.StatusNotFound, Reason: "NotFound",
			Message: ref.String() + " not found",
		}}}
	}
	return q.readMerged(ctx, q.planningClient(r), r, members, op, true, output)
}

// readWithSharedBuffer runs a read on one member. The output counts toward limits.GroupOutputBytes, which all
// concurrent group reads share and which is larger than the limit for one object.
func (q *Reader) readWithSharedBuffer(ctx context.Context, r *groupspec.Spec, account string,
	op *linkv1.Operation) member.Result {
	a := q.planningClient(r).RunWithBuffer(ctx, account, op,
		member.NewBuffer(&q.BufferedBytes, limits.GroupOutputBytes))
	q.BufferedBytes.Add(-int64(len(a.Output)))
	return a
}

// getLatestVersion returns the member's own latest version of a versioned workload, after a read of another version
// failed with NotFound. To preserve a workload's replica count, Clouddriver reads the latest version in the whole
// group. A member that lacks that version must still keep its own replica count.
func (q *Reader) getLatestVersion(ctx context.Context, r *groupspec.Spec, op *linkv1.Operation,
	notFound member.Result) member.Result {
	get := op.GetGet()
	match := versionedNamePattern.FindStringSubmatch(get.GetName())
	if match == nil || !kube.RefOf(get).IsController() {
		return notFound
	}
	a := q.readWithSharedBuffer(ctx, r, notFound.Member, &linkv1.Operation{Caller: op.GetCaller(),
		Operation: &linkv1.Operation_List{
			List: &linkv1.List{Kinds: []string{get.GetKind()}, Namespace: get.GetNamespace()},
		}})
	if !a.OK() || a.Truncated {
		return a
	}
	latest, result := -1, notFound
	if err := visitItems([]member.Result{a}, func(_ string, o kube.Object) {
		if name, version, versioned := o.Version(); versioned && name == match[1] && version > latest {
			latest, result = version, a
			result.Output, result.Err = json.Marshal(o)
		}
	}); err != nil {
		return member.Result{Member: a.Member, Err: err}
	}
	return result
}
