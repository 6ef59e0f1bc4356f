package diff

import (
	"encoding/json"
	"maps"
	"slices"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	"k8s.io/apimachinery/pkg/util/jsonmergepatch"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
)

// This file finds the fields that an apply keeps although its manifest does not set them.

// AppliedManifest is a manifest together with the fields that its apply keeps.
type AppliedManifest struct {
	Object kube.Object

	kept []field
}

// PredictApply returns what a client-side apply of a manifest leaves of current, an earlier manifest with its patches.
// It reports false if the merge fails, or loses a value of the manifest, such as port 443/UDP next to 443/TCP.
func PredictApply(lastApplied, current, manifest kube.Object) (AppliedManifest, bool) {
	content, err := mergeThreeWay(lastApplied, current, manifest)
	if err != nil {
		return AppliedManifest{}, false
	}
	merged, err := kube.Decode(content)
	if err != nil {
		return AppliedManifest{}, false
	}

	merged = withEncodedStringData(merged)
	if !CompareWithManifest(merged, manifest).IsEmpty() {
		return AppliedManifest{}, false
	}
	fields := Compare(withEncodedStringData(manifest), merged).fields
	isStated := func(f field) bool { return f.before != nil || f.reordered }
	return AppliedManifest{Object: merged, kept: slices.DeleteFunc(fields, isStated)}, true
}

// mergeThreeWay merges as kubectl does: strategically for a built-in kind, and with a JSON merge patch for any other.
func mergeThreeWay(lastApplied, current, manifest kube.Object) ([]byte, error) {
	var documents [3][]byte
	for i, o := range []kube.Object{lastApplied, manifest, current} {
		var err error
		if documents[i], err = json.Marshal(o); err != nil {
			return nil, err
		}
	}
	original, modified, live := documents[0], documents[1], documents[2]

	if !kube.ParseKindName(manifest.Ref().Kind).IsBuiltin() {
		patch, err := jsonmergepatch.CreateThreeWayJSONMergePatch(original, modified, live)
		if err != nil {
			return nil, err
		}
		return jsonpatch.MergePatch(live, patch)
	}
	patch, err := strategicpatch.CreateThreeWayMergePatch(original, modified, live, patchSchema{}, true)
	if err != nil {
		return nil, err
	}
	return strategicpatch.StrategicMergePatchUsingLookupPatchMeta(live, patch, patchSchema{})
}

// KeepsFields reports whether the object has more than its manifest.
func (a AppliedManifest) KeepsFields() bool { return len(a.kept) > 0 }

// KeepsPlaceholder reports whether a kept field has a placeholder.
func (a AppliedManifest) KeepsPlaceholder() bool {
	return slices.ContainsFunc(a.kept, func(f field) bool {
		return hasPlaceholder(f.path.String()) || hasPlaceholder(f.after)
	})
}

// IsKeptIn reports whether a live object has all kept fields.
func (a AppliedManifest) IsKeptIn(live kube.Object) bool {
	return !slices.ContainsFunc(a.kept, func(f field) bool { return !f.isKeptIn(live) })
}

// WithoutLostFields removes the kept fields that none of the live objects has.
func (a AppliedManifest) WithoutLostFields(manifest kube.Object, live []kube.Object) AppliedManifest {
	result := AppliedManifest{Object: a.Object}
	for _, f := range slices.Backward(a.kept) { // Removing an item changes the indexes of the later items.
		if slices.ContainsFunc(live, f.isKeptIn) {
			result.kept = append(result.kept, f)
			continue
		}
		p := f.path
		result.Object = p.removeFrom(result.Object)
		for p = p[:len(p)-1]; p.isEmptyAddition(result.Object, manifest); p = p[:len(p)-1] {
			result.Object = p.removeFrom(result.Object)
		}
	}
	slices.Reverse(result.kept)
	return result
}

// isKeptIn reports whether a live object has an added field.
func (f field) isKeptIn(live kube.Object) bool {
	if hasPlaceholder(f.path.String()) {
		return true // The field has another name in each member.
	}
	value := f.path.valueIn(live)
	if f.path[len(f.path)-1].mergeKey != "" || hasPlaceholder(f.after) {
		return value != nil // A webhook can rewrite an item, such as the image of a container.
	}
	// The value must match, because the API server gives some removed fields a default.
	w := walker{partial: true, zeroEqualsMissing: true}
	w.compare(slices.Clone(f.path), value, f.after)
	return len(w.fields) == 0
}

func hasPlaceholder(value any) bool {
	content, err := json.Marshal(value)
	return err != nil || substitution.HasPlaceholder(content)
}

// isEmptyAddition reports whether the path is an empty map or list in an object, and absent from its manifest.
func (p path) isEmptyAddition(o, manifest kube.Object) bool {
	return len(p) > 0 && isZero(p.valueIn(o)) && p.valueIn(manifest) == nil
}

// removeFrom returns a copy of an object without the value at the path.
func (p path) removeFrom(o kube.Object) kube.Object {
	result, _ := withoutValue(map[string]any(o), p).(map[string]any)
	return result
}

func withoutValue(parent any, p path) any {
	switch parent := parent.(type) {
	case map[string]any:
		fields := maps.Clone(parent)
		if len(p) == 1 {
			delete(fields, p[0].name)
		} else if child, exists := fields[p[0].name]; exists {
			fields[p[0].name] = withoutValue(child, p[1:])
		}
		return fields
	case []any:
		items := []any{}
		for i, item := range parent {
			if !p[0].selects(i, item) {
				items = append(items, item)
			} else if len(p) > 1 {
				items = append(items, withoutValue(item, p[1:]))
			}
		}
		return items
	}
	return parent
}

// WrittenPaths returns the paths of the fields that a change has added or set. It omits the replicas of a workload,
// because the API server gives them a default.
func WrittenPaths(before, after kube.Object) (paths []string) {
	for _, f := range Compare(withEncodedStringData(before), after).fields {
		isReplicas := f.path.is("spec", "replicas") && before.Ref().IsController()
		if f.after != nil && !isReplicas {
			paths = append(paths, f.path.String())
		}
	}
	return paths
}

// UnstatedPaths returns the paths of the fields that a live object has and its manifest does not set.
func UnstatedPaths(manifest, live kube.Object) (paths []string) {
	for _, f := range Compare(live, withEncodedStringData(manifest)).fields {
		if f.before != nil && f.after == nil {
			paths = append(paths, f.path.String())
		}
	}
	return paths
}
