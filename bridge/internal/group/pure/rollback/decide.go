package rollback

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/redact"
)

// Change is one object that a rollout changed or may have changed in a member.
type Change struct {
	// Ref identifies the object. It includes the namespace that the cluster assigned, if that is known.
	Ref kube.Ref
	// PlanKey is the key of the object in the rollout's plan, which may lack the namespace.
	PlanKey string
	Intent  Intent
	// Autoscaler is the autoscaler that the rollout created for the object, or the zero Ref.
	Autoscaler kube.Ref

	// before and after are nil if the object did not exist. after is meaningful only if outcomeKnown is true.
	before, after             kube.Object
	outcomeKnown, isUncertain bool
	wasCreated                *bool
	adoptable                 *Adoptable
	// scalesCreation is true for an autoscaler whose target the rollout created too.
	scalesCreation bool
	period         Period
}

// Changes returns the objects that need a rollback, in the order in which they must be restored: first the objects that
// workloads depend on, then workloads, then pods. The created objects come first or last (IsRemovedLast).
func Changes(entries []Entry, outcomes []Outcome, period Period) []Change {
	byKey := map[string]Outcome{}
	for _, o := range outcomes {
		byKey[o.Ref.Key()] = o
	}
	var first, existing, created []Change
	autoscalers, scalesCreation := findCreatedAutoscalers(entries), map[kube.Ref]bool{}
	for _, e := range entries {
		if autoscaler, found := autoscalers[e.Ref.Key()]; found {
			scalesCreation[autoscaler] = len(e.Before) == 0
		}
	}
	for _, e := range entries {
		o, known := byKey[e.Ref.Key()]
		delete(byKey, e.Ref.Key())
		c := Change{Ref: e.Ref, PlanKey: e.Ref.Key(), Intent: e.Intent, before: decode(e.Before),
			after: decode(o.After), outcomeKnown: known, isUncertain: e.IsUncertain, wasCreated: o.WasCreated,
			adoptable: e.Adoptable, period: period, Autoscaler: autoscalers[e.Ref.Key()],
			scalesCreation: scalesCreation[e.Ref]}
		if c.hadNoEffect(o) {
			isScaledByNewAutoscaler := c.Autoscaler.Name != "" && c.before != nil
			if !isScaledByNewAutoscaler {
				continue
			}
			c.after = c.before // Only the replicas may need a rollback.
		}
		if c.after != nil && (c.Intent.OnlyScales() || c.Intent.Restarts) {
			// Omit what a concurrent rollback has written between the two reads.
			c.after, c.outcomeKnown = c.inferAfter(c.after)
		}
		for _, object := range []kube.Object{c.before, c.after} {
			if object != nil {
				c.Ref = object.Ref()
			}
		}
		c.Autoscaler.Namespace = c.Ref.Namespace
		switch {
		case c.IsRemovedLast():
			created = append(created, c)
		case c.IsCreation():
			first = append(first, c)
		default:
			existing = append(existing, c)
		}
	}
	for _, o := range outcomes {
		// A delete by selector also deletes the objects that appeared after the previous state was read.
		if _, unmatched := byKey[o.Ref.Key()]; unmatched && !o.IsUnchanged {
			existing = append(existing, Change{Ref: o.Ref, PlanKey: o.Ref.Key(), isUncertain: true})
		}
	}
	byRank := func(a, b Change) int { return cmp.Compare(a.rank(), b.rank()) }
	slices.SortStableFunc(existing, byRank)
	slices.SortStableFunc(created, byRank)
	slices.Reverse(created)
	return slices.Concat(first, existing, created)
}

// hadNoEffect reports whether the rollout has certainly left the object as it was.
func (c Change) hadNoEffect(o Outcome) bool {
	if c.isUncertain {
		return false
	}
	if o.IsUnchanged {
		return true
	}
	return c.outcomeKnown && IsSameObject(c.before, c.after)
}

func (c Change) rank() int {
	switch {
	case c.Intercepts(), c.IsCreation() && c.IsUsedByPods(): // The order of removals is reversed.
		return -1
	case c.Ref.HasKind("pod"):
		return 2
	case c.RunsPods():
		return 1
	}
	return 0
}

