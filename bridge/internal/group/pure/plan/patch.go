package plan

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/safeyaml"
)

// IsPatchOutsidePodTemplate reports whether a step is a patch that certainly leaves spec.template as it is.
func (s Step) IsPatchOutsidePodTemplate() bool {
	patch := s.Op.GetPatch()
	if patch == nil {
		return false
	}
	content, err := safeyaml.PatchToJSON(patch.GetPatch())
	if err != nil {
		return false
	}

	if patch.GetType() == "json" {
		return !jsonPatchMayChangeTemplate(content)
	}
	return !mergePatchMayChange(content, "spec", "template")
}

func jsonPatchMayChangeTemplate(content []byte) bool {
	var operations []struct{ Op, Path, From string }
	if json.Unmarshal(content, &operations) != nil {
		return true
	}
	for _, o := range operations {
		if overlapsTemplate(o.Path) {
			return true
		}
		if o.Op == "move" && overlapsTemplate(o.From) {
			return true
		}
	}
	return false
}

// overlapsTemplate reports whether a JSON pointer names the pod template, a part of it, or one of its parents.
func overlapsTemplate(pointer string) bool {
	return slices.Contains([]string{"", "/spec"}, pointer) || strings.HasPrefix(pointer+"/", "/spec/template/")
}

// mergePatchMayChange reports whether a merge patch or a strategic merge patch may change the field with a path.
func mergePatchMayChange(content []byte, path ...string) bool {
	var fields map[string]json.RawMessage
	if len(path) == 0 || json.Unmarshal(content, &fields) != nil || fields == nil {
		return true
	}
	if fields["$patch"] != nil || fields["$retainKeys"] != nil {
		return true // These directives remove the fields that the patch omits.
	}
	child, found := fields[path[0]]
	return found && mergePatchMayChange(child, path[1:]...)
}
