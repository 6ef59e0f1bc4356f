package diff

import (
	"encoding/json"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// This file compares a live object with the manifest that was deployed. In the resulting comparisons, the deployed
// value comes before the live value.

// MayHaveDrifted reports whether a live object lacks a literal value of a manifest. If it does not, the object has not
// drifted, and no dry run is needed.
func MayHaveDrifted(manifest, live kube.Object) bool {
	w := walker{partial: true, wholeSelectors: true}
	return len(w.walk(live, withEncodedStringData(manifest))) > 0
}

// Drift returns the fields of a manifest that have other values in a live object.
//
// dryRun is the result of applying the manifest again, or nil. It replaces the manifest's values with the values that
// defaults and mutating webhooks turn them into. If the live object has managedFields, the result names the managers.
func Drift(manifest, dryRun, live kube.Object) Comparison {
	w := walker{partial: true, wholeSelectors: true, zeroEqualsMissing: dryRun == nil}
	want, owners := withEncodedStringData(manifest), parseManagedFields(live)
	if dryRun != nil {
		want = owners.projectMap(nil, want, dryRun)
	}
	fields := w.walk(live, want)
	for i, f := range fields {
		if fields[i].before, fields[i].after = f.after, f.before; f.before != nil {
			fields[i].owner = owners.ownerOf(f.path)
		}
	}
	return Comparison{before: manifest, after: live, fields: fields}
}

// Edits returns the edits to the fields of a manifest since a rollout changed an object from before to after. before
// may be nil. An edit is drift that changes which version runs, which excludes routine fields and the metadata. A field
// that has its earlier value again is not edited.
func Edits(manifest, before, after, live kube.Object) Comparison {
	c := Drift(manifest, after, live)
	c.fields = slices.DeleteFunc(c.fields, func(f field) bool {
		value := f.path.valueIn(live)
		return f.path.hasPrefix("metadata") || isRoutine(f.path) || equalValues(f.path, f.path.valueIn(after), value) ||
			before != nil && equalValues(f.path, f.path.valueIn(before), value)
	})
	return c
}

// isRoutine reports whether an autoscaler or a controller is expected to overwrite a field.
func isRoutine(p path) bool {
	return p.is("spec", "replicas") || p.is("metadata", "finalizers") || p.fieldFromEnd(0) == "caBundle"
}

// MayHaveCreationChanges reports whether a webhook that runs only on creation may have caused a difference. The dry run
// of an update does not repeat such a change, and the manager of the last applied manifest owns the field.
//
// The owner alone is no proof, because a rollback and any other client can write with the same manager.
func (c Comparison) MayHaveCreationChanges() bool {
	applier := c.applier()
	return applier.manager != "" && slices.ContainsFunc(c.fields, func(f field) bool { return f.owner == applier })
}

// WithoutCreationChanges removes the differences that admission causes when the object is created. created is the
// result of a dry run that creates the object from the deployed manifest.
func (c Comparison) WithoutCreationChanges(created kube.Object) Comparison {
	applier := c.applier()
	c.fields = slices.DeleteFunc(slices.Clone(c.fields), func(f field) bool {
		return applier.manager != "" && f.owner == applier && equalValues(f.path, f.path.valueIn(created), f.after)
	})
	return c
}

// applier returns the owner of the live object's last applied manifest.
func (c Comparison) applier() fieldOwner {
	return parseManagedFields(c.after).ownerOf(
		path{{name: "metadata"}, {name: "annotations"}, {name: kube.LastAppliedAnnotation}})
}

// omittedZero is a zero value of a manifest that the API server does not store.
type omittedZero struct{ value any }

// MarshalJSON encodes the value, for a report that shows the list item that contains it.
func (z omittedZero) MarshalJSON() ([]byte, error) { return json.Marshal(z.value) }

// projectMap returns the values that result has for the fields of manifest.
func (m managedFields) projectMap(p path, manifest, result map[string]any) map[string]any {
	projected := map[string]any{}
	for name, value := range manifest {
		switch {
		case value == nil:
		case result[name] != nil:
			projected[name] = m.project(append(p, segment{name: name}), value, result[name])
		case isZero(value):
			projected[name] = omittedZero{value}
		}
	}
	return projected
}

func (m managedFields) project(p path, manifest, result any) any {
	if v, ok := allAs[map[string]any](manifest, result); ok {
		return m.projectMap(p, v[0], v[1])
	}
	if v, ok := allAs[[]any](manifest, result); ok {
		if key := m.listKey(p, v...); key != "" {
			return m.projectList(p, key, v[0], v[1])
		}
	}
	return result
}

func (m managedFields) projectList(p path, key string, manifest, result []any) []any {
	stated, projected := itemsByKey(manifest, key), []any{}
	for _, item := range result {
		if s := (segment{name: keyOf(item, key), isItem: true, mergeKey: key}); stated[s.name] != nil {
			projected = append(projected, m.project(append(p, s), stated[s.name], item))
		} else if !m.isMerged(p) {
			projected = append(projected, item)
		}
	}
	// A client-side apply takes 443/UDP for 443/TCP, so its result can lack an item that no webhook has removed.
	byKey, byPatchKey := itemsByKey(result, key), itemsByKey(result, patchKey(key))
	for i, item := range manifest {
		if byKey[keyOf(item, key)] == nil && byPatchKey[keyOf(item, patchKey(key))] != nil {
			projected = slices.Insert(projected, min(i, len(projected)), item)
		}
	}
	return projected
}
