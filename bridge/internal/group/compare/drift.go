package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file runs "fairlead group drift", which compares the live objects of a group's members with its desired state.

// Errors for a drift check that has nothing to compare.
var (
	ErrNothingDeployed = errors.New("no deployed resources are stored; deploy to the group first")
	ErrEmptyGroup      = errors.New(`the group has no members; see "fairlead group list"`)
)

// kedaLabel marks the autoscalers that KEDA creates. KEDA itself scales their targets to zero.
const kedaLabel = "scaledobject.keda.sh/name"

// deployedObject is an object of the desired state that a drift check covers.
type deployedObject struct {
	*desired.Object

	// problem is why the object cannot be checked in any member.
	problem string
}

// Drift returns the differences between a group's last deployed state and the live objects in the given members. If
// accounts is empty, it checks all members. The report has confidential values (diff.Privileged).
func (cr *Comparer) Drift(ctx context.Context, visible registry.Visibility, name string,
	accounts []string) (*diff.Report, error) {
	spec, members, err := cr.Directory.RequireMembers(name, accounts)
	if err != nil {
		return nil, err
	}
	if len(accounts) > 0 {
		members = slices.Compact(slices.Sorted(slices.Values(accounts)))
	}
	if len(members) == 0 {
		return nil, fmt.Errorf("group %q: %w", name, ErrEmptyGroup)
	}
	run, done, err := cr.startComparison(ctx, name, members)
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", name, err)
	}
	defer done()
	objects, err := cr.loadDeployedObjects(ctx, visible, spec)
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", name, err)
	}
	return run.compare(ctx, driftCommand, func(c *memberComparison) {
		for _, o := range objects {
			if c.results = append(c.results,
				resourceResult{o.Step.Ref, c.checkObject(spec, o)}); c.problem.ReasonCode != "" {
				return
			}
		}
	})
}

// loadDeployedObjects returns the objects of a group's desired state. Of a versioned object, it returns only the
// version that was deployed last, because Spinnaker disables and deletes the other versions.
func (cr *Comparer) loadDeployedObjects(ctx context.Context, visible registry.Visibility,
	spec *groupspec.Spec) ([]deployedObject, error) {
	queryCtx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := cr.DesiredState.GroupObjects(queryCtx, spec.Name, store.MaxGroupObjects)
	if err != nil {
		return nil, err
	}
	var objects []deployedObject
	var outdatedKeys []string
	seenVersions := map[string]bool{}
	for _, row := range slices.Backward(rows) {
		stored, err := cr.DesiredState.Decode(ctx, spec, row)
		if stored == nil {
			return nil, fmt.Errorf("resource %s: %w", row.Object, err)
		}
		o, base := deployedObject{Object: stored}, stored.Step.Ref
		if name, _, isVersioned := stored.Step.Manifest.Version(); isVersioned {
			if base.Name = name; seenVersions[base.Key()] {
				continue
			}
			seenVersions[base.Key()] = true
		}
		switch {
		case base.IsJobOrPod(): // Only release 0.2.0 stored Jobs and Pods.
			continue
		case err != nil:
			o.problem = err.Error()
		case row.UntrackedChangeCount > 0:
			outdatedKeys = append(outdatedKeys, row.Object)
		}
		objects = append(objects, o)
	}
	causes := cr.DesiredState.ExplainOutdated(ctx, visible, spec.Name, outdatedKeys)
	for i, o := range objects {
		if slices.Contains(outdatedKeys, o.Key) {
			objects[i].problem = cmp.Or(causes[o.Key], desired.UnknownOutdatedCause)
		}
	}
	if len(rows) >= store.MaxGroupObjects {
		objects = append(objects, deployedObject{
			Object: &desired.Object{Step: plan.Step{Ref: plan.Ref{Kind: "*", Name: "*"}}},
			problem: fmt.Sprintf("only the last %d deployed resources are stored, so older resources may be missing; "+
				"deploy fewer resources to each group", store.MaxGroupObjects),
		})
	}
	if len(objects) == 0 {
		return nil, ErrNothingDeployed
	}
	// Sort by namespace, so that consecutive objects share the list of autoscalers.
	slices.SortStableFunc(objects, func(a, b deployedObject) int {
		return strings.Compare(a.Step.Ref.Namespace, b.Step.Ref.Namespace)
	})
	return objects, nil
}

