package diff

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// This file defines an edit: drift that changes which version runs. That excludes routine fields and the metadata.

// Edits returns the edits to the fields of a manifest since a rollout changed an object from before to after. before
// may be nil. A field that has its earlier value again is not edited.
func Edits(manifest, before, after, live plan.Object) Comparison {
	c := Drift(manifest, after, live)
	c.fields = slices.DeleteFunc(c.fields, func(f field) bool {
		value := f.path.valueIn(live)
		return f.path.hasPrefix("metadata") || isRoutine(f.path) || equalValues(f.path, f.path.valueIn(after), value) ||
			before != nil && equalValues(f.path, f.path.valueIn(before), value)
	})
	return c
}

// isRoutine reports whether a restart, a reloader, an autoscaler or a controller is expected to overwrite a field.
func isRoutine(p path) bool {
	return p.is("spec", "replicas") || p.is("metadata", "finalizers") || p.fieldFromEnd(0) == "caBundle" ||
		p.hasField("template") && slices.ContainsFunc(p, func(s segment) bool { return plan.IsRestartTrigger(s.name) })
}

// HasAggregatedRules reports whether Kubernetes computes the rules of a ClusterRole, and overwrites any others.
func HasAggregatedRules(o plan.Object) bool { return o["aggregationRule"] != nil }

// isCAPlaceholder reports whether a value only reserves the field that a CA injector fills in. "Cg==" is a newline.
func isCAPlaceholder(p path, value any) bool {
	return p.fieldFromEnd(0) == "caBundle" && (value == "Cg==" || value == omittedZero{""})
}

// IsOnlyFilledIn reports whether a ConfigMap or a Secret has all data of its manifest, and controllers own the rest.
func IsOnlyFilledIn(manifest, live plan.Object) bool {
	owners := parseManagedFields(live)
	return manifest.Ref().HasKind("configMap", "secret") &&
		!slices.ContainsFunc(Compare(withEncodedStringData(manifest), live).fields, func(f field) bool {
			manager := owners.ownerOf(f.path).manager
			return (f.path.hasPrefix("data") || f.path.hasPrefix("binaryData")) &&
				(f.before != nil || manager == "" || strings.HasPrefix(manager, "kubectl"))
		})
}

// Summary names the fields and their managers, such as "image by kubectl-set". The text has no values.
func (c Comparison) Summary() string {
	count := len(c.fields)
	c.fields = c.fields[:min(count, maxNamedItems)]
	var names []string
	for _, change := range c.Changes(Public) {
		names = append(names, change.withManager(change.Field))
	}
	return formatList(names, count)
}
