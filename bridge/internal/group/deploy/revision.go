package deploy

import (
	"context"
	"reflect"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/related"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
)

// This file finds the workloads in which a rollout starts a new revision, which is a pod template that has yet to
// prove itself. Only the restarts of a new revision count outside a soak. The default soak is for a new revision, or
// else for an awaited custom resource in a stage that changes anything.

// podTemplate identifies the pod template of a workload. It can differ between members that have different values.
type podTemplate struct{ workloadKey, hash string }

// revisionFinder collects the new revisions during the preflight.
type revisionFinder struct {
	*rolloutRequest
	tracker *tracker
	policy  readiness.PolicyFunc

	// proofs is indexed by the key of a workload. isHistoryUnknown is true if the journal could not be read.
	proofs           map[string]*history.Proof
	isHistoryUnknown bool
	// runningTemplates has each member's pod templates that have pods after the change, and newTemplates has those
	// that are new in any member. tracker.mu guards both.
	runningTemplates map[string][]podTemplate
	newTemplates     map[podTemplate]bool
	// awaitsCustomResource is the set of members in which the stage changes anything and waits for a custom resource.
	// tracker.mu guards it.
	awaitsCustomResource map[string]bool
}

func newRevisionFinder(r *rolloutRequest, t *tracker, policy readiness.PolicyFunc) *revisionFinder {
	return &revisionFinder{rolloutRequest: r, tracker: t, policy: policy, proofs: map[string]*history.Proof{},
		runningTemplates: map[string][]podTemplate{}, newTemplates: map[podTemplate]bool{},
		awaitsCustomResource: map[string]bool{}}
}

// loadProofs finds the deployed workloads whose last rollout did not succeed.
func (f *revisionFinder) loadProofs(ctx context.Context, j *journal.Journal) {
	var workloads []history.Object
	for member, p := range f.Plans {
		for i := 0; !p.PlanningFailed() && i < len(p.Steps); i++ {
			step, workload := p.Steps[i], history.Object{Ref: p.Steps[i].Ref}
			if key := step.Ref.Key(); f.proofs[key] == nil && step.Op.GetScale() == nil && f.needsSoak(member, step) {
				f.proofs[key], workloads = &history.Proof{Workload: workload}, append(workloads, workload)
			}
		}
	}
	err := j.VisitLatest(ctx, f.Spec.Name, workloads, history.MaxProofEvents, func(e *history.Event) (needsMore bool) {
		for _, proof := range f.proofs {
			proof.Add(e)
			needsMore = needsMore || !proof.IsDecided
		}
		return needsMore
	})
	f.isHistoryUnknown = err != nil
}

// recordNewRevisions adds the new revisions that a member's dry run has shown to the rollout.
func (f *revisionFinder) recordNewRevisions(ctx context.Context, member string, changes *memberDiff) {
	if f.action() == history.Enable ||
		f.action() == history.Disable { // These change only the traffic labels of a template.
		return
	}
	for _, step := range f.Plans[member].Steps {
		o := changes.objects[step.Ref.Key()]
		if o == nil { // An earlier attempt has applied the step.
			o = &objectDiff{}
		}
		keepsRevision := step.Op.GetScale() != nil && !readiness.IsScaledToZero(o.live)
		if keepsRevision || !f.needsSoak(member, step) {
			continue
		}
		if f.mayHaveStaleStatus(member, step, changes) {
			f.addCustomResource(member)
		}
		if !f.runsPods(related.StrictReader{Reader: changes.client.Related(ctx, member)}, member, step, o) {
			continue
		}

		source := changes.templateSourceOf(o)
		template := podTemplate{workloadKey: step.Ref.Key(), hash: source.podTemplateHash()}
		proof := f.proofs[step.Ref.Key()]
		isUnproven := proof != nil && (f.isHistoryUnknown || !proof.IsProven(member))
		hasNewTemplate := startsRevision(step, o) || startsRevision(step, source)
		f.addTemplate(member, template, isUnproven || hasNewTemplate || changes.updatesConfigurationOf(source))
	}
}

// mayHaveStaleStatus reports whether a step's object is an awaited custom resource in a stage that changes anything.
// The change can reach the resource through any other object, and its status need not show whether it has.
func (f *revisionFinder) mayHaveStaleStatus(member string, step plan.Step, changes *memberDiff) bool {
	resource, policy := changes.objects[step.Ref.Key()], f.policy.For(member)
	object := resource.latest(step)
	if kube.ParseKindName(step.Ref.Kind).IsBuiltin() || !policy.ShouldWaitFor(object) {
		return false
	}
	if !policy.HasRule(object) && resource.hasNoStatus() { // No controller reports on it, so a soak shows nothing.
		return false
	}
	for _, o := range changes.objects {
		if o.result.Action != diff.Unchanged {
			return true
		}
	}
	return false
}

// templateSourceOf returns the object of the stage whose pod template a workload runs, or else that workload.
func (m *memberDiff) templateSourceOf(workload *objectDiff) *objectDiff {
	for _, o := range m.objects {
		if o.live.Ref().Namespace == workload.live.Ref().Namespace && readiness.UsesTemplateOf(workload.live, o.live) {
			return o
		}
	}
	return workload
}

