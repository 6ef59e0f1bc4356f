package supervise

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/redact"
	"github.com/fairlead/fairlead/internal/shell"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file keeps the outcome of a rollout equal to the result of its stage.
//
// After a rollout has succeeded, Orca itself waits for each manifest, and that wait can still fail or time out. The
// journal therefore records each response that does not end the wait, before Orca gets it. The rollout is then running
// again, with Orca's polls as its heartbeat. It stops if a member fails or the polls end. After that, every read of the
// stage fails, because a rollback makes the members healthy again.

// StageWait is one poll of Orca's wait for the manifests of a rollout.
type StageWait struct {
	*journal.Record

	supervisor *Supervisor
	ref        kube.Ref
	// WasOnlyResized reports whether in-place resizes explain the restarts in a member. Observe requires it.
	WasOnlyResized func(member string, t history.TrackedObject, live kube.Object) bool
}

// FindStageWait returns nil unless the caller is a later task of a stage whose rollout had succeeded, or whose Job has
// failed.
func (s *Supervisor) FindStageWait(ctx context.Context, group string, get *linkv1.Get) (w *StageWait, err error) {
	stage, task := journal.SplitExecutionHeader(call.CallerOf(ctx).Execution)
	if task == 0 {
		return w, nil
	}
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := s.Journal.PipelineRollouts(ctx, group, journal.PipelineID(stage))
	for _, row := range rows {
		rolloutStage, rolloutTask := journal.SplitExecutionHeader(row.ExecutionHeader)
		if rolloutStage != stage {
			continue
		}
		if task <= rolloutTask { // The stage was restarted, and has not deployed again yet.
			break
		}
		r, err := s.Journal.FindSharedRecord(ctx, row.ID)
		if r != nil && (r.IsAwaitedByStage() || r.State.Outcome.Succeeded() &&
			r.Row.HeartbeatAge < journal.StageWaitTTL) {
			w = &StageWait{Record: r, supervisor: s,
				ref: kube.Ref{Kind: get.GetKind(), Namespace: get.GetNamespace(), Name: get.GetName()}}
		}
		return w, err
	}
	return w, err
}

// FailJobStatus makes the later reads of a Run Job stage fail on every bridge, after its rollout has stopped. It
// reports whether that has succeeded. If not, the stage's task must fail.
func (s *Supervisor) FailJobStatus(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	r, err := s.Journal.FindRecord(ctx, id)
	if _, task := journal.SplitExecutionHeader(call.CallerOf(ctx).Execution); err != nil || r == nil || task == 0 {
		return false
	}
	account, job := (&StageWait{Record: r}).FindFailedJob()
	r.Summary.AwaitedObjects = []kube.Ref{job}
	return account != "" && s.Journal.SaveRecord(ctx, r) == nil
}

// FindFailedJob returns the first member in which the Job of a failed Run Job stage was created and did not succeed,
// or else "". It ignores members that could not be read. w may be nil.
func (w *StageWait) FindFailedJob() (account string, job kube.Ref) {
	if w == nil || !w.HasFailed() || history.ActionOf(w.Row.Verb) != history.RunJob {
		return "", job
	}
	for _, m := range w.State.Members {
		for key := range w.Detail.WriteSet {
			t, _ := w.Detail.Members[m.Name].FindObject(key)
			if t.FingerprintAfter != nil && m.Phase == rollout.Failed && !m.IsTransient() {
				return m.Name, t.Ref
			}
		}
	}
	return "", job
}

// findObject returns a member's copy of the awaited object. A manifest without a namespace goes to the default
// namespace of each member, but Orca knows only the namespace of one member.
func (w *StageWait) findObject(member string) (history.TrackedObject, bool) {
	if t, tracked := w.Detail.Members[member].FindObject(w.ref.Key()); tracked {
		return t, true
	}
	return w.Detail.Members[member].FindObject(kube.Ref{Kind: w.ref.Kind, Name: w.ref.Name}.Key())
}

// AdaptRead directs a read of the awaited object to a member's copy. w may be nil.
func (w *StageWait) AdaptRead(member string, get *linkv1.Get) {
	if w == nil {
		return
	}
	if t, tracked := w.findObject(member); tracked {
		if get.Namespace = t.Ref.Namespace; !t.RanToCompletion {
			get.WaitAfterVersion = t.JobVersion
		}
	}
}

// HasFailed reports whether the rollout has stopped, so that its stage must fail.
func (w *StageWait) HasFailed() bool {
	return w.Row.State != string(rollout.Running) && !w.State.Outcome.Succeeded()
}

