package rollback

import (
	"encoding/base64"
	"encoding/json"
	"maps"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
)

// This file determines from the live object what a rollout did, if the result of its step was lost.

const restartedAtAnnotation = "kubectl.kubernetes.io/restartedAt"

// inferAfter returns the object as the rollout would have left it. It reports false if the live object does not show
// that. The result has no field that someone else has set, so that a rollback does not revert such a field.
func (c Change) inferAfter(live kube.Object) (after kube.Object, ok bool) {
	in := c.Intent
	switch {
	case in.Deletes && (live == nil || live.IsTerminating() || in.Manifest == nil):
		return nil, true
	case live == nil || c.before != nil && !in.Deletes && live.UID() != c.before.UID():
		return nil, false
	case in.Manifest != nil:
		after, ok = c.inferApplied(live)
	case c.before == nil:
	case in.Replicas != nil:
		after, ok = c.before, true
	case in.Restarts:
		path := []string{"spec", "template", "metadata", "annotations", restartedAtAnnotation}
		after, ok = c.before.With(live.NestedObject(path[:4]...)[restartedAtAnnotation], path...), true
	case in.Patch != "":
		after, ok = c.inferPatched(live)
	}
	if !ok {
		return nil, false
	}
	if in.Replicas != nil {
		after = after.WithReplicas(int64(*in.Replicas))
	}
	return withAnnotationOf(after, live, kube.ChangeCauseAnnotation), true
}

// inferApplied infers the result of an apply, a create or a replace.
func (c Change) inferApplied(live kube.Object) (kube.Object, bool) {
	manifest := decode(c.Intent.Manifest)
	if live.LastApplied() != nil && !diff.HasContent(live, manifest) {
		return nil, false
	}
	for name, value := range manifest.NestedObject("stringData") { // The API server moves these values to data.
		text, _ := value.(string)
		manifest = manifest.With(nil, "stringData").With(base64.StdEncoding.EncodeToString([]byte(text)),
			"data", name)
	}
	// The dry run's hash is exact for a controller, whose manifest may spell quantities differently than the cluster.
	exact := c.Ref.IsController() && c.Intent.ExpectedHash != ""
	if exact && live.ContentFingerprint().ContentHash != c.Intent.ExpectedHash {
		live = live.WithoutAdditions(manifest)
		if live.ContentFingerprint().ContentHash != c.Intent.ExpectedHash {
			return nil, false
		}
	}
	if !exact && !diff.CompareWithManifest(live, manifest.ComparableContent()).IsEmpty() {
		return nil, false
	}
	if c.before.UID() != live.UID() {
		return live, true
	}
	after := withLastApplied(takeFields(c.before, live, manifest), live)
	if exact {
		after = after.With(live["spec"], "spec")
	}
	// Take the replicas from the manifest, because an autoscaler may have changed them since.
	for _, source := range []kube.Object{c.before, manifest} {
		if replicas := replicasOf(source); replicas >= 0 {
			after = after.WithReplicas(replicas)
		}
	}
	return after, true
}

// inferPatched infers the result of a patch.
func (c Change) inferPatched(live kube.Object) (kube.Object, bool) {
	content, err := json.Marshal(c.before)
	if err != nil {
		return nil, false
	}
	switch patch := []byte(c.Intent.Patch); c.Intent.PatchType {
	case "merge":
		content, err = jsonpatch.MergePatch(content, patch)
	case "json":
		content, err = diff.ApplyJSONPatch(content, patch)
	default:
		// Merging a strategic patch needs the kind's schema, so check that the live object has the patch's fields.
		fields := decode(patch)
		return takeFields(c.before, live, fields), fields != nil && diff.CompareWithManifest(live, fields).IsEmpty()
	}
	return decode(content), err == nil
}

// takeFields returns before with the live values of the fields that a manifest or a patch sets, and without the fields
// that the live object no longer has.
func takeFields(before, live, fields kube.Object) kube.Object {
	after := kube.Object{}
	maps.Copy(after, before)
	maps.DeleteFunc(after, func(name string, _ any) bool { return live[name] == nil })
	for name := range fields {
		switch {
		case live[name] == nil:
		case fields.NestedObject(name) != nil && live.NestedObject(name) != nil:
			after[name] = map[string]any(takeFields(before.NestedObject(name), live.NestedObject(name),
				fields.NestedObject(name)))
		default:
			after[name] = live[name]
		}
	}
	return after
}