// checkObject compares one deployed object with its live object. It needs one read if the object has not drifted.
func (c *memberComparison) checkObject(spec *groupspec.Spec, o deployedObject) diff.Result {
	if o.problem != "" {
		return diff.Result{Action: diff.Unknown, ReasonCode: reasoncode.Outdated, Note: o.problem}
	}
	step, err := c.comparer.DesiredState.StepFor(c.ctx, spec, o.Object, c.member)
	if err != nil {
		return diff.Result{Action: diff.Unknown, ReasonCode: reasoncode.SubstitutionFailed, Note: err.Error()}
	}
	if err := c.comparer.Directory.ValidateScope(c.ctx, c.member, o.Plan); err != nil {
		return diff.Result{Action: diff.Unknown, ReasonCode: reasoncode.OutOfScope, Note: err.Error()}
	}
	get := member.NewGet(step.Ref)
	get.ManagedFields = true
	live, a := c.client.GetObject(c.ctx, c.member, get)
	switch {
	case !a.OK():
		return c.recordFailure(a, step.MayTouchSecret)
	case live == nil:
		return diff.Result{Action: diff.Missing}
	case live.NestedObject("metadata")["deletionTimestamp"] != nil:
		return diff.Result{Action: diff.Missing, Note: "being deleted"}
	}
	manifest, a := c.withoutControlledFields(o, step, live)
	if !a.OK() {
		return c.recordFailure(a, false)
	}
	if !diff.MayHaveDrifted(manifest, live) {
		return diff.Result{Action: diff.Unchanged}
	}
	expected, a := c.dryRunManifest(step, manifest)
	if a.IsDisconnected() || c.ctx.Err() != nil {
		return c.recordFailure(a, step.MayTouchSecret)
	}
	drift, wasApplied := diff.Drift(manifest, expected, live), o.WasAppliedTo(live, step.Manifest)
	r := diff.Result{Action: diff.Updated}
	switch {
	case drift.IsEmpty() && expected == nil:
		// Only a dry run shows whether the API server omits a zero value, or someone has removed the value.
		r = c.recordFailure(a, step.MayTouchSecret)
		r.Note = "the dry run failed: " + r.Note
		return r
	case !wasApplied && live.LastApplied() != nil && o.WithEarlierValues(live) != nil:
		r.Note = "deployed with other values than the group has now"
	case expected == nil:
		r.Note = diff.NoteFromManifest
	case wasApplied && drift.MayHaveCreationChanges():
		if created, a := c.dryRunManifest(step, withUnusedName(manifest)); a.OK() {
			drift = drift.WithoutCreationChanges(created)
		} else {
			r.Note = "may include changes by a webhook that runs only on creation"
		}
	}
	if drift.IsEmpty() {
		return diff.Result{Action: diff.Unchanged}
	}
	r.Changes = drift.Changes(diff.Privileged)
	return r
}

// dryRunManifest returns the object that a step would leave if it had another manifest.
func (c *memberComparison) dryRunManifest(step plan.Step, manifest plan.Object) (plan.Object, member.Result) {
	op := proto.CloneOf(step.Op)
	if apply := op.GetApply(); apply.GetServerSide() {
		apply.ForceConflicts = true // A field that has drifted belongs to another manager.
	}
	op, err := plan.WithManifest(op, manifest)
	if err != nil {
		return nil, member.Result{Member: c.member, Err: err}
	}
	return c.dryRun(op)
}

