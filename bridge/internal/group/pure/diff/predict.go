package diff

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/safeyaml"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// These notes explain results that do not come from a dry run.
const (
	NoteFromManifest = "derived from the manifest; no dry run result"
	NoteFromPatch    = "derived from the patch"
	NoteNoResult     = "no dry run result"
	NoteDisconnected = "the agent is not connected"
)

// ManifestResult returns the effect of a step with a manifest. live is nil if the object does not exist, and expected
// is nil if the dry run returned no object.
func ManifestResult(step plan.Step, live, expected kube.Object, audience Audience) Result {
	r := Result{Action: Updated}
	switch {
	case live == nil && expected == nil:
		return Result{Action: Created, Note: NoteFromManifest,
			Changes: Highlights(step.Manifest).Changes(audience)}
	case live == nil:
		return Result{Action: Created, Changes: Highlights(expected).Changes(audience)}
	case expected == nil:
		r.Note, r.Changes = NoteFromManifest, CompareWithManifest(live, step.Manifest).Changes(audience)
	default:
		r.Changes = Compare(live, expected).Changes(audience)
	}
	switch {
	case step.IsRecreate:
		r.Action = Recreated
	case len(r.Changes) > 0:
	case expected == nil:
		r.Action, r.ReasonCode = Unknown, reasoncode.NoDryRunResult
		r.Note = NoteNoResult + "; the live resource has every field of the manifest"
	default:
		r.Action = Unchanged
	}
	return r
}

// Predict returns a live object as a scale, a patch, a pause or a resume would leave it. The dry runs of these
// operations return no object. Predict returns nil if it cannot compute the result.
func Predict(live kube.Object, op *linkv1.Operation) kube.Object {
	patch := plan.AsPatch(op)
	switch {
	case live == nil:
		return nil
	case op.GetScale() != nil && live.NestedObject("spec")["replicas"] != nil:
		return live.WithReplicas(int64(op.GetScale().GetReplicas()))
	case patch == nil:
		return nil
	}
	content, err := applyPatch(withEncodedStringData(live), patch)
	if err != nil {
		return nil
	}
	patched, _ := kube.Decode(content) // The result is nil if the patch does not leave an object.
	return withEncodedStringData(patched)
}

// maxPointerSegments limits the fields that WithPatchTargets creates, because one byte of a path creates a map.
const maxPointerSegments = 10_000

// WithPatchTargets returns a manifest with an empty field for each missing field that a JSON patch sets. Such a patch
// is written for the live object, which also has default values.
func WithPatchTargets(manifest kube.Object, patch *linkv1.Patch) kube.Object {
	var operations []struct{ Op, Path string }
	body, _ := safeyaml.PatchToJSON(patch.GetPatch())
	if manifest == nil || patch.GetType() != "json" || json.Unmarshal(body, &operations) != nil {
		return manifest
	}
	segments := 0
	for _, o := range operations {
		segments += strings.Count(o.Path, "/")
		if segments > maxPointerSegments {
			break
		}
		if o.Op == "add" || o.Op == "replace" {
			manifest, _ = withField(map[string]any(manifest), strings.Split(o.Path, "/")[1:]).(map[string]any)
		}
	}
	return manifest
}

// withField returns a copy of value that has the field of a JSON pointer. It creates no lists or list items.
func withField(value any, pointer []string) any {
	if len(pointer) == 0 {
		return cmp.Or(value, any(""))
	}
	i, err := strconv.Atoi(pointer[0])
	if list, isList := value.([]any); isList && err == nil && i >= 0 && i < len(list) {
		return slices.Replace(slices.Clone(list), i, i+1, withField(list[i], pointer[1:]))
	}
	fields, isMap := value.(map[string]any)
	if !isMap && (value != nil || err == nil || pointer[0] == "-") {
		return value
	}
	name, result := strings.NewReplacer("~1", "/", "~0", "~").Replace(pointer[0]), map[string]any{}
	maps.Copy(result, fields)
	result[name] = withField(fields[name], pointer[1:])
	return result
}

func applyPatch(live kube.Object, patch *linkv1.Patch) ([]byte, error) {
	original, err := json.Marshal(live)
	if err != nil {
		return nil, err
	}
	body, err := safeyaml.PatchToJSON(patch.GetPatch())
	if err != nil {
		return nil, err
	}
	switch patch.GetType() {
	case "merge":
		return jsonpatch.MergePatch(original, body)
	case "json":
		return ApplyJSONPatch(original, body)
	}
	return strategicpatch.StrategicMergePatchUsingLookupPatchMeta(original, body, patchSchema{})
}

// patchSchema provides the merge keys of the built-in kinds by field name. The Go types of the kinds have the same
// information, but linking them would increase the size and the memory use of every bridge.
type patchSchema struct {
	// parent is the name of the field that the schema describes.
	parent string
}

func (s patchSchema) Name() string { return s.parent }

func (patchSchema) LookupPatchMetadataForStruct(name string) (strategicpatch.LookupPatchMeta, strategicpatch.PatchMeta,
	error) {
	return patchSchema{parent: name}, strategicpatch.PatchMeta{}, nil
}

func (s patchSchema) LookupPatchMetadataForSlice(name string) (_ strategicpatch.LookupPatchMeta,
	meta strategicpatch.PatchMeta, _ error) {
	key := ""
	switch {
	case name == "ownerReferences":
		key = "uid"
	case name == "ports":
		key = map[string]string{"containers": "containerPort", "initContainers": "containerPort",
			"spec": "port"}[s.parent]
	case isMergedList(name):
		key = patchKey(conventionalKeys(name)[0])
	}
	if key != "" || name == "finalizers" && s.parent == "metadata" {
		meta.SetPatchStrategies([]string{"merge"})
		meta.SetPatchMergeKey(key)
	}
	return patchSchema{parent: name}, meta, nil
}