// IsCreation reports whether the object did not exist before the rollout.
func (c Change) IsCreation() bool { return c.before == nil && !c.isUncertain }

// RunsPods reports whether the object may run pods that depend on the rollout's other objects. Any custom resource may.
func (c Change) RunsPods() bool {
	return c.Ref.IsWorkload() || c.Ref.HasKind("cronJob") || !c.Ref.IsNativeKind()
}

// IsLongRunning reports whether the rollout's version of the object runs pods until the object is deleted.
func (c Change) IsLongRunning() bool {
	return c.Ref.IsController() || c.Ref.HasKind("pod", "cronJob") ||
		!c.Ref.IsNativeKind() && (plan.HasPodTemplate(c.after) || plan.HasPodTemplate(decode(c.Intent.Manifest)))
}

// MayTouchSecret reports whether any version of the object is or embeds a Secret, which the cluster's messages could
// then quote.
func (c Change) MayTouchSecret() bool {
	return c.Intent.MayTouchSecret || c.Ref.HasKind("secret") ||
		c.before != nil && redact.MayTouchSecret(c.CreateOperation())
}

// IsAlwaysKept reports whether a rollback never writes to the object, whatever its live state is.
func (c Change) IsAlwaysKept() bool {
	return c.isUncertain || c.IsCreation() && (holdsData(c.Ref) || c.Ref.HasKind("job"))
}

// Previous returns the object before the rollout, or nil.
func (c Change) Previous() kube.Object { return c.before }

// Stored returns a stored version of the object, or nil. Decide needs the live object in the same API version.
func (c Change) Stored() kube.Object {
	if c.after != nil {
		return c.after
	}
	return c.before
}

// Action is the write that restores an object.
type Action int

// The actions of a Decision.
const (
	NoAction Action = iota
	Update
	Create
	// Recreate deletes the object that the rollout created in place of the previous one, and creates the previous one.
	Recreate
	Remove
)

// Decision is what a rollback does with one object.
type Decision struct {
	Action Action
	// Target is the object to create, or the object that an update must produce.
	Target kube.Object
	// State and Reason are the object's result once the action has succeeded.
	State      ObjectState
	Reason     string
	ReasonCode reasoncode.Code
	// IsUnverified is the value for ObjectResult.IsUnverified.
	IsUnverified bool
	// NeedsDeploy is the value for ObjectResult.NeedsDeploy.
	NeedsDeploy bool
	// KeepsRelease is the value for ObjectResult.KeepsRelease.
	KeepsRelease bool
}

// leave returns the decision not to write to an object.
func leave(state ObjectState, code reasoncode.Code, reason string) Decision {
	return Decision{State: state, ReasonCode: code, Reason: reason}
}

// Keep returns the decision not to delete an object.
func Keep(reason string) Decision { return leave(Kept, reasoncode.InUse, reason) }

// KeepUnverified returns the decision not to delete an object because a check could not run.
func KeepUnverified(reason string) Decision {
	return Decision{State: Kept, ReasonCode: reasoncode.Unverified, Reason: reason, IsUnverified: true}
}

// MayHaveOrphans reports whether an object that the rollout created is already gone, and may have left dependents.
func (c Change) MayHaveOrphans(d Decision, live kube.Object, interrupted bool) bool {
	isReplaced := c.after != nil && c.after.UID() != c.before.UID() && c.after.UID() != live.UID()
	return d.Action == NoAction && d.State == Removed ||
		interrupted && (isReplaced && d.State == Restored || live == nil && c.IsCreation() && !c.outcomeKnown)
}

const (
	reasonChanged    = "it was changed after the rollout"
	reasonClaims     = "removing it would delete its volume claims"
	reasonForeign    = "someone else created it during the rollout, so its previous state was not stored"
	reasonFinalizers = "its finalizers may delete data"
	reasonJob        = "a Job's effects cannot be undone"
)

