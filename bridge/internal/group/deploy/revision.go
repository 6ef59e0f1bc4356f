package deploy

import (
	"context"
	"reflect"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/readiness"
)

// This file finds the workloads in which a rollout starts a new revision, which is a pod template that has yet to
// prove itself. Only a new revision gets the default soak, and only its restarts count outside a soak.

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
}

func newRevisionFinder(r *rolloutRequest, t *tracker, policy readiness.PolicyFunc) *revisionFinder {
	return &revisionFinder{rolloutRequest: r, tracker: t, policy: policy, proofs: map[string]*history.Proof{},
		runningTemplates: map[string][]podTemplate{}, newTemplates: map[podTemplate]bool{}}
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
func (f *revisionFinder) recordNewRevisions(member string, changes *memberDiff) {
	if f.action() == history.Enable ||
		f.action() == history.Disable { // These change only the traffic labels of a template.
		return
	}
	for _, step := range f.Plans[member].Steps {
		o := changes.objects[step.Ref.Key()]
		if o == nil { // An earlier attempt has applied the step.
			o = &objectDiff{}
		}
		if step.Op.GetScale() != nil && !isScaledToZero(o.live) || !f.needsSoak(member, step) ||
			!f.runsPods(member, step, o) {
			continue
		}
		template := podTemplate{workloadKey: step.Ref.Key(), hash: o.podTemplateHash()}
		proof := f.proofs[step.Ref.Key()]
		isUnproven := proof != nil && (f.isHistoryUnknown || !proof.IsProven(member))
		f.addTemplate(member, template, isUnproven || startsRevision(step, o) || changes.updatesConfigurationOf(o))
	}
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
func (f *revisionFinder) runsNewRevision(member string) bool {
	f.tracker.mu.Lock()
	defer f.tracker.mu.Unlock()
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
func (f *revisionFinder) runsPods(member string, step plan.Step, o *objectDiff) bool {
	for _, object := range []plan.Object{o.expected, step.Manifest, o.live} {
		if object != nil {
			return !isScaledToZero(object) && (step.Ref.IsWorkload() ||
				plan.HasPodTemplate(object) && f.policy.For(member).ShouldWaitFor(object))
		}
	}
	return true
}

// startsRevision reports whether a step may start pods that differ from the running pods.
func startsRevision(step plan.Step, o *objectDiff) bool {
	switch {
	case o.result.Action == diff.Unchanged:
		return false
	case o.live == nil || o.expected == nil || step.IsRecreate || isScaledToZero(o.live):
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

func isScaledToZero(o plan.Object) bool {
	spec := o.NestedObject("spec")
	return spec["replicas"] != nil && spec.IntField("replicas") == 0
}

// needsSoak reports whether a step leaves an object running whose health is checked. The cleanup stages of a blue/green
// deploy have no such step, so the pipeline soaks only once.
func (f *revisionFinder) needsSoak(account string, step plan.Step) bool {
	switch op := step.Op; {
	case step.IsTrafficPatch, step.Ref.HasKind("job"), op.GetDelete() != nil, op.GetRolloutPause() != nil,
		op.GetScale() != nil && op.GetScale().GetReplicas() == 0:
		return false
	case step.Manifest != nil:
		return f.policy.For(account).ShouldWaitFor(step.Manifest)
	}
	// Only the live object shows whether a patched custom resource has opted in to health checks, so assume that it
	// has.
	return step.Ref.IsWorkload() || !step.Ref.IsNativeKind()
}
