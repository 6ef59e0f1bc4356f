package diff

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Origins knows who wrote the fields of a live object, from its last applied manifest and its managed fields.
type Origins struct {
	live, applied kube.Object
	// deploys has the entries that a deploy writes. Any other client can use their managers too.
	all, deploys managedFields
	isReplace    bool
}

// NewOrigins returns the origins of the fields of a live object that op deploys.
func NewOrigins(live kube.Object, op *linkv1.Operation) Origins {
	o := Origins{live: live, applied: withEncodedStringData(live.LastApplied()), all: parseManagedFields(live),
		isReplace: op.GetReplace() != nil}
	manager := cmp.Or(op.GetApply().GetFieldManager(), op.GetReplace().GetFieldManager())
	for _, entry := range o.all {
		names := []string{manager, "kubectl-client-side-apply", "kubectl-create", "kubectl-replace"}
		if isServerSide(entry) {
			names = []string{manager, "kubectl"}
		}
		annotations := entry.NestedObject("fieldsV1", "f:metadata", "f:annotations")
		if slices.Contains(names, entry.StringField("manager")) || annotations["f:artifact.spinnaker.io/type"] != nil {
			o.deploys = append(o.deploys, entry)
		}
	}
	return o
}

func isServerSide(entry kube.Object) bool { return entry.StringField("operation") == "Apply" }

// wasDeployed reports whether the manifest that was last deployed to the object sets a field.
func (o Origins) wasDeployed(p path) bool {
	// The manager of a client-side apply also owns the defaults, so only its annotation shows what it has set.
	owners := o.deploys.entriesFor(p)
	return p.valueIn(o.applied) != nil || slices.ContainsFunc(owners, isServerSide) || o.isReplace && len(owners) > 0
}

// HasDeployedReplicas reports whether an apply without replicas would reset the replicas.
func (o Origins) HasDeployedReplicas() bool {
	return o.wasDeployed(path{{name: "spec"}, {name: "replicas"}})
}

// ReplicasManager returns the field manager of a live object's replicas, or "".
func ReplicasManager(live kube.Object) string {
	return parseManagedFields(live).ownerOf(path{{name: "spec"}, {name: "replicas"}}).manager
}

// MayHaveDroppedFields reports whether the object has a field that an earlier deploy set and a manifest does not set.
func (o Origins) MayHaveDroppedFields(manifest kube.Object) bool {
	return len(o.droppedFields(manifest, withEncodedStringData(manifest))) > 0
}

// WithDroppedFields adds the fields to a result of Drift that an earlier deploy set and that the manifest's dry run
// removes or resets. dryRun may be nil.
func (o Origins) WithDroppedFields(drift Comparison, dryRun kube.Object) Comparison {
	if dryRun == nil {
		return drift
	}
	listed := map[string]bool{}
	for _, f := range drift.fields {
		listed[f.path.String()] = true
	}
	drift.fields = slices.Clone(drift.fields)
	for _, f := range o.droppedFields(drift.before, dryRun) {
		if f.owner = o.all.ownerOf(f.path); !listed[f.path.String()] {
			drift.fields = append(drift.fields, f)
		}
	}
	return drift
}

func (o Origins) droppedFields(manifest, expected kube.Object) []field {
	manifest = withEncodedStringData(manifest)
	return slices.DeleteFunc(Compare(expected, o.live).fields, func(f field) bool {
		return f.after == nil || f.path.valueIn(manifest) != nil || !o.wasDeployed(f.path)
	})
}

// Write describes how a field that has drifted got its live value. It has no values.
type Write struct {
	// Field names the field and its manager, such as "image by kubectl-set".
	Field                  string
	IsReplicas, IsMetadata bool
	// IsOutsideVersion is true for a field that the object's fingerprint takes for an addition, because the object's
	// last applied manifest does not set the field.
	IsOutsideVersion bool
	// IsEdit is true if the write was certainly no deploy.
	IsEdit bool
	// MayBeRemoval is true if the field is absent, and the object does not show whether its last deploy set the field.
	// Managed fields do not record removals.
	MayBeRemoval bool
	// Time is when the field's managers last wrote to the object, rounded down to a second. It is zero if unknown.
	Time time.Time
}

// Writes returns the write of each field in a result of Drift.
func (o Origins) Writes(drift Comparison) []Write {
	writes := make([]Write, len(drift.fields))
	for i, change := range drift.Changes(Public) {
		f := drift.fields[i]
		w := Write{Field: change.withManager(change.Field), IsReplicas: f.path.is("spec", "replicas"),
			IsMetadata: f.path.hasPrefix("metadata"), IsOutsideVersion: f.after != nil && isAddition(f.path, o.applied)}
		switch owners := o.all.entriesFor(f.path); {
		case f.changeType() == FieldRemoved && f.path.valueIn(o.applied) != nil:
			w.IsEdit = true
		case f.changeType() == FieldRemoved:
			w.Time, w.MayBeRemoval = o.deploys.lastWriteTime(), o.applied == nil
		case len(owners) == 0: // For example, a server-side apply owns a Secret's stringData instead of its data.
			w.Time = o.deploys.lastWriteTime()
		default:
			w.Time, w.IsEdit = owners.lastWriteTime(), len(o.deploys.entriesFor(f.path)) == 0
		}
		writes[i] = w
	}
	return writes
}
