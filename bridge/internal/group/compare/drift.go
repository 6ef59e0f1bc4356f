package compare

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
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

// DeployedObject is an object of the desired state that a drift check covers.
type DeployedObject struct {
	*desired.Object

	// Problem is why the object cannot be checked in any member.
	Problem string
	// MayBeCurrent is true if the only known problem is a successful change without a manifest, such as a patch.
	MayBeCurrent bool
	// isDeleted is true if the object must not exist.
	isDeleted bool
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
	objects, err := cr.LoadDeployedObjects(ctx, visible, spec)
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", name, err)
	}
	missedDeletes, isMissed, err := cr.findMissed(ctx, spec)
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", name, err)
	}
	if len(objects)+len(missedDeletes) == 0 {
		return nil, fmt.Errorf("group %q: %w", name, ErrNothingDeployed)
	}
	// Sort by namespace, so that consecutive objects share the list of autoscalers.
	slices.SortStableFunc(objects, func(a, b *DeployedObject) int {
		return strings.Compare(a.Step.Ref.Namespace, b.Step.Ref.Namespace)
	})
	return run.compare(ctx, driftCommand, func(c *memberComparison) {
		for _, o := range slices.Concat(objects, missedDeletes[c.member]) {
			d := c.checkObject(spec, o)
			if d.Action == diff.Unchanged && d.HasAdditions && isMissed[o.Key] { // This is no drift, but blocks a sync.
				d.Note = "fields were added since the deploy"
			}
			if c.results = append(c.results, resourceResult{o.Step.Ref, d.Result}); c.problem.ReasonCode != "" {
				return
			}
		}
	})
}

// LoadDeployedObjects returns the objects of a group's desired state, in the order in which they can be applied.
func (cr *Comparer) LoadDeployedObjects(ctx context.Context, visible registry.Visibility,
	spec *groupspec.Spec) ([]*DeployedObject, error) {
	queryCtx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := cr.DesiredState.GroupObjects(queryCtx, spec.Name, store.MaxGroupObjects)
	if err != nil {
		return nil, err
	}
	var objects []*DeployedObject
	var outdatedKeys []string
	for _, row := range rows {
		stored, err := cr.DesiredState.Decode(ctx, spec, row)
		if stored == nil {
			return nil, fmt.Errorf("resource %s: %w", row.Object, err)
		}
		o := &DeployedObject{Object: stored}
		switch {
		case o.Step.Ref.IsJobOrPod(): // Only release 0.2.0 stored Jobs and Pods.
			continue
		case err != nil:
			o.Problem = err.Error()
		case row.UntrackedChangeCount > 0:
			outdatedKeys = append(outdatedKeys, row.Object)
		}
		objects = append(objects, o)
	}
	objects = withoutUnusedVersions(objects)
	causes := cr.DesiredState.ExplainOutdated(ctx, visible, spec.Name, outdatedKeys)
	for _, o := range objects {
		if slices.Contains(outdatedKeys, o.Key) {
			o.Problem = cmp.Or(causes[o.Key].Text, desired.UnknownOutdatedCause)
			o.MayBeCurrent = !causes[o.Key].IsIncomplete
		}
	}
	if len(rows) >= store.MaxGroupObjects {
		objects = append(objects, &DeployedObject{
			Object: &desired.Object{Key: "*//*", Step: plan.Step{Ref: plan.Ref{Kind: "*", Name: "*"}}},
			Problem: fmt.Sprintf("only the last %d deployed resources are stored, so older resources may be missing; "+
				"deploy fewer resources to each group", store.MaxGroupObjects),
		})
	}
	// The rows are sorted by their last deploy, so a namespace or a CRD can come after the objects that need it.
	rank := func(o *DeployedObject) int {
		if o.Step.Ref.HasKind("namespace", "customResourceDefinition") {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(objects, func(a, b *DeployedObject) int { return rank(a) - rank(b) })
	return objects, nil
}

// withoutUnusedVersions removes the earlier versions of versioned objects, which Spinnaker disables and deletes. It
// keeps a ConfigMap or a Secret that a current manifest or its Jobs name. objects must be in deploy order.
func withoutUnusedVersions(objects []*DeployedObject) []*DeployedObject {
	newest, isEarlier := map[string]*DeployedObject{}, map[*DeployedObject]bool{}
	for _, o := range objects {
		if base := o.Step.Ref; o.Step.Manifest.IsVersioned() {
			base.Name, _, _ = o.Step.Manifest.Version()
			isEarlier[newest[base.Key()]] = true
			newest[base.Key()] = o
		}
	}
	return slices.DeleteFunc(slices.Clone(objects), func(o *DeployedObject) bool {
		ref := o.Step.Ref
		isUser := func(user *DeployedObject) bool {
			return !isEarlier[user] && user.Step.Ref.Namespace == ref.Namespace && user.Mentions(ref.Name)
		}
		return isEarlier[o] && !(ref.HasKind("configMap", "secret") && slices.ContainsFunc(objects, isUser))
	})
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

// checkFields returns the result for an object that exists, and adds the details to d.
func (c *memberComparison) checkFields(d *Difference, live plan.Object) diff.Result {
	step, origins := d.Step, diff.NewOrigins(live, d.Step.Op)
	manifest, a := c.resolveReplicas(d, live, origins)
	if !a.OK() {
		return c.recordFailure(a, false)
	}
	d.HasAdditions = origins.HasAdditions(manifest, d.Object.DeployedAt)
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
	if expected != nil && !diff.HasStrategy(manifest, "recreate") {
		d.Unrepaired = diff.Drift(manifest, expected, expected).Changes(diff.Public)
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
	name := manifest.Ref().Name
	name = strings.TrimRight(name[:min(len(name), maxLength-len(suffix))], ".")
	return manifest.With(name+suffix, "metadata", "name")
}

// resolveReplicas returns the manifest with the replicas that the object should have: the live replicas if they are
// controlled in the cluster, or else those of a scale through the group. It updates d.Manifest and d.Replicas to match.
func (c *memberComparison) resolveReplicas(d *Difference, live plan.Object, origins diff.Origins) (plan.Object,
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
			isControlled, a = c.isAutoscaled(live, origins.ReplicasManager())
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
