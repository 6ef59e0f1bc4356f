package substitution

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// This file recovers the template of a versioned object. Clouddriver reuses a version if its last applied manifest
// equals the new manifest, and the new manifest still has placeholders.

// PositionsAnnotation records where a versioned object had placeholders. It contains no values and no other text of the
// manifest, because annotations are visible even if the object is a Secret.
const PositionsAnnotation = "substitution.fairlead.io/positions"

var positionsPath = path{"metadata", "annotations", PositionsAnnotation}

// position lists the replaced parts of one string.
type position struct {
	Path  path   `json:"path"`
	Spans []span `json:"spans"`
}

// span is the range of bytes that replaced a placeholder or an escape sequence.
type span struct {
	Start int `json:"start"`
	End   int `json:"end"`
	// Source is the replaced text without its opening parentheses, so that the annotation has no placeholder itself.
	Source string `json:"source"`
}

// withPositions returns a copy of a versioned manifest with PositionsAnnotation. It omits the positions in metadata,
// which Clouddriver does not compare.
func withPositions(manifest any, positions []position) any {
	positions = slices.DeleteFunc(positions, func(p position) bool { return p.Path.hasPrefix("metadata") })
	if len(positions) == 0 {
		return manifest
	}
	content, _ := json.Marshal(positions) // Marshal cannot fail on strings and numbers.
	return positionsPath.with(manifest, string(content))
}

// MayHaveTemplate reports whether the JSON of an object or a list needs to be decoded to recover templates. Literal
// placeholders count too: a version that was deployed before substitution was enabled must not be reused.
func MayHaveTemplate(content []byte) bool {
	return bytes.Contains(content, []byte(PositionsAnnotation)) || HasPlaceholder(content)
}

// RecoverTemplate returns the template of a versioned manifest that was applied to a member. It returns false unless
// substituting the member's current values in that template yields the same content again. The manifest comes from a
// cluster, so its annotation may be arbitrary.
func RecoverTemplate(applied kube.Object, lookup Lookup) (template kube.Object, isCurrent bool) {
	var positions []position
	if annotation := applied.Annotation(PositionsAnnotation); annotation != "" {
		if json.Unmarshal([]byte(annotation), &positions) != nil || len(positions) > maxPlaceholders {
			return nil, false
		}
	}
	content := map[string]any(applied.Content())
	d := &document{ref: applied.Ref(), root: content}
	for _, p := range positions {
		source, ok := p.restore(p.Path.get(content))
		if !ok || p.Path.get(d.root) == nil {
			return nil, false
		}
		d.root = p.Path.with(d.root, source)
	}
	if d.parse() != nil {
		return nil, false
	}
	if rendered, _, err := d.render(lookup); err != nil || hashJSON(rendered) != hashJSON(content) {
		return nil, false
	}
	template, _ = path{"metadata"}.with(d.root, applied["metadata"]).(map[string]any) // The root is an object.
	return template, true
}

// restore returns the string that element was rendered from. It returns false if the spans do not fit the element.
func (p position) restore(element any) (source string, ok bool) {
	if !isScalar(element) {
		return "", false
	}
	var restored strings.Builder
	text, end := fmt.Sprint(element), 0
	for _, s := range p.Spans {
		if s.Start < end || s.End < s.Start || s.End > len(text) {
			return "", false
		}
		restored.WriteString(text[end:s.Start] + opening + s.Source)
		end = s.End
	}
	return restored.String() + text[end:], true
}

func isScalar(element any) bool {
	switch element.(type) {
	case string, json.Number, bool:
		return true
	}
	return false
}