// withUnusedName returns a copy of a manifest with another name, so that its dry run creates an object.
func withUnusedName(manifest plan.Object) plan.Object {
	const suffix, maxLength = "-drift-check", 52 // A CronJob has the lowest limit of the built-in kinds.
	renamed, name := diff.Clone(manifest), manifest.Ref().Name
	if metadata := renamed.NestedObject("metadata"); metadata != nil {
		metadata["name"] = strings.TrimRight(name[:min(len(name), maxLength-len(suffix))], ".") + suffix
	}
	return renamed
}

// withoutControlledFields returns a step's manifest without the fields that a controller is meant to change. If the
// object was scaled through the group, the manifest has those replicas.
func (c *memberComparison) withoutControlledFields(o deployedObject, step plan.Step, live plan.Object) (plan.Object,
	member.Result) {
	manifest, a := diff.Clone(step.Manifest), member.Success(c.member)
	if step.Ref.HasKind("clusterRole") && manifest["aggregationRule"] != nil {
		delete(manifest, "rules")
	}
	if o.Replicas != nil {
		manifest = manifest.WithReplicas(int64(*o.Replicas))
	}
	spec := manifest.NestedObject("spec")
	replicas := diff.Drift(plan.Object{"spec": map[string]any{"replicas": spec["replicas"]}}, nil, live)
	isControlled := o.Replicas == nil && plan.UsesSourceCapacity(step)
	if !isControlled && !replicas.IsEmpty() {
		isControlled, a = c.isAutoscaled(live, replicas.Changes(diff.Privileged)[0].Manager)
	}
	if isControlled {
		delete(spec, "replicas")
	}
	return manifest, a
}

// isAutoscaled reports whether an autoscaler owns the replicas of a live object. manager is the field manager of the
// replicas, or "".
func (c *memberComparison) isAutoscaled(live plan.Object, manager string) (bool, member.Result) {
	ref, isZero := live.Ref(), fmt.Sprint(live.NestedObject("spec")["replicas"]) == "0"
	a := c.loadAutoscalers(ref.Namespace)
	if isManual := strings.HasPrefix(manager, "kubectl"); a.FailedWith("Forbidden") &&
		(isManual || manager == "kube-controller-manager") {
		return !isManual, member.Success(c.member)
	}
	if !a.OK() {
		return false, a
	}
	// An ordinary autoscaler never scales to zero, and it stops if someone else does.
	scalesToZero, isTarget := c.autoscalers.scalesToZero[scaleTargetKey(live.StringField("kind"), ref.Name)]
	return isTarget && (!isZero || scalesToZero), a
}

// namespaceAutoscalers describes the autoscalers of one namespace.
type namespaceAutoscalers struct {
	namespace string
	// scalesToZero has an entry for the scaleTargetKey of each autoscaled object.
	scalesToZero map[string]bool
}

func scaleTargetKey(kind, name string) string { return strings.ToLower(kind) + "/" + name }

// loadAutoscalers sets c.autoscalers to those of a namespace.
func (c *memberComparison) loadAutoscalers(namespace string) member.Result {
	if c.autoscalers != nil && c.autoscalers.namespace == namespace {
		return member.Success(c.member)
	}
	scalesToZero := map[string]bool{}
	result := c.forEachObject("horizontalpodautoscalers.autoscaling", namespace, func(autoscaler plan.Object) {
		spec := autoscaler.NestedObject("spec")
		target := spec.NestedObject("scaleTargetRef")
		key := scaleTargetKey(target.StringField("kind"), target.StringField("name"))
		scalesToZero[key] = scalesToZero[key] || fmt.Sprint(spec["minReplicas"]) == "0" ||
			autoscaler.Labels()[kedaLabel] != ""
	})
	if result.OK() {
		c.autoscalers = &namespaceAutoscalers{namespace: namespace, scalesToZero: scalesToZero}
	}
	return result
}
