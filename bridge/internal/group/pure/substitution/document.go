package substitution

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// maxPlaceholders limits the placeholders and escape sequences in one manifest or patch.
const maxPlaceholders = 1000

// maxFieldPathBytes limits the path of a field with a placeholder, because each placeholder keeps a copy of its path.
const maxFieldPathBytes = 2048

// embeddedSecretPattern matches a Secret's manifest inside a string, as in the template of a custom resource.
var embeddedSecretPattern = regexp.MustCompile(`kind["']?\s*:\s*["']?Secret\b`)

// document is a decoded manifest or patch, with the strings in it that have placeholders.
type document struct {
	ref  kube.Ref
	root any
	// isJSONPatch is true if root is a list of JSON patch operations.
	isJSONPatch bool
	// isSecret is true for a patch of a Secret. A manifest is recognized by its kind.
	isSecret bool
	// mayQuote is false if errors must not quote the document, because it may contain a Secret.
	mayQuote         bool
	sites            []site
	placeholderCount int
}

// site is one string with placeholders or escape sequences.
type site struct {
	// location is the string's path in the document, and field is the path of the object's field that the string sets.
	// They differ only in a JSON patch.
	location, field path
	segments        []segment
	inSecret        bool
	requiredType    groupspec.ValueType
}

// parse finds and validates the document's placeholders.
func (d *document) parse() error { return d.visit(d.root, nil, d.isSecret) }

func (d *document) visit(node any, location path, inSecret bool) error {
	switch node := node.(type) {
	case map[string]any:
		inSecret = inSecret || node["kind"] == "Secret"
		for _, key := range slices.Sorted(maps.Keys(node)) {
			if markerPattern.MatchString(key) {
				return d.errorAt(location, errors.New("a placeholder is not allowed in a key, only in a value"))
			}
			if key == kube.LastAppliedAnnotation { // An apply replaces this annotation.
				continue
			}
			if err := d.visit(node[key], append(location, key), inSecret); err != nil {
				return err
			}
		}
	case []any:
		for i, element := range node {
			if err := d.visit(element, append(location, strconv.Itoa(i)), inSecret); err != nil {
				return err
			}
		}
	case string:
		return d.visitString(node, location, inSecret)
	}
	return nil
}

func (d *document) visitString(text string, location path, inSecret bool) error {
	field, setsField := d.fieldAt(location)
	if !markerPattern.MatchString(text) {
		// Helm and kustomize encode the data of a Secret, including any placeholder in it.
		if setsField && field.hasPrefix("data") && isBase64Field(d.ref, field) {
			if decoded, err := base64.StdEncoding.DecodeString(text); err == nil && HasPlaceholder(decoded) {
				return d.errorAt(field, errBase64Field)
			}
		}
		return nil
	}
	if !setsField {
		return d.errorAt(location, errors.New(`a JSON patch can have a placeholder only in "value"`))
	}
	if len(strings.Join(field, "/")) > maxFieldPathBytes {
		return d.errorAt(field, fmt.Errorf("the field's path exceeds %d bytes; move the placeholder", maxFieldPathBytes))
	}
	if err := validateField(d.ref, field); err != nil {
		return d.errorAt(field, err)
	}
	segments, err := parseString(text, d.mayQuote)
	if err != nil {
		return d.errorAt(field, err)
	}
	for _, s := range segments {
		if s.source != s.text {
			d.placeholderCount++
		}
	}
	if d.placeholderCount > maxPlaceholders {
		return d.errorAt(nil, fmt.Errorf("too many placeholders; the limit is %d for each resource", maxPlaceholders))
	}
	d.sites = append(d.sites, site{
		location: slices.Clone(location), field: slices.Clone(field), segments: segments,
		inSecret: inSecret || embeddedSecretPattern.MatchString(text), requiredType: requiredType(d.ref, field),
	})
	return nil
}

// fieldAt returns the object's field that the element at a location sets. It returns false if the element sets none.
func (d *document) fieldAt(location path) (field path, found bool) {
	if !d.isJSONPatch {
		return location, true
	}
	if len(location) < 2 || location[1] != "value" {
		return nil, false
	}
	pointer, _ := path{location[0], "path"}.get(d.root).(string)
	// visitString rejects a placeholder at a truncated path, even if the path has only escape sequences.
	pointer = pointer[:min(len(pointer), 3*maxFieldPathBytes)]
	for _, key := range strings.Split(pointer, "/")[1:] {
		field = append(field, strings.ReplaceAll(strings.ReplaceAll(key, "~1", "/"), "~0", "~"))
	}
	return append(field, location[2:]...), true
}

// errorAt prefixes err with the resource and the field.
func (d *document) errorAt(field path, err error) error {
	if len(field) == 0 {
		return fmt.Errorf("%s: %w", d.ref, err)
	}
	return fmt.Errorf("%s: %s: %w", d.ref, field, err)
}

// render returns a copy of the document with a member's values, and the positions of the replaced text.
func (d *document) render(lookup Lookup) (root any, positions []position, err error) {
	root = d.root
	for _, s := range d.sites {
		value, spans, err := s.render(lookup)
		if err != nil {
			return nil, nil, d.errorAt(s.field, err)
		}
		root, positions = s.location.with(root, value), append(positions, position{Path: s.location, Spans: spans})
	}
	return root, positions, nil
}

// isTyped reports whether the string takes the type of its value.
func (s *site) isTyped() bool {
	return len(s.segments) == 1 && s.segments[0].reference != "" && !s.segments[0].forceString
}

// render returns the element that replaces the string.
func (s *site) render(lookup Lookup) (element any, spans []span, err error) {
	var text strings.Builder
	var value Value
	for _, part := range s.segments {
		if value = (Value{Text: part.text}); part.reference != "" {
			if value, err = lookup(part.reference); err != nil {
				return nil, nil, fmt.Errorf("%s %w", part.source, err)
			}
		}
		if s.inSecret && value.SelectedByLabels {
			return nil, nil, fmt.Errorf(`%s is in a Secret, but gets its value from an override that selects by labels; `+
				`use an override with "accounts" and no "labels", or with exact account names`, part.source)
		}
		if part.source != part.text {
			spans = append(spans, span{Start: text.Len(), End: text.Len() + len(value.Text),
				Source: strings.TrimPrefix(part.source, opening)})
		}
		text.WriteString(value.Text)
	}
	if !s.isTyped() {
		value = Value{Text: text.String(), Type: groupspec.StringType}
	}
	return value.typed(), spans, s.validateType(value.Type)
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

func (s *site) validateType(actual groupspec.ValueType) error {
	switch first := s.segments[0]; {
	case s.requiredType == "" || s.requiredType == actual:
		return nil
	case s.requiredType == groupspec.StringType:
		return fmt.Errorf("the field needs a string (write %s), but %s has type %s",
			formatPlaceholder(first.reference+"|string"), first.source, actual)
	case s.isTyped():
		return fmt.Errorf("the field needs an integer (use a value without quotes), but %s has type %s", first.source, actual)
	}
	return errors.New("the field needs an integer (use only a placeholder, without |string), but gets a string")
}
