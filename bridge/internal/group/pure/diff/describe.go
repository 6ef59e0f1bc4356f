package diff

import (
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/redact"
	"github.com/fairlead/fairlead/internal/truncate"
)

const (
	// maxValueLength limits a value, in characters.
	maxValueLength = 200
	// excerptContextLength is how many bytes an excerpt of a long value shows around the part that differs.
	excerptContextLength = 30
)

// Changes describes the differences for an audience.
func (c Comparison) Changes(audience Audience) []Change {
	if c.IsEmpty() {
		return nil
	}
	holdsSecret := redact.HoldsSecret(c.before) || redact.HoldsSecret(c.after)
	isNativeKind := c.after.Ref().IsNativeKind()
	changes := make([]Change, len(c.fields))
	for i, f := range c.fields {
		change := Change{Path: f.path.String(), Field: f.path.shortName(), Type: f.changeType()}
		if f.owner.manager != "" {
			change.Manager = formatText(truncate.Text(f.owner.manager, maxSegmentLength))
		}
		switch {
		case f.reordered:
		case holdsSecret || !audience.canSee(f.path, f.before, isNativeKind) ||
			!audience.canSee(f.path, f.after, isNativeKind):
			change.Hidden = true
		default:
			change.Before, change.After = formatValues(f.before, f.after)
		}
		changes[i] = change
	}
	return changes
}

// Highlights returns the images and the replicas of a new object, as added fields.
func Highlights(o kube.Object) Comparison {
	c := Comparison{after: o}
	if replicas := o.NestedObject("spec")["replicas"]; replicas != nil {
		c.fields = append(c.fields, field{path: path{{name: "spec"}, {name: "replicas"}}, after: replicas})
	}
	containers, _ := o.NestedObject("spec", "template", "spec")["containers"].([]any)
	for _, container := range containers {
		p := path{{name: "spec"}, {name: "template"}, {name: "spec"}, {name: "containers"},
			{name: keyOf(container, "name"), isItem: true, isOnlyItem: len(containers) == 1}, {name: "image"}}
		c.fields = append(c.fields, field{path: p, after: keyOf(container, "image")})
	}
	return c
}

func (f field) changeType() ChangeType {
	switch {
	case f.reordered:
		return FieldReordered
	case f.before == nil:
		return FieldAdded
	case f.after == nil:
		return FieldRemoved
	}
	return FieldChanged
}

// formatValues returns the text of two values. Of long values, it returns the parts that differ.
func formatValues(before, after any) (string, string) {
	a, b := toText(before), toText(after)
	if a == b { // Only the types differ, as in 80 and "80".
		return truncate.Text(toJSON(before), maxValueLength), truncate.Text(toJSON(after), maxValueLength)
	}
	if len(a) > maxValueLength || len(b) > maxValueLength {
		a, b = excerpts(a, b)
	}
	format := func(value any, text string) string {
		if _, isString := value.(string); isString {
			return formatText(text)
		}
		return Sanitize(text)
	}
	return format(before, a), format(after, b)
}

func toText(value any) string {
	if text, isString := value.(string); isString || value == nil {
		return text
	}
	return toJSON(value)
}

func toJSON(value any) string {
	if value == nil {
		return ""
	}
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // Decoded JSON can always be encoded.
	return Sanitize(strings.TrimSpace(text.String()))
}

// excerpts removes most of the common prefix and suffix of two texts, and truncates the rest.
func excerpts(a, b string) (string, string) {
	prefix, suffix := 0, 0
	for prefix < min(len(a), len(b)) && a[prefix] == b[prefix] {
		prefix++
	}
	for suffix < min(len(a), len(b))-prefix && a[len(a)-1-suffix] == b[len(b)-1-suffix] {
		suffix++
	}
	cut := func(text string) string {
		start, end := max(0, prefix-excerptContextLength), len(text)-max(0, suffix-excerptContextLength)
		for start > 0 && !utf8.RuneStart(text[start]) {
			start--
		}
		for end < len(text) && !utf8.RuneStart(text[end]) {
			end++
		}
		excerpt := text[start:end]
		if start > 0 {
			excerpt = "…" + excerpt
		}
		if end < len(text) {
			excerpt += "…"
		}
		return truncate.Text(excerpt, maxValueLength)
	}
	return cut(a), cut(b)
}

var plainValuePattern = regexp.MustCompile(`^[\w.*/:@%+=-]+$`)

// formatText quotes a string unless it is a single word, so that it cannot be mistaken for the text around it.
func formatText(text string) string {
	if plainValuePattern.MatchString(text) {
		return text
	}
	return strconv.Quote(text)
}

// Sanitize returns text as one line without control characters.
func Sanitize(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsPrint(r):
			return r
		case unicode.IsSpace(r):
			return ' '
		}
		return utf8.RuneError
	}, text)
}
