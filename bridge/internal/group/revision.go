package group

import (
	"context"
	"reflect"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file finds the workloads in which a rollout starts a new revision, which is a pod template that has yet to
// prove itself. Only a new revision gets the default soak, and only its restarts count outside a soak.

// maxRevisionRollouts limits the search for the rollout that deployed a workload's current revision.
const maxRevisionRollouts = 5

// podTemplate identifies the pod template of a workload. It can differ between members that have different values.
type podTemplate struct{ workloadKey, hash string }

// findUnprovenWorkloads marks the deployed workloads whose last rollout did not succeed. When a failed stage is run
// again, the members already have its pod template, and a container may be between two crashes.
func (e *execution) findUnprovenWorkloads(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	e.unprovenMembers = map[string]map[string]bool{}
	for _, member := range e.members {
		if e.plans[member].planningFailed() {
			continue
		}
		for _, step := range e.plans[member].Steps {
			key := step.Ref.Key()
			if e.unprovenMembers[key] == nil && step.Op.GetScale() == nil && e.needsSoak(member, step) {
				e.unprovenMembers[key] = e.findUnprovenMembers(ctx, key)
			}
		}
	}
}

// findUnprovenMembers returns the set of members in which the last rollout of a workload did not succeed. If that
// rollout is unknown, the set has all members.
func (e *execution) findUnprovenMembers(ctx context.Context, key string) map[string]bool {
	rows, err := e.groups.Journal.RolloutsOfObject(ctx, e.spec.Name, key, maxRevisionRollouts)
	// A rejected rollout has changed nothing, and a scale can succeed between two crashes.
	i := slices.IndexFunc(rows, func(row store.Rollout) bool {
		return row.State != string(rollout.Rejected) &&
			(!isScaleVerb(row.Verb) || row.State != string(rollout.Complete))
	})
	unproven := map[string]bool{}
	if err == nil && (i < 0 && len(rows) < maxRevisionRollouts || i >= 0 && rows[i].State == string(rollout.Complete)) {
		return unproven
	}
	for _, member := range e.members {
		unproven[member] = true
	}
	if i < 0 || rows[i].Verb == store.RollbackVerb {
		return unproven
	}
	if last, err := e.groups.decodeRecord(ctx, rows[i]); err == nil {
		for _, member := range last.provenMembers(key) {
			delete(unproven, member)
		}
	}
	return unproven
}

// provenMembers returns the members whose workload is not in doubt after a rollout that did not succeed everywhere. If
// the rollout stopped, these members kept a pod template with which an unchanged member passed its wave.
func (r *journalRecord) provenMembers(key string) (proven []string) {
	unchangedByHash, passedHashes := map[string][]string{}, map[string]bool{}
	for _, m := range r.state.Members {
		t, _ := r.detail.Members[m.Name].findObject(key)
		switch before, after := t.FingerprintBefore, t.FingerprintAfter; {
		case m.Phase == rollout.Failed:
		case r.state.Outcome.Succeeded():
			proven = append(proven, m.Name)
		case before != nil && (!m.Changed || after != nil && *before == *after):
			unchangedByHash[before.PodTemplateHash] = append(unchangedByHash[before.PodTemplateHash], m.Name)
			if m.Phase == rollout.Healthy && r.state.Wave(m.Wave).SoakLeft == 0 && before.Replicas > 0 {
				passedHashes[before.PodTemplateHash] = true
			}
		}
	}
	for hash := range passedHashes {
		proven = append(proven, unchangedByHash[hash]...)
	}
	return proven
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
		if step.Op.GetScale() != nil && !isScaledToZero(o.live) || !e.needsSoak(member, step) ||
			!e.runsPods(member, step, o) {
			continue
		}
		template := podTemplate{workloadKey: step.Ref.Key(), hash: o.podTemplateHash()}
		detail.runningTemplates = append(detail.runningTemplates, template)
		if e.unprovenMembers[step.Ref.Key()][member] || startsRevision(step, o) {
			e.addNewTemplate(template)
		}
	}
}

func (e *execution) addNewTemplate(t podTemplate) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.newTemplates == nil {
		e.newTemplates = map[podTemplate]bool{}
	}
	if e.detail.NewRevisions == nil {
		e.detail.NewRevisions = map[string]bool{}
	}
	e.newTemplates[t], e.detail.NewRevisions[t.workloadKey] = true, true
}

// isNewTemplate reports whether a pod template is new in any member. Only a member that runs one can be the canary.
func (e *execution) isNewTemplate(t podTemplate) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.newTemplates[t]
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
