package group

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/healthcheck"
	"github.com/fairlead/fairlead/internal/health"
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

// stageWaitTTL is how long after its success a rollout can still be stopped by its stage.
const stageWaitTTL = time.Hour

// stagePollTTL is how long after Orca's last poll the status of a rollout still reports that its stage is waiting.
const stagePollTTL = 30 * time.Second

// stageWait is one poll of Orca's wait for the manifests of a rollout.
type stageWait struct {
	*journalRecord

	supervisor *Supervisor
	ref        plan.Ref
}

// findStageWait returns nil unless the caller is a later task of a stage whose rollout had succeeded.
func (s *Supervisor) findStageWait(ctx context.Context, group string, get *linkv1.Get) (w *stageWait, err error) {
	stage, task := splitExecutionHeader(call.CallerOf(ctx).Execution)
	if task == 0 {
		return w, nil
	}
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	rows, err := s.Journal.PipelineRollouts(ctx, group, pipelineID(stage))
	for _, row := range rows {
		rolloutStage, rolloutTask := splitExecutionHeader(row.ExecutionHeader)
		if rolloutStage != stage {
			continue
		}
		if task <= rolloutTask { // The stage was restarted, and has not deployed again yet.
			break
		}
		r, err := s.Journal.findRecord(ctx, row.ID)
		if r != nil && (r.isAwaitedByStage() || r.state.Outcome.Succeeded() && r.row.HeartbeatAge < stageWaitTTL) {
			w = &stageWait{journalRecord: r, supervisor: s,
				ref: plan.Ref{Kind: get.GetKind(), Namespace: get.GetNamespace(), Name: get.GetName()}}
		}
		return w, err
	}
	return w, err
}

// splitExecutionHeader splits "execution:stage:task" before the task's number. That number is 0 if there is none.
func splitExecutionHeader(header string) (stage string, task int) {
	if strings.Count(header, ":") < 2 {
		return header, 0
	}
	i := strings.LastIndex(header, ":")
	task, _ = strconv.Atoi(header[i+1:])
	return header[:i], task
}

// isAwaitedByStage reports whether the rollout had succeeded, but its stage then found an object that is not healthy.
func (r *journalRecord) isAwaitedByStage() bool { return len(r.summary.AwaitedObjects) > 0 }

// findObject returns a member's copy of the awaited object. A manifest without a namespace goes to the default
// namespace of each member, but Orca knows only the namespace of one member.
func (w *stageWait) findObject(member string) (trackedObject, bool) {
	if t, tracked := w.detail.Members[member].findObject(w.ref.Key()); tracked {
		return t, true
	}
	return w.detail.Members[member].findObject(plan.Ref{Kind: w.ref.Kind, Name: w.ref.Name}.Key())
}

// setNamespace directs a read of the awaited object to a member's copy. w may be nil.
func (w *stageWait) setNamespace(member string, get *linkv1.Get) {
	if w == nil {
		return
	}
	if t, tracked := w.findObject(member); tracked {
		get.Namespace = t.Ref.Namespace
	}
}

func (w *stageWait) hasFailed() bool {
	return w.row.State != string(rollout.Running) && !w.state.Outcome.Succeeded()
}

// writeFailure responds to a poll of a stage that has failed. It writes a placeholder, because the rollback may have
// removed the object, and Orca waits for a missing object until its timeout.
func (w *stageWait) writeFailure(output io.Writer) (*linkv1.Outcome, *clouddriverv1.Health, error) {
	placeholder, err := encodeJSON(plan.Object{"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata",
		"metadata": map[string]any{"name": w.ref.Name, "namespace": w.ref.Namespace}})
	_, _ = output.Write(placeholder) // A write error means that the caller has disconnected.
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}, w.failedHealth(nil), err
}

func (w *stageWait) failedHealth(cause *clouddriverv1.Health) *clouddriverv1.Health {
	reason := strings.TrimSpace(cause.GetReason() + "\n" + w.summary.Error)
	if w.detail.AutoRollback {
		reason += fmt.Sprintf("\nautoRollback restores the changed clusters; for the result, run "+
			`"fairlead group status %s --rollout %s"`, shell.Quote(w.row.Group), w.row.ID)
	}
	return &clouddriverv1.Health{State: clouddriverv1.Health_STATE_FAILED, Reason: reason,
		LogLines: cause.GetLogLines()}
}

