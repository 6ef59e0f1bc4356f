package diff

import (
	"encoding/json"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
)

// This file compares a live object with the manifest that was deployed. In the resulting comparisons, the deployed
// value comes before the live value.

// MayHaveDrifted reports whether a live object lacks a literal value of a manifest. If it does not, the object has not
// drifted, and no dry run is needed.
func MayHaveDrifted(manifest, live plan.Object) bool {
	w := walker{partial: true, wholeSelectors: true}
	w.compareMaps(nil, live, withEncodedStringData(manifest))
	return len(w.fields) > 0
}

// Drift returns the fields of a manifest that have other values in a live object.
//
// dryRun is the result of applying the manifest again, or nil. It replaces the manifest's values with the values that
// defaults and mutating webhooks turn them into. If the live object has managedFields, the result names the managers.
func Drift(manifest, dryRun, live plan.Object) Comparison {
	w := walker{partial: true, wholeSelectors: true, zeroEqualsMissing: dryRun == nil}
	want := map[string]any(withEncodedStringData(manifest))
	if dryRun != nil {
		want = projectMap(want, dryRun)
	}
	w.compareMaps(nil, live, want)
	owners := parseManagedFields(live)
	for i, f := range w.fields {
		if w.fields[i].before, w.fields[i].after = f.after, f.before; f.before != nil {
			w.fields[i].owner = owners.ownerOf(f.path)
		}
	}
	return Comparison{before: manifest, after: live, fields: w.fields}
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
func (c Comparison) WithoutCreationChanges(created plan.Object) Comparison {
	applier := c.applier()
	c.fields = slices.DeleteFunc(slices.Clone(c.fields), func(f field) bool {
		return applier.manager != "" && f.owner == applier && equalValues(f.path, f.path.valueIn(created), f.after)
	})
	return c
}

// applier returns the owner of the live object's last applied manifest.
func (c Comparison) applier() fieldOwner {
	return parseManagedFields(c.after).ownerOf(
		path{{name: "metadata"}, {name: "annotations"}, {name: plan.LastAppliedAnnotation}})
}

// omittedZero is a zero value of a manifest that the API server does not store.
type omittedZero struct{ value any }

// MarshalJSON encodes the value, for a report that shows the list item that contains it.
func (z omittedZero) MarshalJSON() ([]byte, error) { return json.Marshal(z.value) }

// projectMap returns the values that result has for the fields of manifest.
func projectMap(manifest, result map[string]any) map[string]any {
	projected := map[string]any{}
	for name, value := range manifest {
		switch {
		case value == nil:
		case result[name] != nil:
			projected[name] = project(name, value, result[name])
		case isZero(value):
			projected[name] = omittedZero{value}
		}
	}
	return projected
}

func project(name string, manifest, result any) any {
	switch result := result.(type) {
	case map[string]any:
		if fields, isMap := manifest.(map[string]any); isMap {
			return projectMap(fields, result)
		}
	case []any:
		items, _ := manifest.([]any)
		key := mergeKey(name, items, result)
		if key == "" {
			return result
		}
		indexes, projected := indexByKey(items, key), []any{}
		for _, item := range result {
			if i, found := indexes[keyOf(item, key)]; found {
				projected = append(projected, project("", items[i], item))
			} else if !isMergedList(name) {
				projected = append(projected, item)
			}
		}
		return projected
	}
	return result
}