// HasCompleted reports whether the awaited object is a Job or a Pod that the rollout has seen complete in every member
// that has succeeded. That result is final, even if the object has been deleted since.
func (w *StageWait) HasCompleted() bool {
	return w.State.CountMembers(rollout.Healthy) > 0 && !slices.ContainsFunc(w.State.Members,
		func(m rollout.Member) bool {
			t, _ := w.findObject(m.Name)
			return m.HasSucceeded() && !t.RanToCompletion
		})
}

// application returns the Spinnaker application of the awaited object.
func (w *StageWait) application() string {
	var t history.TrackedObject
	for _, member := range w.ChangedMembers() {
		if t, _ = w.findObject(member); t.Application != "" {
			break
		}
	}
	return w.ApplicationOf(t)
}

// WriteResult responds to a poll if HasFailed or HasCompleted. It writes a placeholder, because a rollback or a TTL may
// have removed the object, and Orca waits for a missing object until its timeout. Orca also keeps waiting if Fiat
// denies the read, so the placeholder has the object's application.
func (w *StageWait) WriteResult(output io.Writer) (_ *linkv1.Outcome, report *clouddriverv1.Health, _ error) {
	application := w.application()
	placeholder := kube.Object{"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata",
		"metadata": map[string]any{"name": w.ref.Name, "namespace": w.ref.Namespace,
			"annotations": map[string]any{kube.ApplicationAnnotation: application},
			// Clouddriver needs the remaining fields to report the status of a Job.
			"creationTimestamp": time.Now().UTC().Format(time.RFC3339)},
		"spec": kube.Object{"template": kube.Object{}}.With(w.ref.Name, "selector", "matchLabels", "job-name")}
	if w.HasFailed() {
		report = w.FailedHealth(application, nil)
	} else {
		placeholder["status"] = kube.Object{"succeeded": 1}
	}
	content, err := kube.EncodeJSON(placeholder)
	_, _ = output.Write(content) // A write error means that the caller has disconnected.
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}, report, err
}

// FailedHealth returns the health of an object in an application after the rollout has stopped. cause may be nil.
func (w *StageWait) FailedHealth(application string, cause *clouddriverv1.Health) *clouddriverv1.Health {
	message := w.Summary.Error
	if !w.BelongsTo(application) {
		message = fmt.Sprintf("group %s: rollout %s stopped; its cause is shown only in the application of its pipeline",
			w.Row.Group, w.Row.ID)
	}
	reason := strings.TrimSpace(cause.GetReason() + "\n" + message)
	if w.Detail.AutoRollback && history.ActionOf(w.Row.Verb) != history.RunJob { // A rollback keeps Jobs.
		reason += fmt.Sprintf("\nautoRollback restores the changed clusters; for the result, run "+
			`"fairlead group status %s --rollout %s"`, shell.Quote(w.Row.Group), w.Row.ID)
	}
	return &clouddriverv1.Health{State: clouddriverv1.Health_STATE_FAILED, Reason: reason,
		LogLines: cause.GetLogLines(), Rollout: &clouddriverv1.RolloutLink{Id: w.Row.ID}}
}

// Observe stores what the members' readings mean for the rollout, and returns the health to report with an object of
// the given application. There are no readings if the read has failed, which Orca retries.
func (w *StageWait) Observe(ctx context.Context, readings []healthcheck.Reading, application string,
	report *clouddriverv1.Health) (*clouddriverv1.Health, error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	failures, isPending := w.assess(readings)
	if !isPending && len(failures) == 0 && !w.IsAwaitedByStage() {
		return report, nil
	}
	mustStop := len(failures) > 0 || w.Row.StopReason != ""
	w.Summary.AwaitedObjects = slices.DeleteFunc(w.Summary.AwaitedObjects, func(r kube.Ref) bool { return r == w.ref })
	if isPending || mustStop {
		w.Summary.AwaitedObjects = append(w.Summary.AwaitedObjects, w.ref)
	}
	switch {
	case mustStop:
		errorHasCause := len(failures) > 0 && w.BelongsTo(application)
		for i, m := range w.State.Members {
			if problem, failed := failures[m.Name]; failed {
				w.State.Members[i].Phase, w.State.Members[i].Problem = rollout.Failed, problem
				errorHasCause = errorHasCause && problem.Detail == ""
			}
		}
		if errorHasCause {
			report = &clouddriverv1.Health{LogLines: report.GetLogLines()}
		}
		err := w.supervisor.stopAwaitedRollout(ctx, w.Record, journal.StopRequest(w.Row.StopCode, w.Row.StopReason))
		return w.FailedHealth(application, report), err
	case w.IsAwaitedByStage():
		w.State.Outcome = rollout.Running
		w.State.SetReason(rollout.Problemf(reasoncode.StageWaiting, "the stage is waiting for %s to be healthy",
			w.Summary.AwaitedObjects[0]))
	default:
		w.State.Outcome = w.State.SuccessfulOutcome()
		w.State.SetReason(rollout.Problem{})
	}
	if isPending && report != nil && report.GetState() != clouddriverv1.Health_STATE_FAILED {
		report.State = clouddriverv1.Health_STATE_PROGRESSING // Only another poll can complete the rollout.
	}
	return report, w.supervisor.Journal.SaveRecord(ctx, w.Record)
}