// Decide returns what to do with an object, given its live state, which is nil if it does not exist. interrupted is
// true if an earlier attempt of the rollback may have stopped between two writes.
func (c Change) Decide(live kube.Object, interrupted bool) Decision {
	live = withoutRebuiltAnnotation(live)
	switch {
	case c.isUncertain:
		return leave(Failed, reasoncode.PreviousStateMissing, "its previous state was not stored")
	case c.Intent.IsTrafficPatch && (live.UID() != c.before.UID() || live == nil || live.IsTerminating()):
		return Decision{State: Unchanged} // The pod has terminated.
	case !c.outcomeKnown && IsSameObject(c.before, live) && !live.IsTerminating():
		return Decision{State: Unchanged}
	case !c.outcomeKnown:
		var inferred bool
		if c.after, inferred = c.inferAfter(live); !inferred {
			return leave(Skipped, reasoncode.OutcomeUnknown,
				"the rollout's result is unknown, and the resource may have a newer change")
		}
	}
	switch {
	case c.before == nil:
		return c.decideCreated(live)
	case c.before.UID() != c.after.UID():
		return c.decideDeleted(live, interrupted)
	case live == nil || live.IsTerminating():
		return leave(Skipped, reasoncode.ConcurrentChange, "it was deleted after the rollout")
	case live.VersionedKind() != c.before.VersionedKind() || live.VersionedKind() != c.after.VersionedKind():
		return leave(Failed, reasoncode.NotRestorable,
			"its previous state is in "+c.before.StringField("apiVersion")+", and cannot be converted")
	}
	// The UID does not decide, because the rollback of a later rollout may have created the object again.
	return c.decideUpdated(live)
}

// skipEdited returns the decision for an edited object. edits is empty if someone has replaced the whole object.
func skipEdited(edits string) Decision {
	return leave(Skipped, reasoncode.ConcurrentChange, reasonChanged+": "+cmp.Or(edits, "it was created again"))
}

// decideCreated decides about an object that the rollout created.
func (c Change) decideCreated(live kube.Object) Decision {
	switch {
	case c.after == nil:
		return Decision{State: Unchanged}
	case c.Ref.HasKind("job"):
		return leave(Kept, reasoncode.RunsOnce, reasonJob)
	case live == nil:
		return Decision{State: Removed}
	case live.IsTerminating() && live.UID() == c.after.UID():
		return leave(Removed, reasoncode.Terminating, "it is still terminating")
	case holdsData(c.Ref):
		return leave(Kept, reasoncode.HoldsData, "it can hold data")
	case live.UID() != c.after.UID() || c.findEdits(live) != "":
		return skipEdited(c.findEdits(live))
	case c.wasCreated != nil && !*c.wasCreated:
		return leave(Failed, reasoncode.ConcurrentChange, reasonForeign)
	}
	if reason := c.reasonNotToDelete(live); reason != "" {
		// Without evidence of the creation, the rollout may have overwritten someone else's object.
		d := Keep(reason)
		d.KeepsRelease = c.IsLongRunning() || !c.isCreatedByRollout(live)
		return d
	}
	return Decision{Action: Remove, State: Removed}
}

// decideDeleted decides about an object that the rollout deleted, and may have created again.
func (c Change) decideDeleted(live kube.Object, interrupted bool) Decision {
	isRolloutsObject := live != nil && live.UID() == c.after.UID()
	switch {
	case c.before.IsTerminating():
		return Decision{State: Unchanged}
	case c.Ref.HasKind("job"):
		return leave(Kept, reasoncode.RunsOnce, reasonJob+", and the previous Job is not run again")
	case c.after == nil && hasController(c.before):
		return leave(Kept, reasoncode.Dependent, "its controller is responsible for creating it again")
	case holdsData(c.Ref):
		return leave(Failed, reasoncode.HoldsData, "the rollout deleted it, and its data cannot be restored")
	case c.Ref.HasKind("pod") && c.before.NestedObject("spec").StringField("restartPolicy") != "Always":
		return leave(Kept, reasoncode.RunsOnce, "the previous Pod runs to completion, and is not run again")
	case live.IsTerminating():
		return leave(Failed, reasoncode.Terminating, "it is still being deleted")
	case live == nil && c.after != nil && !interrupted:
		return leave(Skipped, reasoncode.ConcurrentChange, "it was deleted after the rollout")
	case live == nil:
		return c.decideCreation(Create)
	case !isRolloutsObject && hasSameContent(c.before, live):
		return Decision{State: Restored}
	case !isRolloutsObject && interrupted && hasSameContent(withLastApplied(c.before, nil), live):
		// An earlier attempt created the object, but did not restore the annotation.
		return Decision{Action: Update, State: Restored, Target: withLastApplied(live, c.before)}
	case !isRolloutsObject:
		return skipEdited("")
	case c.findEdits(live) != "":
		return skipEdited(c.findEdits(live))
	case c.wasCreated != nil && !*c.wasCreated:
		return leave(Failed, reasoncode.ConcurrentChange, reasonForeign)
	}
	if reason := c.reasonNotToDelete(live); reason != "" {
		return leave(Failed, reasoncode.InUse, reason)
	}
	return c.decideCreation(Recreate)
}

