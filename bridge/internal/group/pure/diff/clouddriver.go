package diff

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// This file reproduces what Clouddriver does to a manifest before it applies the manifest
// (KubernetesDeployManifestOperation, 2026.2). Settings that exist only in the pipeline stage, such as the application,
// are taken from the live object.

const (
	trafficAnnotation = "traffic.spinnaker.io/load-balancers"
	managedByLabel    = "app.kubernetes.io/managed-by"
	nameLabel         = "app.kubernetes.io/name"
	sequenceLabel     = "moniker.spinnaker.io/sequence"
)

// HasStrategy reports whether a manifest enables one of Spinnaker's strategies, such as "recreate".
func HasStrategy(manifest plan.Object, name string) bool {
	return strings.EqualFold(manifest.Annotation("strategy.spinnaker.io/"+name), "true")
}

// CopyPipelineFields copies the annotations, the labels and the source capacity that Clouddriver set on a live object
// to a manifest. trafficLabels lists the selector labels of the Services that the object receives traffic from.
func CopyPipelineFields(manifest, live plan.Object, trafficLabels []string) {
	replicas, spec := live.NestedObject("spec")["replicas"], manifest.NestedObject("spec")
	if HasStrategy(manifest, "use-source-capacity") && replicas != nil && spec != nil &&
		manifest.Ref().HasKind("deployment", "replicaSet", "statefulSet") {
		spec["replicas"] = replicas
	}
	if live.Annotation("artifact.spinnaker.io/type") == "" {
		return // No pipeline deployed the object.
	}
	application := live.Annotation(plan.ApplicationAnnotation)
	copyMetadata(manifest, live, application, trafficLabels)
	if template := manifest.NestedObject("spec", "template"); template != nil {
		copyMetadata(template, live.NestedObject("spec", "template"), application, trafficLabels)
	}
}

func copyMetadata(to, from plan.Object, application string, trafficLabels []string) {
	set := func(field, name string, value any, overwrite bool) {
		if fields := ensureMap(ensureMap(to, "metadata"), field); overwrite || fields[name] == nil {
			fields[name] = value
		}
	}
	for name, value := range from.NestedObject("metadata", "annotations") {
		if strings.HasPrefix(name, "artifact.spinnaker.io/") || strings.HasPrefix(name, "moniker.spinnaker.io/") ||
			name == trafficAnnotation {
			set("annotations", name, value, false)
		}
	}
	for name, value := range from.Labels() {
		switch {
		case name == sequenceLabel, name == managedByLabel && strings.HasPrefix(value, "spinnaker"):
			set("labels", name, value, true)
		case name == nameLabel && value == application, slices.Contains(trafficLabels, name):
			set("labels", name, value, false)
		}
	}
}

// ensureMap returns a field's object, and creates it if the field is not set.
func ensureMap(parent map[string]any, name string) map[string]any {
	if parent[name] == nil {
		parent[name] = map[string]any{}
	}
	if child, isMap := parent[name].(map[string]any); isMap {
		return child
	}
	return map[string]any{} // The field has the wrong type, which the dry run reports.
}

// TrafficServices returns the names of the Services to which Clouddriver has attached a live object.
func TrafficServices(live plan.Object) (names []string) {
	var loadBalancers []string
	_ = json.Unmarshal([]byte(live.Annotation(trafficAnnotation)), &loadBalancers) // Clouddriver ignores errors too.
	for _, loadBalancer := range loadBalancers {
		if kind, name, _ := strings.Cut(loadBalancer, " "); (plan.Ref{Kind: kind}).HasKind("service") {
			names = append(names, name)
		}
	}
	return names
}