// hasNoStatus reports whether an object already exists, and has no status. o may be nil.
func (o *objectDiff) hasNoStatus() bool {
	return o != nil && o.live != nil && len(o.live.NestedObject("status")) == 0
}

// latest returns the best known state of a step's object after the stage, or nil. o may be nil.
func (o *objectDiff) latest(step plan.Step) kube.Object {
	if o == nil {
		return step.Manifest
	}
	for _, object := range []kube.Object{o.expected, step.Manifest, o.live} {
		if object != nil {
			return object
		}
	}
	return nil
}

func (f *revisionFinder) addCustomResource(member string) {
	f.tracker.mu.Lock()
	defer f.tracker.mu.Unlock()
	f.awaitsCustomResource[member] = true
}

// updatesConfigurationOf reports whether the stage updates a ConfigMap or Secret that a workload uses. A reloader or
// a volume delivers that update without a change to the workload's manifest.
func (m *memberDiff) updatesConfigurationOf(workload *objectDiff) bool {
	for _, o := range m.objects {
		if o.result.Action == diff.Updated && o.ref.HasKind("configMap", "secret") &&
			o.live.Ref().Namespace == workload.live.Ref().Namespace && rollback.Uses(workload.live, o.ref) {
			return true
		}
	}
	return false
}

func (f *revisionFinder) addTemplate(member string, t podTemplate, isNew bool) {
	f.tracker.mu.Lock()
	defer f.tracker.mu.Unlock()
	if f.runningTemplates[member] = append(f.runningTemplates[member], t); !isNew {
		return
	}
	if f.tracker.detail.NewRevisions == nil {
		f.tracker.detail.NewRevisions = map[string]bool{}
	}
	f.newTemplates[t], f.tracker.detail.NewRevisions[t.workloadKey] = true, true
}

// runsNewRevision reports whether a member runs a pod template that is new anywhere, so that it can be the canary.
// If no template is new, any member can be the canary in which a change may reach an awaited custom resource.
func (f *revisionFinder) runsNewRevision(member string) bool {
	f.tracker.mu.Lock()
	defer f.tracker.mu.Unlock()
	if len(f.newTemplates) == 0 {
		return f.awaitsCustomResource[member]
	}
	return slices.ContainsFunc(f.runningTemplates[member], func(t podTemplate) bool { return f.newTemplates[t] })
}

// podTemplateHash returns the hash of the predicted pod template, or else of the live one. It is empty unless the
// object is a built-in controller.
func (o *objectDiff) podTemplateHash() string {
	if o.expected == nil {
		return o.live.Fingerprint().PodTemplateHash
	}
	return o.expected.Fingerprint().PodTemplateHash
}

// runsPods reports whether the object of a step may have pods afterward, and the rollout checks its health.
func (f *revisionFinder) runsPods(cluster readiness.Cluster, member string, step plan.Step, o *objectDiff) bool {
	object, policy := o.latest(step), f.policy.For(member)
	if object == nil {
		return true
	}
	if step.Ref.IsWorkload() {
		return policy.MayRunPods(cluster, object)
	}
	return plan.HasPodTemplate(object) && policy.ShouldWaitFor(object) && !readiness.IsScaledToZero(object)
}

// keepsPodTemplates reports whether the plans have steps, and all of them are patches outside pod templates.
func (r *rolloutRequest) keepsPodTemplates() bool {
	isOutside := func(_ string, step plan.Step) bool { return step.IsPatchOutsidePodTemplate() }
	mayChange := func(_ string, step plan.Step) bool { return !step.IsPatchOutsidePodTemplate() }
	return r.HasStep(isOutside) && !r.HasStep(mayChange)
}

// startsRevision reports whether a step may start pods that differ from the running pods.
func startsRevision(step plan.Step, o *objectDiff) bool {
	switch {
	case o.result.Action == diff.Unchanged:
		return false
	case o.live == nil || o.expected == nil || step.IsRecreate || readiness.IsScaledToZero(o.live):
		return true
	}
	// Resuming a Deployment or lowering the partition of a StatefulSet starts a template that was stored earlier.
	before, after := o.live.NestedObject("spec"), o.expected.NestedObject("spec")
	for _, field := range []string{"template", "paused", "updateStrategy", "workloadRef", "containers"} {
		if !reflect.DeepEqual(before[field], after[field]) {
			return true
		}
	}
	return false
}

// needsSoak reports whether a step leaves an object running whose health is checked. The cleanup stages of a blue/green
// deploy have no such step, so the pipeline soaks only once.
func (f *revisionFinder) needsSoak(account string, step plan.Step) bool {
	switch op := step.Op; {
	case step.IsTrafficPatch, step.Ref.HasKind("job"), op.GetDelete() != nil, op.GetRolloutPause() != nil,
		op.GetScale() != nil && op.GetScale().GetReplicas() == 0:
		return false
	case step.Ref.HasKind("horizontalpodautoscaler"): // It leaves nothing running that could fail later.
		return false
	case step.Manifest != nil:
		return f.policy.For(account).ShouldWaitFor(step.Manifest)
	}
	// Only the live object shows whether a patched custom resource has opted out of health checks, so assume that
	// it has not.
	return step.Ref.IsWorkload() || !step.Ref.IsNativeKind()
}
