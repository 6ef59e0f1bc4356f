package group

import (
	"context"
	"reflect"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/diff"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
)

// This file finds the workloads in which a rollout starts a new revision, which is a pod template that has yet to
// prove itself. Only a new revision gets the default soak, and only its restarts count outside a soak.

// findUnprovenWorkloads marks the deployed workloads whose last rollout did not succeed. When a failed stage is run
// again, the members already have its pod template, and a container may be between two crashes.
func (e *execution) findUnprovenWorkloads(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	e.isUnproven = map[string]bool{}
	for _, member := range e.members {
		if e.plans[member].planningFailed() {
			continue
		}
		for _, step := range e.plans[member].Steps {
			key := step.Ref.Key()
			if _, isKnown := e.isUnproven[key]; isKnown || step.Op.GetScale() != nil || !e.needsSoak(member, step) {
				continue
			}
			rows, err := e.groups.Journal.RolloutsOfObject(ctx, e.spec.Name, key, 1)
			e.isUnproven[key] = err != nil || len(rows) > 0 && !rollout.Outcome(rows[0].State).Succeeded()
		}
	}
}

// recordNewRevisions adds the new revisions that a member's dry run has shown to the rollout.
func (e *execution) recordNewRevisions(member string, detail *memberDetail, changes *memberDiff) {
	if e.verb == enableVerb || e.verb == disableVerb { // These change only the traffic labels of a template.
		return
	}
	for _, step := range e.plans[member].Steps {
		o := changes.objects[step.Ref.Key()]
		if o == nil { // An earlier attempt has applied the step.
			o = &objectDiff{}
		}
		if step.Op.GetScale() != nil || !e.needsSoak(member, step) || !e.runsPods(member, step, o) {
			continue
		}
		detail.runningWorkloads = append(detail.runningWorkloads, step.Ref.Key())
		if e.isUnproven[step.Ref.Key()] || startsRevision(step, o) {
			e.mu.Lock()
			if e.detail.NewRevisions == nil {
				e.detail.NewRevisions = map[string]bool{}
			}
			e.detail.NewRevisions[step.Ref.Key()] = true
			e.mu.Unlock()
		}
	}
}

// runsPods reports whether the object of a step may have pods afterward, and the rollout checks its health.
func (e *execution) runsPods(member string, step plan.Step, o *objectDiff) bool {
	for _, object := range []plan.Object{o.expected, step.Manifest, o.live} {
		if object != nil {
			return !isScaledToZero(object) && (step.Ref.IsWorkload() ||
				hasPodTemplate(object) && e.groups.HealthPolicy.For(member).ShouldWaitFor(object))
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

// hasPodTemplate reports whether a custom resource runs pods from a template, as an Argo Rollout does.
func hasPodTemplate(o plan.Object) bool {
	return o.NestedObject("spec", "template", "spec")["containers"] != nil ||
		o.NestedObject("spec", "workloadRef") != nil
}

func isScaledToZero(o plan.Object) bool {
	spec := o.NestedObject("spec")
	return spec["replicas"] != nil && spec.IntField("replicas") == 0
}

func (e *execution) isNewRevision(key string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.detail.NewRevisions[key]
}
