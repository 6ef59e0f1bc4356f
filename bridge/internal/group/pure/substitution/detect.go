package substitution

import (
	"bytes"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// MayHaveTemplate reports whether the JSON of an object or a list needs to be decoded to recover templates. Literal
// placeholders count too: a version that was deployed before substitution was enabled must not be reused.
func MayHaveTemplate(content []byte) bool {
	return bytes.Contains(content, []byte(PositionsAnnotation)) || HasPlaceholder(content)
}

// StepHasPlaceholder is like HasPlaceholder for the manifest or the patch of a step.
func StepHasPlaceholder(step plan.Step) bool {
	return HasPlaceholder(plan.Manifests(step.Op)) || HasPlaceholder(step.Op.GetPatch().GetPatch())
}
