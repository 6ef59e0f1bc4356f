package compare

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file checks one object of the desired state in one member.

// Difference is the result of a drift check for one object in one member, with what a sync needs to repair it.
type Difference struct {
	diff.Result

	Object *DeployedObject
	// Step deploys the object with the member's values. Replicas is the scale that must follow it, or nil.
	Step          plan.Step
	Replicas      *int32
	IsTerminating bool
	// Manifest replaces the step's manifest if the object must keep other replicas. It is nil otherwise.
	Manifest kube.Object

	// HasNoReadyPod is true if the object is a workload that should have pods, and none is ready.
	HasNoReadyPod bool

	// The other fields are set only if the action is diff.Updated.

	LiveRef     kube.Ref
	Fingerprint kube.Fingerprint
	Writes      []diff.Write
	// HasEarlierValues is true if the object was applied from the stored template with other values.
	// MayHaveDeployedValues is true if those may be the values of the deploy.
	HasEarlierValues, MayHaveDeployedValues bool
	// IsOtherVersion is true if the object is versioned and was deployed from another manifest.
	IsOtherVersion bool
	// Unrepaired has the differences that remain after the step, according to its dry run.
	Unrepaired []diff.Change
}

// checkObject compares one deployed object with its live object. It needs one read if the object has not drifted.
func (c *memberComparison) checkObject(spec *groupspec.Spec, o *DeployedObject) Difference {
	unknown := func(code reasoncode.Code, note string) Difference {
		return Difference{Object: o, Result: diff.Result{Action: diff.Unknown, ReasonCode: code, Note: note}}
	}
	if o.Problem != "" {
		return unknown(reasoncode.Outdated, o.Problem)
	}
	if o.isDeleted {
		return Difference{Object: o, Result: c.checkDeleted(o)}
	}
	step, err := c.comparer.DesiredState.StepFor(c.ctx, spec, o.Object, c.member)
	if err != nil {
		return unknown(reasoncode.SubstitutionFailed, err.Error())
	}
	if err := c.comparer.Directory.ValidateScope(c.ctx, c.member, o.Plan); err != nil {
		return unknown(reasoncode.OutOfScope, err.Error())
	}
	d, get := Difference{Object: o, Step: step, Replicas: o.Replicas}, member.NewGet(step.Ref)
	get.ManagedFields = true
	switch live, a := c.client.InVersionOf(step.Manifest).GetObject(c.ctx, c.member, get); {
	case !a.OK():
		d.Result = c.recordFailure(a, step.MayTouchSecret)
	case live == nil:
		d.Action = diff.Missing
	case live.IsTerminating():
		d.Action, d.Note, d.IsTerminating = diff.Missing, "being deleted", true
	default:
		d.Result = c.checkFields(&d, live)
		ready, wanted := live.CountPods()
		d.HasNoReadyPod = live.Ref().IsController() && ready == 0 && wanted > 0
		d.MayHaveDeployedValues = d.HasEarlierValues &&
			c.comparer.DesiredState.MayHaveDeployedValues(c.ctx, spec, o.Object, c.member, live)
	}
	return d
}

// checkDeleted checks an object that the group has deleted, in a member that missed the delete.
func (c *memberComparison) checkDeleted(o *DeployedObject) diff.Result {
	switch live, a := c.client.GetObject(c.ctx, c.member, member.NewGet(o.Step.Ref)); {
	case !a.OK():
		return c.recordFailure(a, false)
	case live == nil:
		return diff.Result{Action: diff.Unchanged}
	}
	return diff.Result{Action: diff.Updated, Note: "missed its deletion, which no sync repeats"}
}

