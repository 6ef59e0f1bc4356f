package query

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/group/check"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/supervise"
	"github.com/fairlead/fairlead/internal/limits"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file reads one object from all members, and returns its least healthy copy.

const (
	// MemberAnnotation is the annotation that names the member from which an object was read through a group.
	MemberAnnotation = "fairlead.io/account"
	// maxStatusReasons limits the different reasons in the status of a group's object.
	maxStatusReasons = 5
)

// CheckHealth reads an object from the members of a group, and returns the health of its least healthy copy.
func (q *Reader) CheckHealth(ctx context.Context, name string, op *linkv1.Operation, holdTimeout time.Duration,
	output io.Writer) (*linkv1.Outcome, *clouddriverv1.Health, error) {
	r, members, err := q.Directory.RequireVisible(name)
	if err != nil {
		return nil, nil, err
	}
	if err := q.Directory.Authorize(ctx, registry.ActionRead, members...); err != nil {
		return member.GroupFailure(r, err), nil, nil
	}
	// Without the journal, a stage could succeed despite a rollback or a failed Job, or fail without a rollback.
	wait, err := q.Supervisor.FindStageWait(ctx, r.Name, op.GetGet())
	needsJournal := r.AutoRollback || kube.RefOf(op.GetGet()).HasKind("job")
	switch {
	case err != nil && needsJournal:
		return member.GroupFailure(r, err), nil, nil
	case wait != nil && wait.HasFailed():
		if failed, _ := wait.FindFailedJob(); slices.Contains(members, failed) {
			if s := q.checkMembers(ctx, r, []string{failed}, op, 0, wait); s.object != nil {
				_, _ = output.Write(s.object) // A write error means that the caller has disconnected.
				cause := &clouddriverv1.Health{LogLines: s.health.GetLogLines()}
				return s.outcome, wait.FailedHealth(s.application, cause), nil
			}
		}
		return wait.WriteResult(output)
	}
	status := q.checkMembers(ctx, r, members, op, holdTimeout, wait)
	if wait != nil {
		if (status.object == nil || status.health != nil) && wait.HasCompleted() { // It is deleted or being deleted.
			return wait.WriteResult(output)
		}
		wait.WasOnlyResized = func(account string, t history.TrackedObject, live kube.Object) bool {
			return check.WasOnlyResized(ctx, q.Pool.Client(r.Name).ForPolling(), account, t, live)
		}
		if status.health, err = wait.Observe(ctx, status.readings, status.application, status.health); err != nil {
			return member.GroupFailure(r, err), nil, nil
		}
	}
	if call.CallerOf(ctx).IsDeck && status.object != nil {
		q.addNotices(ctx, r.Name, kube.RefOf(op.GetGet()), &status)
	}
	_, _ = output.Write(status.object) // A write error means that the caller has disconnected.
	return status.outcome, status.health, nil
}

// mergedStatus is the result of reading an object from all members. If the read has failed, it has only an outcome.
type mergedStatus struct {
	outcome  *linkv1.Outcome
	readings []healthcheck.Reading
	// object is the least healthy copy. health is that copy's health with the reasons of all members in the same state.
	object []byte
	health *clouddriverv1.Health
	// application is the Spinnaker application of object, on which Clouddriver checks the user's permission.
	application string
	// disconnected lists the members that could not be read, and that the status omits.
	disconnected []string
}

