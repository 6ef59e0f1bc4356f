package redact

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file removes the values of other kinds than Secrets from the messages in the operation history.

// These constants limit the values of one operation, because a filter keeps each line in several forms.
const (
	maxManifestValueLines = 100_000
	maxManifestValueBytes = 2 << 20
)

var (
	// rejectedValuePattern matches the value in a validation error, which can be short or come from the live object.
	rejectedValuePattern = regexp.MustCompile(
		`((?:Invalid|Unsupported|Duplicate) value: )(?:"(?:\\.|[^"\\])*"?|\[.*\]|-?\d[\d.]*)`)
	// specDiffPattern matches the diff that ends the rejection of a changed pod or claim.
	specDiffPattern = regexp.MustCompile(`(?s)\n[\s\x{a0}]*(?:@@ |--- |core\.\w+\{).*`)
)

// NewValueFilter returns a function that removes quoted objects, and the values of op's manifests or patch, from a
// message. Field paths, the cluster's explanation and the values that identify a resource stay. If the values exceed
// the limits, the function omits the message.
func NewValueFilter(op *linkv1.Operation) func(message string) string {
	if inner := op.GetRehearsal().GetOperation(); inner != nil {
		op = inner
	}
	var r *secretRequest
	inspectRequest(op, func(request *secretRequest) {
		r = request
		payload := slices.Concat(op.GetApply().GetManifests(), op.GetCreate().GetManifests(),
			op.GetReplace().GetManifests(), op.GetPatch().GetPatch())
		documents, _ := r.decodeDocuments(payload)
		r.addManifestValues(documents)
		slices.Sort(r.values)
	})

	return func(message string) string {
		message = specDiffPattern.ReplaceAllString(message, " "+omittedValue)
		message = r.redactMessage(message)
		return rejectedValuePattern.ReplaceAllString(message, "${1}"+omittedValue)
	}
}

func (r *secretRequest) addManifestValues(value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, inner := range value {
			r.addManifestField(name, inner)
		}
	case []any:
		for _, inner := range value {
			r.addManifestValues(inner)
		}
	default:
		r.addValuesWithinLimits(value)
	}
}

func (r *secretRequest) addManifestField(name string, value any) {
	switch name {
	case "apiVersion", "kind", "name", "namespace", "image", "labels", "matchLabels", "selector":
		return // Reduced rows have these values too.
	case "apiGroup", "apiGroups", "verbs", "op":
		return // These are the words of a denial, such as "patch".
	case "annotations", "data": // Users choose the keys, so the exceptions above do not apply.
		r.addValuesWithinLimits(value)
	default:
		r.addManifestValues(value)
	}
}

func (r *secretRequest) addValuesWithinLimits(value any) {
	r.measureValues(value)
	if r.manifestLines > maxManifestValueLines || r.manifestBytes > maxManifestValueBytes {
		r.giveUp()
		return
	}
	r.addValues(value)
}

func (r *secretRequest) measureValues(value any) {
	switch value := value.(type) {
	case map[string]any:
		for _, inner := range value {
			r.measureValues(inner)
		}
	case []any:
		for _, inner := range value {
			r.measureValues(inner)
		}
	case json.Number:
		r.measureValues(value.String())
	case string:
		r.manifestLines += 1 + strings.Count(value, "\n")
		r.manifestBytes += len(value)
	}
}