// assess returns the members that fail the stage, and reports whether Orca keeps waiting for the rollout's change.
func (w *StageWait) assess(readings []healthcheck.Reading) (failures map[string]rollout.Problem, isPending bool) {
	if len(readings) == 0 {
		return nil, slices.ContainsFunc(w.ChangedMembers(), func(member string) bool {
			t, tracked := w.findObject(member)
			return tracked && !t.RanToCompletion
		})
	}
	failures, restarted := map[string]rollout.Problem{}, map[string]rollout.Problem{}
	for _, r := range readings {
		t, _ := w.findObject(r.Account)
		hasRestarted := t.Soak.Restarts != nil && r.Outcome.GetRestartCount() > t.Soak.RestartCount()
		if t.FingerprintAfter == nil || r.State == health.Healthy && !hasRestarted {
			continue
		}
		switch live, err := kube.Decode(r.Output); {
		case err != nil || !hasRolloutsChange(t, live): // It has someone else's change.
		case r.State == health.Failed:
			failures[r.Account] = w.describeFailure(r.ReasonCode(), "failed after the last wave", r, live)
		case hasRestarted && !w.WasOnlyResized(r.Account, t, live):
			restarted[r.Account] = w.describeFailure(reasoncode.ContainerRestarted,
				"a container restarted after the last wave", r, live)
			fallthrough
		default:
			isPending = isPending || r.IsPending()
		}
	}
	if p := w.State.Policy; p != nil &&
		!w.State.AllowsFailures(p.MaxFailures, slices.Collect(maps.Keys(restarted))...) {
		maps.Copy(failures, restarted)
	}
	return failures, isPending
}

// hasRolloutsChange reports whether a live object still has the rollout's change. The plan is no longer available, so
// the object's last applied manifest shows which fields a deploy has written.
func hasRolloutsChange(t history.TrackedObject, live kube.Object) bool {
	current := live.ContentFingerprint()
	return t.FingerprintAfter.Matches(current) ||
		t.StillHasChange(plan.Step{Manifest: live.LastApplied()}, live, current)
}

// describeFailure returns a member's problem with the cause from its reading. The rollout's manifests are no longer
// available to redact that cause, so it is not stored if the object holds a Secret.
func (w *StageWait) describeFailure(code reasoncode.Code, event string, r healthcheck.Reading,
	live kube.Object) rollout.Problem {
	if r.Reason == "" {
		return rollout.Problemf(code, "%s: %s", w.ref, event)
	}
	problem := member.HealthProblem(r.Assessment, redact.HoldsSecret(live))
	problem.ReasonCode = code
	return problem.WithPrefix(fmt.Sprintf("%s: %s: ", w.ref, event))
}

// stopAwaitedRollout stops a rollout that had succeeded. Run then starts its automatic rollback.
func (s *Supervisor) stopAwaitedRollout(ctx context.Context, r *journal.Record, reason rollout.Problem) error {
	// A sync must not spread the release. Leave the manifests that a later rollout has stored.
	later, err := s.Journal.LoadLaterChanges(ctx, history.RollbackScope{Target: r.Event(nil)})
	if err != nil {
		return err
	}
	if err := s.DesiredState.Withdraw(ctx, r, later.ReplacedManifests); err != nil {
		return err
	}
	r.State.Outcome = rollout.Stopped
	r.State.SetReason(reason)
	if err := s.Journal.SaveRecord(ctx, r); err != nil {
		return err
	}
	s.RecordOutcome(rollout.Stopped)
	s.Log.Warn("rollout stopped after its last wave, because its stage did not succeed", "group", r.Row.Group,
		"rollout", r.Row.ID, "reason", r.Summary.Error)
	return nil
}