// observe stores what the members' readings mean for the rollout, and returns the health to report. There are no
// readings if the read has failed, which Orca retries.
func (w *stageWait) observe(ctx context.Context, readings []healthcheck.Reading,
	report *clouddriverv1.Health) (*clouddriverv1.Health, error) {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	failures, isPending := w.assess(readings)
	if !isPending && len(failures) == 0 && !w.isAwaitedByStage() {
		return report, nil
	}
	mustStop := len(failures) > 0 || w.row.StopReason != ""
	w.summary.AwaitedObjects = slices.DeleteFunc(w.summary.AwaitedObjects, func(r plan.Ref) bool { return r == w.ref })
	if isPending || mustStop {
		w.summary.AwaitedObjects = append(w.summary.AwaitedObjects, w.ref)
	}
	switch {
	case mustStop:
		for i, m := range w.state.Members {
			if reason, failed := failures[m.Name]; failed {
				w.state.Members[i].Phase, w.state.Members[i].Problem = rollout.Failed, problemf("%s: %s", w.ref, reason)
			}
		}
		err := w.supervisor.stopAwaitedRollout(ctx, w.journalRecord, w.row.StopReason)
		return w.failedHealth(report), err
	case w.isAwaitedByStage():
		w.state.Outcome = rollout.Running
		w.state.Reason = fmt.Sprintf("the stage is waiting for %s to be healthy", w.summary.AwaitedObjects[0])
	default:
		w.state.Outcome, w.state.Reason = w.state.SuccessfulOutcome(), ""
	}
	if isPending && report != nil && report.GetState() != clouddriverv1.Health_STATE_FAILED {
		report.State = clouddriverv1.Health_STATE_PROGRESSING // Only another poll can complete the rollout.
	}
	return report, w.supervisor.Journal.saveRecord(ctx, w.journalRecord)
}

// assess returns the members that fail the stage, and reports whether Orca keeps waiting for the rollout's change. The
// reasons quote no cluster, because the rollout's manifests are no longer available to redact them.
func (w *stageWait) assess(readings []healthcheck.Reading) (failures map[string]string, isPending bool) {
	if len(readings) == 0 {
		return nil, slices.ContainsFunc(w.changedMembers(), func(member string) bool {
			t, tracked := w.findObject(member)
			return tracked && !t.RanToCompletion
		})
	}
	failures, restarted := map[string]string{}, map[string]string{}
	for _, r := range readings {
		t, _ := w.findObject(r.Account)
		hasRestarted := t.Soak.Restarts != nil && r.Outcome.GetRestartCount() > t.Soak.restartCount()
		if t.FingerprintAfter == nil || r.State == health.Healthy && !hasRestarted {
			continue
		}
		switch live, err := plan.Decode(r.Output); {
		case err != nil || !t.FingerprintAfter.Matches(live.ContentFingerprint()): // It has someone else's change.
		case r.State == health.Failed:
			failures[r.Account] = "failed after the last wave"
		case hasRestarted:
			restarted[r.Account] = "a container restarted after the last wave"
			fallthrough
		default:
			isPending = isPending || r.IsPending()
		}
	}
	if p := w.state.Policy; p != nil && len(restarted)+w.state.CountMembers(rollout.Failed) > p.MaxFailures {
		maps.Copy(failures, restarted)
	}
	return failures, isPending
}

// stopAwaitedRollout stops a rollout that had succeeded. RunRollbacks then starts its automatic rollback.
func (s *Supervisor) stopAwaitedRollout(ctx context.Context, r *journalRecord, reason string) error {
	// A sync must not spread the release. Leave the manifests that a later rollout has stored.
	for key := range r.detail.ClaimedObjects {
		last, err := s.Journal.RolloutsOfObject(ctx, r.row.Group, key, 1)
		if len(last) > 0 && last[0].ID == r.row.ID && r.detail.ObjectsMarkedOutdated {
			err = s.DesiredState.MarkGroupObjectStale(ctx, r.row.Group, key)
		}
		if err != nil {
			return err
		}
	}
	r.state.Outcome, r.state.Reason = rollout.Stopped, reason
	if err := s.Journal.saveRecord(ctx, r); err != nil {
		return err
	}
	s.recordOutcome(rollout.Stopped)
	s.Log.Warn("rollout stopped after its last wave, because its stage did not succeed", "group", r.row.Group,
		"rollout", r.row.ID, "reason", r.summary.Error)
	return nil
}