// checkMembers reads an object with its causes from the members (see verified.go), and holds the read for up to
// holdTimeout. wait may be nil.
func (q *Reader) checkMembers(ctx context.Context, r *groupspec.Spec, members []string, op *linkv1.Operation,
	holdTimeout time.Duration, wait *supervise.StageWait) mergedStatus {
	adapt := func(account string, op *linkv1.Operation) *linkv1.Operation {
		op = q.Checker.WithDiagnosis(account, op)
		wait.AdaptRead(account, op.GetGet())
		return op
	}
	found, disconnected, failure, release := q.readMembers(ctx, q.Pool.Client(r.Name).ForPolling(), r, members, op,
		adapt, q.readVerifiedMember(ctx, r.Name, members, op))
	defer release()
	if failure != nil {
		return mergedStatus{outcome: failure}
	}
	readings, err := q.assessMembers(ctx, found)
	if err != nil {
		return mergedStatus{outcome: member.GroupFailure(r, err)}
	}
	// A hold keeps the members' responses in memory, so leave half of the shared buffer to other reads.
	if q.BufferedBytes.Load() <= limits.GroupOutputBytes/2 {
		q.Checker.HoldRead(ctx, op, holdTimeout, readings)
	}
	if !slices.ContainsFunc(readings, func(m healthcheck.Reading) bool { return m.IsAssessed() }) {
		return mergedStatus{outcome: readings[0].Outcome} // The object was deleted from every member during the hold.
	}
	readings = slices.DeleteFunc(readings, func(m healthcheck.Reading) bool { return m.IsNotFound() })
	worst, merged, err := selectLeastHealthy(readings)
	if err != nil {
		return mergedStatus{outcome: member.GroupFailure(r, err)}
	}
	health := q.Checker.Report(ctx, &worst)
	if health != nil {
		health.Reason = summarizeReasons(worst, readings)
		health.FailsInMs = healthcheck.MillisUntilFailure(readings...)
	}
	return mergedStatus{outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}, readings: readings, object: merged,
		health: health, application: worst.Application, disconnected: disconnected}
}

// mergeObjects returns the least healthy of the members' objects.
func (q *Reader) mergeObjects(ctx context.Context, results []member.Result) ([]byte, error) {
	readings, err := q.assessMembers(ctx, results)
	if err != nil {
		return nil, err
	}
	_, merged, err := selectLeastHealthy(readings)
	return merged, err
}

// assessMembers assesses each successful response with the policy of its member.
func (q *Reader) assessMembers(ctx context.Context, results []member.Result) ([]healthcheck.Reading, error) {
	readings := make([]healthcheck.Reading, len(results))
	for i, a := range results {
		if readings[i] = q.Checker.Assess(a.Member, a.Outcome, a.Output); !readings[i].IsAssessed() {
			return nil, fmt.Errorf("%s: %w", a.Member, member.ErrNotAnObject)
		}
	}
	q.Checker.Complete(ctx, readings)
	return readings, nil
}

// selectLeastHealthy returns the first reading in the worst state, and its object with MemberAnnotation. A group
// therefore looks healthy only when all its members are.
func selectLeastHealthy(readings []healthcheck.Reading) (worst healthcheck.Reading, object []byte, _ error) {
	worst = slices.MaxFunc(readings, func(a, b healthcheck.Reading) int { return a.Severity() - b.Severity() })
	o, err := kube.Decode(worst.Output)
	if err == nil {
		object, err = kube.EncodeJSON(o.With(worst.Account, "metadata", "annotations", MemberAnnotation))
	}
	return worst, object, err
}

// summarizeReasons returns the reasons of the members that are in the same state as worst, with one line for each
// reason. The reason of worst is first, because the log lines belong to that member. A copy that belongs
// to another application is omitted, because Clouddriver authorizes the user only for the application of worst.
func summarizeReasons(worst healthcheck.Reading, readings []healthcheck.Reading) string {
	var members []rollout.Member
	for _, r := range readings {
		m := rollout.Member{Name: r.Account, Problem: rollout.Problem{Reason: r.Reason, Summary: r.Summary}}
		switch {
		case r.Account == worst.Account:
			members = slices.Insert(members, 0, m)
		case r.State == worst.State && strings.EqualFold(r.Application, worst.Application):
			members = append(members, m)
		}
	}
	return strings.Join(rollout.LimitReasons(rollout.SummarizeReasons(members), maxStatusReasons), "\n")
}
