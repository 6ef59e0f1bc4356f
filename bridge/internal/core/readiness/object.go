package readiness

import (
	"encoding/json"
	"strconv"
	"strings"
	"unicode"

	"github.com/fairlead/fairlead/internal/apigroup"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/truncate"
)

// objectType is the type of a Kubernetes object.
type objectType struct{ apiVersion, group, kind string }

func typeOf(object map[string]any) objectType {
	t := objectType{apiVersion: stringField(object, "apiVersion"), kind: stringField(object, "kind")}
	if group, _, found := strings.Cut(t.apiVersion, "/"); found {
		t.group = group
	}
	return t
}

func (t objectType) isWorkload() bool { return health.HasRule(t.apiVersion, t.kind) }

func (t objectType) isAutoscaler() bool {
	return t.group == "autoscaling" && t.kind == "HorizontalPodAutoscaler"
}

func (t objectType) isCustom() bool { return t.kind != "" && !apigroup.IsBuiltIn(t.group) }

func mapField(object map[string]any, name string) map[string]any {
	value, _ := object[name].(map[string]any)
	return value
}

// listField returns the objects in a list. An item that is not an object is nil.
func listField(object map[string]any, name string) []map[string]any {
	items, _ := object[name].([]any)
	objects := make([]map[string]any, len(items))
	for i, item := range items {
		objects[i], _ = item.(map[string]any)
	}
	return objects
}

func stringField(object map[string]any, name string) string {
	value, _ := object[name].(string)
	return value
}

// intField returns an integer field, and reports whether the field is an integer. It accepts a decimal string, because
// Argo Rollouts reports its observed generation as a string.
func intField(object map[string]any, name string) (int64, bool) {
	var text string
	switch value := object[name].(type) {
	case int:
		return int64(value), true
	case int64:
		return value, true
	case float64:
		return int64(value), true
	case json.Number:
		text = value.String()
	case string:
		text = value
	}
	number, err := strconv.ParseInt(text, 10, 64)
	return number, err == nil
}

func nameOf(object map[string]any) string { return stringField(mapField(object, "metadata"), "name") }

func namespaceOf(object map[string]any) string {
	return stringField(mapField(object, "metadata"), "namespace")
}

// IsScaledToZero reports whether an object has the field spec.replicas, with the value zero.
func IsScaledToZero(object map[string]any) bool {
	spec := mapField(object, "spec")
	replicas, _ := intField(spec, "replicas")
	return spec["replicas"] != nil && replicas == 0
}

func isBeingDeleted(object map[string]any) bool {
	return stringField(mapField(object, "metadata"), "deletionTimestamp") != ""
}

// isStale reports whether a status or a condition has an observedGeneration that is older than the object's generation.
func isStale(object, statusOrCondition map[string]any) bool {
	generation, _ := intField(mapField(object, "metadata"), "generation")
	observed, found := intField(statusOrCondition, "observedGeneration")
	return found && observed < generation
}

// oneLine converts text from a cluster to one line of at most maxLength characters without control characters.
func oneLine(text string, maxLength int) string {
	words := strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) })
	return truncate.Message(strings.Join(words, " "), maxLength)
}