func (c Change) decideCreation(action Action) Decision {
	d := Decision{Action: action, State: Restored, Target: c.before}
	if deletesClaims(c.before, "whenDeleted") {
		d.ReasonCode, d.Reason = reasoncode.HoldsData, "its volume claims may have been deleted with it"
	}
	return d
}

// decideUpdated decides about an object that the rollout changed in place.
func (c Change) decideUpdated(live kube.Object) Decision {
	if c.Intent.Manifest != nil && hasSameLastApplied(c.after, live) {
		// A rerun may have replaced the rollout's provenance and last applied manifest. Restore those too.
		c.after = c.after.WithProvenanceOf(live)
	}
	before, after, current := restorableFields(c.before), restorableFields(c.after), restorableFields(live)
	target, conflicts := diff.Revert(c.manifest(), before, after, live)
	if c.Intent.Patch == "" { // A restart, an undo and a replace also overwrite the additions of others.
		conflicts = conflicts.WithoutAdditions(c.manifest(), c.before.LastApplied(), c.after.LastApplied())
	}
	target = restorableFields(target)
	d := Decision{Action: Update, State: Restored, Target: target}
	wanted, had := replicasOf(before), replicasOf(current)
	scaledByOthers := wanted != replicasOf(after) && wanted != replicasOf(target)
	switch {
	case !conflicts.IsEmpty():
		return skipEdited(conflicts.Summary())
	case scaledByOthers && c.Intent.Manifest == nil && equal(before.ComparableContent(), after.ComparableContent()):
		return skipEdited("replicas")
	case hasSameFields(target, current):
		d.Action = NoAction
	case !c.Intent.OnlyScales() && !c.Intent.Restarts && !c.Intent.IsTrafficPatch && c.findEdits(live) != "":
		return skipEdited(c.findEdits(live)) // Restoring the rest would produce a version that nobody has deployed.
	case replicasOf(target) < had && (deletesClaims(live, "whenScaled") || deletesClaims(target, "whenScaled")):
		d.Target, d.State, d.NeedsDeploy = target.WithReplicas(had), Failed, true
		d.ReasonCode = reasoncode.HoldsData
		d.Reason = "its replicas are not restored, because scaling down would delete volume claims"
	}
	if scaledByOthers {
		d.ReasonCode = reasoncode.ConcurrentChange
		d.Reason = "its replicas were changed after the rollout, and are left as they are"
	}
	return d
}

// holdsData reports whether deleting an object of this kind deletes data or other objects.
func holdsData(ref kube.Ref) bool {
	return ref.HasKind("namespace", "persistentVolumeClaim", "persistentVolume", "customResourceDefinition") ||
		strings.HasPrefix(strings.ToLower(ref.Kind), "volumesnapshot")
}

// deletesClaims reports whether a StatefulSet deletes its volume claims on an event, "whenDeleted" or "whenScaled".
func deletesClaims(o kube.Object, event string) bool {
	templates, _ := o.NestedObject("spec")["volumeClaimTemplates"].([]any)
	return len(templates) > 0 &&
		o.NestedObject("spec", "persistentVolumeClaimRetentionPolicy").StringField(event) == "Delete"
}
