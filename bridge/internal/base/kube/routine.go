package kube

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file defines the routine writes, which do not change the version that runs. They conflict with no rollout and
// no rollback.

// restartTriggerPattern matches what "kubectl rollout restart" and the common reloaders put into a pod template.
var restartTriggerPattern = regexp.MustCompile(
	`/restartedAt$|^(STAKATER_|reloader\.stakater\.com/|wave\.pusher\.com/config-hash$|cattle\.io/timestamp$)`)

// IsRestartTrigger reports whether an annotation or a variable of a pod template exists only to restart the pods.
func IsRestartTrigger(name string) bool { return restartTriggerPattern.MatchString(name) }

// IsStatusAnnotation reports whether Kubernetes keeps a part of an object's status in an annotation.
func IsStatusAnnotation(name string) bool {
	return strings.HasPrefix(name, "deployment.kubernetes.io/") || name == "deprecated.daemonset.template.generation" ||
		name == "autoscaling.alpha.kubernetes.io/conditions" ||
		name == "autoscaling.alpha.kubernetes.io/current-metrics"
}

// versionHash returns Fingerprint.VersionHash for a controller.
func versionHash(o Object) string {
	isTrigger := func(variable Object) bool { return IsRestartTrigger(variable.StringField("name")) }
	hasTrigger := func(container Object) bool { return slices.ContainsFunc(container.ListField("env"), isTrigger) }
	template := o.NestedObject("spec", "template")
	names := slices.Collect(maps.Keys(template.NestedObject("metadata", "annotations")))
	if !slices.ContainsFunc(names, IsRestartTrigger) &&
		!slices.ContainsFunc(template.NestedObject("spec").ListField("containers"), hasTrigger) {
		return ""
	}
	return HashJSON(withoutRestartTriggers(map[string]any(withoutReplicas(o.NestedObject("spec")))))
}

// WithoutRestartTriggers returns a copy of an object without the fields that a restart or a reloader adds to its spec.
func (o Object) WithoutRestartTriggers() Object {
	if o = maps.Clone(o); o["spec"] != nil {
		o["spec"] = withoutRestartTriggers(o["spec"])
	}
	return o
}

// withoutRestartTriggers returns nil for a map or a list that holds only triggers, because the API server omits it
// when it is empty.
func withoutRestartTriggers(value any) any {
	switch value := value.(type) {
	case map[string]any:
		kept := map[string]any{}
		for name, child := range value {
			if rest := withoutRestartTriggers(child); !IsRestartTrigger(name) && (rest != nil || child == nil) {
				kept[name] = rest
			}
		}
		if len(kept) == 0 && len(value) > 0 || IsRestartTrigger(Object(value).StringField("name")) {
			return nil
		}
		return kept
	case []any:
		kept := []any{}
		for _, item := range value {
			if rest := withoutRestartTriggers(item); rest != nil {
				kept = append(kept, rest)
			}
		}
		if len(kept) == 0 && len(value) > 0 {
			return nil
		}
		return kept
	}
	return value
}
