package desired

import (
	"cmp"
	"context"
	"maps"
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
func (u *Update) RecordVerificationStage(ctx context.Context) error {
	state := u.Rollout
	hasFailed := state.Outcome == rollout.Stopped && slices.ContainsFunc(state.Members, func(m rollout.Member) bool {
		return delivery.IsFailedVerification(m.ReasonCode)
	})
	if !state.Outcome.Succeeded() && !hasFailed || !u.HasVerification() ||
		u.HasStep(func(_ string, s plan.Step) bool { return deploysWorkload(s) }) {
		return nil
	}
	c := u.newCommit(ctx)
	if len(c.jobs) == 0 {
		return nil
	}
	added, err := c.stageOf(&plan.Plan{Verifications: c.jobs})
	if err != nil {
		return err
	}
	added.Name = c.stageName()
	application := c.jobs[0].Manifest.Annotation(plan.ApplicationAnnotation)
	tested, err := c.findTestedObjects(ctx, application)
	if err != nil || tested == nil {
		return err
	}
	v := delivery.Verification{Rollout: c.delivery, Jobs: added.Name, Succeeded: !hasFailed}
	if application == "" && len(tested) > 0 {
		v.Namespaces = c.namespacesOf(tested)
	}
	keys := slices.Sorted(maps.Keys(tested))
	return u.State.update(ctx, u.Spec.Name, keys, func(tx transaction) (err error) {
		tx.record.RecordStageResult(v, application, cmp.Or(keys...), time.Now())
		for _, key := range keys {
			if r := tx.releaseOf(key); r.manifest() != nil && tx.Objects[key].AppliedAt == tested[key].appliedAt {
				r.Later = append(slices.DeleteFunc(r.Later, func(s stage) bool { return s.Name == added.Name }), added)
				r.Later = r.Later[max(0, len(r.Later)-maxVerificationStages):]
				err = cmp.Or(err, tx.putRelease(tx.Objects[key], r))
			}
			tx.record.RecordVerification(v, key)
		}
		return err
	})
}

func (c commit) stageName() string {
	var names []string
	for _, job := range c.jobs {
		names = append(names, job.VerificationRef().Key())
	}
	return strings.Join(names, ",")
}

// keepFailedStages returns the verification stages that a step's manifest has already failed, unless the deploy has
// passed their Jobs. The rerun of a pipeline would otherwise release that manifest before it repeats those stages.
func (c commit) keepFailedStages(tx transaction, step plan.Step) (kept []stage, failures []delivery.FailedStage) {
	failed := tx.record.FailedStagesOf(step.Manifest.Annotation(plan.ApplicationAnnotation), step.Ref.Key())
	previous := tx.releaseOf(step.Ref.Key())
	for _, s := range previous.Later {
		i := slices.IndexFunc(failed, func(f delivery.FailedStage) bool { return f.Jobs == s.Name })
		if i >= 0 && s.Name != c.stageName() && diff.Compare(previous.manifest(), step.Manifest).IsEmpty() {
			kept, failures = append(kept, s), append(failures, failed[i])
		}
	}
	return kept, failures
}

type testedObject struct {
	appliedAt int64
	namespace string
}

// namespacesOf returns the namespaces of the stage's Jobs and of the objects that it tests.
func (c commit) namespacesOf(tested map[string]testedObject) (namespaces []string) {
	for _, job := range c.jobs {
		namespaces = append(namespaces, job.VerificationRef().Namespace)
	}
	for _, o := range tested {
		namespaces = append(namespaces, o.namespace)
	}
	slices.Sort(namespaces)
	return slices.Compact(namespaces)
}

// findTestedObjects returns the objects that a stage tests, by key. They are the workloads of the application's last
// pipeline or command that deployed any, and its last deploy if that had no workload. A stage with manifests is a
// release of its own, and the result is nil, unless it continues the pipeline of those workloads.
func (c commit) findTestedObjects(ctx context.Context, application string) (map[string]testedObject, error) {
	rows, err := c.State.GroupObjects(ctx, c.Spec.Name, store.MaxGroupObjects)
	tested, last := map[string]testedObject{}, map[string]testedObject{}
	executionID, lastID, lastHasWorkload := "", "", false
	for _, row := range slices.Backward(rows) {
		o, _ := c.State.Decode(ctx, c.Spec, row) // A sync reports a row that cannot be decoded.
		if o == nil || o.Step.Ref.IsJobOrPod() || o.Application() != application {
			continue
		}
		isWorkload, object := o.Step.Ref.IsController(), testedObject{row.AppliedAt, o.Step.Ref.Namespace}
		if isWorkload && (len(tested) == 0 || o.release.executionID() == executionID) {
			tested[o.Key], executionID = object, o.release.executionID()
		}
		if len(last) == 0 || o.RolloutID() == lastID {
			last[o.Key], lastID, lastHasWorkload = object, o.RolloutID(), lastHasWorkload || isWorkload
		}
	}
	switch hasManifests := len(c.deployedSteps()) > 0; {
	case hasManifests && (c.pipelineID == "" || c.pipelineID != executionID):
		return nil, err
	case !hasManifests && !lastHasWorkload:
		maps.Copy(tested, last)
	}
	return tested, err
}
