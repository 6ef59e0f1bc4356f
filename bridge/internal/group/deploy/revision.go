package deploy

import (
	"context"
	"reflect"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/readiness"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file finds the workloads in which a rollout starts a new revision, which is a pod template that has yet to
// prove itself. Only a new revision gets the default soak, and only its restarts count outside a soak.

// maxRevisionRollouts limits the search for the rollout that deployed a workload's current revision.
const maxRevisionRollouts = 5

// podTemplate identifies the pod template of a workload. It can differ between members that have different values.
type podTemplate struct{ workloadKey, hash string }

// revisionFinder collects the new revisions during the preflight.
type revisionFinder struct {
	*rolloutRequest
	tracker *tracker
	policy  readiness.PolicyFunc

	// unprovenMembers has, for the key of each workload, the members in which its last rollout did not succeed.
	unprovenMembers map[string]map[string]bool
	// runningTemplates has each member's pod templates that have pods after the change, and newTemplates has those
	// that are new in any member. tracker.mu guards both.
	runningTemplates map[string][]podTemplate
	newTemplates     map[podTemplate]bool
}

func newRevisionFinder(r *rolloutRequest, t *tracker, policy readiness.PolicyFunc) *revisionFinder {
	return &revisionFinder{rolloutRequest: r, tracker: t, policy: policy, unprovenMembers: map[string]map[string]bool{},
		runningTemplates: map[string][]podTemplate{}, newTemplates: map[podTemplate]bool{}}
}

// findUnprovenWorkloads marks the deployed workloads whose last rollout did not succeed. When a failed stage is run
// again, the members already have its pod template, and a container may be between two crashes.
func (f *revisionFinder) findUnprovenWorkloads(ctx context.Context, j *journal.Journal) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	for _, member := range f.Members {
		if f.Plans[member].PlanningFailed() {
			continue
		}
		for _, step := range f.Plans[member].Steps {
			key := step.Ref.Key()
			if f.unprovenMembers[key] == nil && step.Op.GetScale() == nil && f.needsSoak(member, step) {
				f.unprovenMembers[key] = f.findUnprovenMembers(ctx, j, key)
			}
		}
	}
}

// findUnprovenMembers returns the set of members in which the last rollout of a workload did not succeed. If that
// rollout is unknown, the set has all members.
func (f *revisionFinder) findUnprovenMembers(ctx context.Context, j *journal.Journal, key string) map[string]bool {
	rows, err := j.RolloutsOfObject(ctx, f.Spec.Name, key, maxRevisionRollouts)
	// A rejected rollout has changed nothing, and a scale can succeed between two crashes.
	i := slices.IndexFunc(rows, func(row store.Rollout) bool {
		return row.State != string(rollout.Rejected) &&
			(!journal.IsScaleVerb(row.Verb) || row.State != string(rollout.Complete))
	})
	unproven := map[string]bool{}
	if err == nil && (i < 0 && len(rows) < maxRevisionRollouts || i >= 0 && rows[i].State == string(rollout.Complete)) {
		return unproven
	}
	for _, member := range f.Members {
		unproven[member] = true
	}
	if i < 0 || rows[i].Verb == store.RollbackVerb {
		return unproven
	}
	if last, err := j.DecodeRecord(ctx, rows[i]); err == nil {
		for _, member := range provenMembers(last, key) {
			delete(unproven, member)
		}
	}
	return unproven
}

// provenMembers returns the members whose workload is not in doubt after a rollout that did not succeed everywhere. If
// the rollout stopped, these members kept a pod template with which an unchanged member passed its wave.
func provenMembers(r *journal.Record, key string) (proven []string) {
	unchangedByHash, passedHashes := map[string][]string{}, map[string]bool{}
	for _, m := range r.State.Members {
		t, _ := r.Detail.Members[m.Name].FindObject(key)
		switch before, after := t.FingerprintBefore, t.FingerprintAfter; {
		case m.Phase == rollout.Failed:
		case r.State.Outcome.Succeeded():
			proven = append(proven, m.Name)
		case before != nil && (!m.Changed || after != nil && *before == *after):
			unchangedByHash[before.PodTemplateHash] = append(unchangedByHash[before.PodTemplateHash], m.Name)
			if m.Phase == rollout.Healthy && r.State.Wave(m.Wave).SoakLeft == 0 && before.Replicas > 0 {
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
func (f *revisionFinder) recordNewRevisions(member string, changes *memberDiff) {
	if f.verb == journal.EnableVerb ||
		f.verb == journal.DisableVerb { // These change only the traffic labels of a template.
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
		f.addTemplate(member, template,
			f.unprovenMembers[step.Ref.Key()][member] || startsRevision(step, o) || changes.updatesConfigurationOf(o))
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
