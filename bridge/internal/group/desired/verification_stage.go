package desired

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file adds a verification stage, which has Jobs and deploys no workload, to the release that it tests.

// maxVerificationStages limits the stages of one release, in case each run gives its Jobs new names.
const maxVerificationStages = 10

// RecordVerificationStage stores the Jobs and the result of a verification stage that has ended. It ignores any other
// rollout, and a stage that was stopped before a Job failed. It is idempotent.
func (u *Update) RecordVerificationStage(ctx context.Context, rolloutID string, state rollout.State) error {
	hasFailed := state.Outcome == rollout.Stopped && slices.ContainsFunc(state.Members, func(m rollout.Member) bool {
		return delivery.IsFailedVerification(m.ReasonCode)
	})
	if !state.Outcome.Succeeded() && !hasFailed || !u.HasVerification() ||
		u.HasStep(func(_ string, s plan.Step) bool { return s.Manifest != nil && s.Ref.IsController() }) {
		return nil
	}
	b := u.newReleaseBuilder(ctx, rolloutID, state, nil)
	if len(b.jobs) == 0 {
		return nil
	}
	added, err := b.stageOf(&plan.Plan{Verifications: b.jobs})
	if err != nil {
		return err
	}
	added.Name = b.stageName()
	application := b.jobs[0].Manifest.Annotation(applicationAnnotation)
	tested, err := u.findLastRelease(ctx, application)
	rows := slices.Concat(tested.workloads, tested.laterObjects)
	if u.HasStep(func(_ string, s plan.Step) bool { return s.Manifest != nil && !s.Ref.IsJobOrPod() }) {
		// The stage is a release of its own, unless it continues the pipeline that deployed the workloads.
		if b.pipelineID == "" || b.pipelineID != tested.executionID {
			return err
		}
		rows = tested.workloads
	}
	for i := 0; i < len(rows) && err == nil; i++ {
		err = u.state.addStage(ctx, rows[i], added)
	}
	if err != nil {
		return err
	}
	v := delivery.Verification{Rollout: delivery.Rollout{ID: rolloutID, Members: state.Members}, Jobs: added.Name,
		Succeeded: !hasFailed}
	return u.state.UpdateDeliveries(ctx, u.Spec.Name, func(r *delivery.Record) {
		r.RecordStageResult(v, application, time.Now())
		for _, row := range rows {
			r.RecordVerification(v, row.Object)
		}
	})
}

func (b releaseBuilder) stageName() string {
	var names []string
	for _, job := range b.jobs {
		names = append(names, job.VerificationRef().Key())
	}
	return strings.Join(names, ",")
}

// keepFailedStages returns the verification stages that a step's manifest has already failed, unless the deploy has
// passed their Jobs. The rerun of a pipeline would otherwise release that manifest before it repeats those stages.
func (b releaseBuilder) keepFailedStages(ctx context.Context, record *delivery.Record,
	step plan.Step) (kept []stage, _ error) {
	key := step.Ref.Key()
	failed := record.FailedStagesOf(step.Manifest.Annotation(applicationAnnotation), key)
	if len(failed) == 0 {
		return nil, nil
	}
	rows, err := b.state.FindGroupObjects(ctx, b.Spec.Name, []string{key})
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	previous, _ := b.state.Decode(ctx, b.Spec, rows[0]) // An unusable row must not block the deploy that replaces it.
	if previous == nil || !diff.Compare(previous.Step.Manifest, step.Manifest).IsEmpty() {
		return nil, nil
	}
	for _, s := range previous.release.Later {
		i := slices.IndexFunc(failed, func(f delivery.FailedStage) bool { return f.Jobs == s.Name })
		if i >= 0 && s.Name != b.stageName() {
			kept, b.failedStages[key] = append(kept, s), append(b.failedStages[key], failed[i])
		}
	}
	return kept, nil
}

// testedRelease has the rows that a verification stage tests.
type testedRelease struct {
	// workloads are those of the last pipeline execution or command that deployed any.
	workloads   []store.GroupObject
	executionID string
	// laterObjects are those of the last deploy, if it had no workload.
	laterObjects []store.GroupObject
}

// findLastRelease returns what the group last deployed of an application.
func (u *Update) findLastRelease(ctx context.Context, application string) (r testedRelease, err error) {
	rows, err := u.state.GroupObjects(ctx, u.Spec.Name, store.MaxGroupObjects)
	var last *Object
	lastHasWorkload := false
	for _, row := range slices.Backward(rows) {
		o, _ := u.state.Decode(ctx, u.Spec, row) // A sync reports a row that cannot be decoded.
		if o == nil || o.Step.Ref.IsJobOrPod() || o.Application() != application {
			continue
		}
		isWorkload := o.Step.Ref.IsController()
		if isWorkload && (len(r.workloads) == 0 || o.release.executionID() == r.executionID) {
			r.workloads, r.executionID = append(r.workloads, row), o.release.executionID()
		}
		if last == nil || o.RolloutID() == last.RolloutID() {
			last, r.laterObjects, lastHasWorkload = o, append(r.laterObjects, row), lastHasWorkload || isWorkload
		}
	}
	if lastHasWorkload {
		r.laterObjects = nil
	}
	return r, err
}

// addStage adds a stage to the release of a row, and replaces an earlier run of that stage. It leaves a row that a
// newer deploy has replaced.
func (s *State) addStage(ctx context.Context, row store.GroupObject, added stage) error {
	name := encryptionContext(row.Group, row.Object)
	for ctx.Err() == nil {
		op, r, err := s.decryptRow(row)
		if err != nil {
			return err
		}
		r.Later = append(slices.DeleteFunc(r.Later, func(s stage) bool { return s.Name == added.Name }), added)
		r.Later = r.Later[max(0, len(r.Later)-maxVerificationStages):]
		attachErr := r.attachTo(op)
		encrypted, err := s.encryptOperation(name, op)
		if err = errors.Join(attachErr, err); err != nil || slices.Equal(encrypted, row.EncryptedManifest) {
			return err
		}
		if isReplaced, err := s.ReplaceSecret(ctx, name, row.EncryptedManifest, encrypted); isReplaced || err != nil {
			return err
		}
		rows, err := s.FindGroupObjects(ctx, row.Group, []string{row.Object})
		if err != nil || len(rows) == 0 || rows[0].AppliedAt != row.AppliedAt {
			return err
		}
		row = rows[0]
	}
	return fmt.Errorf("cannot store the verification Jobs of %s: %w", row.Object, ctx.Err())
}
