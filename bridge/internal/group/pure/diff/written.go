package diff

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/internal/safeyaml"
)

// This file selects the fields that a step writes. A change by someone else conflicts with a running rollout only if it
// touches such a field, whoever made it.

// WrittenHash returns a hash of the values that a live object has in the fields that a step's manifest or patch sets,
// apart from the metadata and the replicas. It returns "" if only the fingerprint can show a change: for any other
// step, and for the kinds whose controllers overwrite fields of a manifest.
func WrittenHash(step plan.Step, live kube.Object) string {
	if ref := live.Ref(); !ref.IsController() && !ref.HasKind("configMap", "secret") {
		return ""
	}
	content := live.ComparableContent()
	if step.Manifest != nil {
		stated := map[string]any(withEncodedStringData(step.Manifest).Content())
		// Another applied manifest replaces the rollout's, even if it only adds a field.
		applied := live.LastApplied().ComparableContent()
		return kube.HashJSON([]any{selection{}.selectValues(nil, stated, content), applied})
	}

	patch := plan.AsPatch(step.Op)
	if patch == nil {
		return ""
	}
	text, err := safeyaml.PatchToJSON(patch.GetPatch())
	if err != nil {
		return ""
	}
	if patch.GetType() == "json" {
		return hashJSONPatchTargets(text, content)
	}
	fields, err := kube.Decode(text)
	if err != nil {
		return ""
	}
	stated := withEncodedStringData(fields.With(live["kind"], "kind").With(live["apiVersion"], "apiVersion"))
	return kube.HashJSON(selection{isPatch: true}.selectValues(nil, map[string]any(stated), content))
}

// selection picks the values of the fields that a manifest or a patch sets.
type selection struct {
	// isPatch is true if null removes a field. In a manifest, null does not set the field.
	isPatch bool
}

// selectValues returns the part of live that stated sets, or nil if there is none.
func (s selection) selectValues(p path, stated, live any) any {
	if stated == nil {
		if s.isPatch {
			return live
		}
		return nil
	}
	if v, areMaps := allAs[map[string]any](stated, live); areMaps {
		return s.selectFields(p, v[0], v[1])
	}

	var conventions managedFields // Not every read has managed fields, and the hash must not depend on the read.
	if v, areLists := allAs[[]any](stated, live); areLists && conventions.isMerged(p) {
		if key := conventions.listKey(p, v...); key != "" {
			return s.selectItems(p, key, v[0], v[1])
		}
	}
	return live
}

func (s selection) selectFields(p path, stated, live map[string]any) any {
	selected := map[string]any{}
	for name := range stated {
		if value := s.selectValues(append(p, segment{name: name}), stated[name], live[name]); value != nil {
			selected[name] = value
		}
	}
	if len(selected) == 0 {
		return nil
	}
	return selected
}

func (s selection) selectItems(p path, key string, stated, live []any) any {
	var selected []any
	liveItems := itemsByKey(live, key)
	for _, item := range stated {
		itemSegment := segment{name: keyOf(item, key), isItem: true, mergeKey: key}
		selected = append(selected, s.selectValues(append(p, itemSegment), item, liveItems[itemSegment.name]))
	}
	return orNil(selected)
}

// hashJSONPatchTargets returns a hash of the values at the paths that a JSON patch writes.
func hashJSONPatchTargets(patch []byte, live map[string]any) string {
	var operations []struct {
		Op, Path, From string
		Value          any
	}
	if json.Unmarshal(patch, &operations) != nil {
		return ""
	}

	var values []any
	for _, o := range operations {
		if o.Op == "test" {
			continue
		}
		if o.Op == "move" {
			values = append(values, resolvePointer(o.From, live))
		}
		list, isAppend := strings.CutSuffix(o.Path, "/-")
		value := resolvePointer(list, live)
		if items, _ := value.([]any); isAppend && keyOf(o.Value, "name") != "" {
			value = itemsByKey(items, "name")[keyOf(o.Value, "name")]
		}
		values = append(values, value)
	}
	return kube.HashJSON(values)
}

// resolvePointer returns the value that a JSON pointer names, or nil.
func resolvePointer(pointer string, o map[string]any) any {
	var p path
	for _, name := range strings.Split(pointer, "/")[1:] {
		p = append(p, segment{name: strings.NewReplacer("~1", "/", "~0", "~").Replace(name)})
	}
	return p.valueIn(o)
}

// WithoutAdditions omits the annotations and variables of a pod template that none of the manifests sets. Manifests may
// be nil.
func (c Comparison) WithoutAdditions(manifests ...kube.Object) Comparison {
	c.fields = slices.DeleteFunc(slices.Clone(c.fields), func(f field) bool { return isAddition(f.path, manifests...) })
	return c
}

// isAddition reports whether a path is in an addition, as kube.Object.WithoutAdditions defines it.
func isAddition(p path, manifests ...kube.Object) bool {
	const annotationDepth, variableDepth = 5, 7
	isUnstated := func(depth int) bool {
		return !slices.ContainsFunc(manifests, func(m kube.Object) bool { return p[:depth].valueIn(m) != nil })
	}
	if len(p) == annotationDepth && p.hasPrefix("spec", "template", "metadata", "annotations") {
		return isUnstated(annotationDepth)
	}

	isVariable := len(p) >= variableDepth && p.hasPrefix("spec", "template", "spec", "containers") &&
		p[variableDepth-2].name == "env"
	hasManifest := slices.ContainsFunc(manifests, func(m kube.Object) bool { return m != nil })
	return isVariable && hasManifest && isUnstated(variableDepth)
}
