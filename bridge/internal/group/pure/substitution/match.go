package substitution

import (
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// WithValuesOf returns the template's first manifest with the values that another manifest has in place of the
// placeholders. Comparing the result with that manifest shows whether the two differ only in their values. It returns
// nil if no values could have produced the manifest's strings.
func (t *Template) WithValuesOf(manifest plan.Object) plan.Object {
	d := t.documents[0]
	if d == nil {
		return nil
	}
	root := d.root
	for _, s := range d.sites {
		element := s.location.get(map[string]any(manifest))
		if text, isString := element.(string); !(s.isTyped() && isScalar(element) || isString && s.matches(text)) {
			return nil
		}
		root = s.location.with(root, element)
	}
	if positions := manifest.Annotation(PositionsAnnotation); positions != "" {
		root = positionsPath.with(root, positions)
	}
	result, _ := root.(map[string]any) // The root of a manifest is an object.
	return result
}

// matches reports whether some values would render the string as text.
func (s *site) matches(text string) bool {
	literals := []string{""} // A placeholder separates each literal from the next.
	for _, part := range s.segments {
		if part.reference != "" {
			literals = append(literals, "")
		}
		literals[len(literals)-1] += part.text
	}
	text, found := strings.CutPrefix(text, literals[0])
	if len(literals) == 1 || !found {
		return found && text == ""
	}
	for _, literal := range literals[1 : len(literals)-1] {
		if _, text, found = strings.Cut(text, literal); !found {
			return false
		}
	}
	return strings.HasSuffix(text, literals[len(literals)-1])
}
