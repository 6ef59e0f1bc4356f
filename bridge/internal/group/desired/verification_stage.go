package desired

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// This file adds a verification stage, which has Jobs and deploys no workload, to the release that it tests.

// maxVerificationStages limits the stages of one release, in case each run gives its Jobs new names.
const maxVerificationStages = 10

// RecordVerificationStage stores the Jobs and the result of a verification stage that has ended. It ignores any other
// rollout, and a stage that was stopped before a Job failed. It is idempotent.
func (u *Update) RecordVerificationStage(ctx context.Context) error {
	hasFailed := u.hasFailedVerification()
	hasResult := hasFailed || u.Rollout.Outcome.Succeeded()
	if !hasResult || !u.isVerificationStage() {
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

	application := c.jobs[0].Manifest.Annotation(kube.ApplicationAnnotation)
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
			err = cmp.Or(err, tx.addStage(key, tested[key], added))
			tx.record.RecordVerification(v, key)
		}
		return err
	})
}

func (u *Update) isVerificationStage() bool {
	return u.HasVerification() && !u.HasStep(func(_ string, s plan.Step) bool { return deploysWorkload(s) })
}

// hasFailedVerification reports whether the rollout has stopped, and a verification Job has failed in a member.
func (u *Update) hasFailedVerification() bool {
	return u.Rollout.Outcome == rollout.Stopped && slices.ContainsFunc(u.Rollout.Members, func(m rollout.Member) bool {
		return delivery.IsFailedVerification(m.ReasonCode)
	})
}

// addStage adds a verification stage to the release of an object, in place of an earlier run of that stage.
func (tx transaction) addStage(key string, tested testedObject, added stage) error {
	r := tx.releaseOf(key)
	if r.manifest() == nil || tx.Objects[key].AppliedAt != tested.appliedAt {
		return nil // The stage has not tested what is stored now.
	}

	r.Later = slices.DeleteFunc(r.Later, func(s stage) bool { return s.Name == added.Name })
	r.Later = append(r.Later, added)
	r.Later = r.Later[max(0, len(r.Later)-maxVerificationStages):]
	return tx.putRelease(tx.Objects[key], r)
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
	failed := tx.record.FailedStagesOf(step.Manifest.Annotation(kube.ApplicationAnnotation), step.Ref.Key())
	previous := tx.releaseOf(step.Ref.Key())
	for _, s := range previous.Later {
		i := slices.IndexFunc(failed, func(f delivery.FailedStage) bool { return f.Jobs == s.Name })
		isStillFailed := i >= 0 && s.Name != c.stageName()
		if isStillFailed && diff.Compare(previous.manifest(), step.Manifest).IsEmpty() {
			kept = append(kept, s)
			failures = append(failures, failed[i])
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
	last, err := c.findLastDeploys(ctx, application)
	if err != nil {
		return nil, err
	}

	if len(c.deployedSteps()) > 0 {
		continuesPipeline := c.pipelineID != "" && c.pipelineID == last.executionID
		if !continuesPipeline {
			return nil, nil
		}
	} else if !last.hasWorkload {
		maps.Copy(last.workloads, last.objects)
	}
	return last.workloads, nil
}

// lastDeploys describes the newest stored objects of one application.
type lastDeploys struct {
	// workloads has the workloads of the last pipeline or command that deployed any, which executionID identifies.
	workloads   map[string]testedObject
	executionID string
	// objects has all objects of the last rollout. hasWorkload is true if they include a workload.
	objects     map[string]testedObject
	rolloutID   string
	hasWorkload bool
}

func (c commit) findLastDeploys(ctx context.Context, application string) (lastDeploys, error) {
	last := lastDeploys{workloads: map[string]testedObject{}, objects: map[string]testedObject{}}
	rows, err := c.State.GroupObjects(ctx, c.Spec.Name, store.MaxGroupObjects)
	for _, row := range slices.Backward(rows) {
		o, _ := c.State.Decode(ctx, c.Spec, row) // A sync reports a row that cannot be decoded.
		if o != nil && !o.Step.Ref.IsJobOrPod() && o.Application() == application {
			last.add(o)
		}
	}
	return last, err
}

// add adds the next older object.
func (l *lastDeploys) add(o *Object) {
	object := testedObject{appliedAt: o.DeployedAt.UnixMilli(), namespace: o.Step.Ref.Namespace}
	isWorkload := o.Step.Ref.IsController()

	isInLastExecution := len(l.workloads) == 0 || o.release.executionID() == l.executionID
	if isWorkload && isInLastExecution {
		l.workloads[o.Key] = object
		l.executionID = o.release.executionID()
	}

	isInLastRollout := len(l.objects) == 0 || o.RolloutID() == l.rolloutID
	if isInLastRollout {
		l.objects[o.Key] = object
		l.rolloutID = o.RolloutID()
		if isWorkload {
			l.hasWorkload = true
		}
	}
}
