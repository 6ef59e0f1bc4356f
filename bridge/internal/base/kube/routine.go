package kube

import (
	"maps"
	"slices"
	"strings"
)

// This file defines the routine writes, which do not change the version that runs.
//
// To restart pods, kubectl and operators add an annotation or an environment variable to the pod template. Such an
// entry is an addition if the workload's manifest does not set it. Neither its name nor its writer matters.

// IsStatusAnnotation reports whether Kubernetes keeps a part of an object's status in an annotation.
func IsStatusAnnotation(name string) bool {
	return strings.HasPrefix(name, "deployment.kubernetes.io/") || name == "deprecated.daemonset.template.generation" ||
		name == "autoscaling.alpha.kubernetes.io/conditions" ||
		name == "autoscaling.alpha.kubernetes.io/current-metrics"
}

// WithoutAdditions returns a workload without the additions to its pod template. If manifest is nil, every annotation
// is an addition, and no variable is. The result shares its values with o.
func (o Object) WithoutAdditions(manifest Object) Object {
	template, hasAdditions := findAdditions(o, manifest).removeFrom(o.NestedObject("spec", "template"))
	if !hasAdditions {
		return o
	}
	return o.With(map[string]any(template), "spec", "template")
}

// versionHash returns Fingerprint.VersionHash for a controller.
func (s *SharedDecoder) versionHash(o Object) string {
	template, hasAdditions := findAdditions(o, s.lastApplied(o)).removeFrom(o.NestedObject("spec", "template"))
	if !hasAdditions {
		return ""
	}
	return HashJSON(map[string]any(withoutReplicas(o.NestedObject("spec")).With(map[string]any(template), "template")))
}

// variableKey identifies an environment variable in a pod template.
type variableKey struct{ container, name string }

// additions identifies the additions to a workload's pod template, and to the templates of its earlier revisions.
type additions struct {
	// statedAnnotations are the annotations that the manifest sets. All others are additions.
	statedAnnotations Object
	// variables has only those that the workload still has, because an earlier manifest may have set any other.
	variables map[variableKey]bool
}

func findAdditions(workload, manifest Object) additions {
	stated := manifest.NestedObject("spec", "template")
	a := additions{statedAnnotations: stated.NestedObject("metadata", "annotations")}
	if manifest == nil {
		return a
	}

	a.variables = variablesOf(workload.NestedObject("spec", "template"))
	for key := range variablesOf(stated) {
		delete(a.variables, key)
	}
	return a
}

func variablesOf(template Object) map[variableKey]bool {
	keys := map[variableKey]bool{}
	for _, container := range template.NestedObject("spec").ListField("containers") {
		for _, variable := range container.ListField("env") {
			keys[variableKey{container.StringField("name"), variable.StringField("name")}] = true
		}
	}
	return keys
}

// removeFrom returns a pod template without the additions, and reports whether it had any. Like the API server, it
// omits a map or a list that becomes empty.
func (a additions) removeFrom(template Object) (_ Object, hasAdditions bool) {
	metadata := template.NestedObject("metadata")
	annotations := maps.Clone(metadata.NestedObject("annotations"))
	maps.DeleteFunc(annotations, func(name string, _ any) bool { return a.statedAnnotations[name] == nil })
	if len(annotations) < len(metadata.NestedObject("annotations")) {
		template = template.With(mapOrNil(metadata.With(mapOrNil(annotations), "annotations")), "metadata")
		hasAdditions = true
	}
	if len(a.variables) == 0 {
		return template, hasAdditions
	}

	var containers []any
	for _, container := range template.NestedObject("spec").ListField("containers") {
		containers = append(containers, map[string]any(a.removeVariables(container)))
	}
	return template.With(containers, "spec", "containers"), true
}

func (a additions) removeVariables(container Object) Object {
	variables, _ := container["env"].([]any)
	kept := slices.DeleteFunc(slices.Clone(variables), func(item any) bool {
		variable, _ := item.(map[string]any)
		return a.variables[variableKey{container.StringField("name"), Object(variable).StringField("name")}]
	})
	if len(kept) == 0 {
		return container.With(nil, "env")
	}
	return container.With(kept, "env")
}

func mapOrNil(fields Object) any {
	if len(fields) == 0 {
		return nil
	}
	return map[string]any(fields)
}