// checkFields returns the result for an object that exists, and adds the details to d.
func (c *memberComparison) checkFields(d *Difference, live kube.Object) diff.Result {
	step, origins := d.Step, diff.NewOrigins(live, d.Step.Op)
	manifest, a := c.resolveReplicas(d, live, origins)
	if !a.OK() {
		return c.recordFailure(a, false)
	}
	if !diff.MayHaveDrifted(manifest, live) && !origins.MayHaveDroppedFields(manifest) {
		return diff.Result{Action: diff.Unchanged}
	}
	expected, a := c.dryRunManifest(step, manifest)
	if a.IsDisconnected() || errors.Is(a.Err, member.ErrBusy) || c.ctx.Err() != nil {
		return c.recordFailure(a, step.MayTouchSecret)
	}
	drift := origins.WithDroppedFields(diff.Drift(manifest, expected, live), expected)
	r := diff.Result{Action: diff.Updated}
	d.HasEarlierValues = d.Object.HasEarlierValues(live, step.Manifest)
	switch {
	case drift.IsEmpty() && expected == nil:
		// Only a dry run shows whether the API server omits a zero value, or someone has removed the value.
		r = c.recordFailure(a, step.MayTouchSecret)
		r.Note = "the dry run failed: " + r.Note
		return r
	case d.HasEarlierValues && live.LastApplied() != nil:
		r.Note = "deployed with other values than the group has now"
	case expected == nil:
		r.Note = diff.NoteFromManifest
	case drift.MayHaveCreationChanges() && diff.HasContent(live, step.Manifest):
		if created, a := c.dryRunManifest(step, withUnusedName(manifest)); a.OK() {
			drift = drift.WithoutCreationChanges(created)
		} else {
			r.Note = "may include changes by a webhook that runs only on creation"
		}
	}
	if drift.IsEmpty() {
		return diff.Result{Action: diff.Unchanged}
	}
	d.LiveRef, d.Fingerprint, d.Writes = live.Ref(), live.Fingerprint(), origins.Writes(drift)
	d.IsOtherVersion = diff.IsOtherVersion(live, step.Manifest)
	if expected != nil && !kube.HasStrategy(manifest, "recreate") {
		d.Unrepaired = diff.Drift(manifest, expected, expected).Changes(diff.Public)
	}
	r.Changes = drift.Changes(diff.Privileged)
	return r
}

// dryRunManifest returns the object that a step would leave if it had another manifest.
func (c *memberComparison) dryRunManifest(step plan.Step, manifest kube.Object) (kube.Object, member.Result) {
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
func withUnusedName(manifest kube.Object) kube.Object {
	const suffix, maxLength = "-drift-check", 52 // A CronJob has the lowest limit of the built-in kinds.
	name := manifest.Ref().Name
	name = strings.TrimRight(name[:min(len(name), maxLength-len(suffix))], ".")
	return manifest.With(name+suffix, "metadata", "name")
}

// resolveReplicas returns the manifest with the replicas that the object should have: the live replicas if they are
// controlled in the cluster, or else those of a scale through the group. It updates d.Manifest and d.Replicas to match.
func (c *memberComparison) resolveReplicas(d *Difference, live kube.Object, origins diff.Origins) (kube.Object,
	member.Result) {
	manifest, a := d.Step.Manifest, member.Success(c.member)
	applySetsReplicas := manifest.NestedObject("spec")["replicas"] != nil || origins.HasDeployedReplicas()
	if d.Replicas != nil {
		manifest = manifest.WithReplicas(int64(*d.Replicas))
	}
	number, _ := live.NestedObject("spec")["replicas"].(json.Number)
	replicas, err := number.Int64()
	wanted, isControlled := strings.TrimSuffix(fmt.Sprint(manifest.NestedObject("spec")["replicas"]), ".0"), false
	if err == nil && wanted != number.String() && (applySetsReplicas || d.Replicas != nil) {
		if isControlled = d.Replicas == nil && plan.UsesSourceCapacity(d.Step); !isControlled {
			isControlled, a = c.scaling.IsAutomatic(live)
		}
	}
	if isControlled {
		manifest, d.Replicas = manifest.WithReplicas(replicas), nil
	}
	if applySetsReplicas && (isControlled || d.Replicas != nil) {
		d.Manifest = manifest
	}
	return manifest, a
}
