package diff

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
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

// IsVersionedByDefault reports whether Clouddriver appends a version to a manifest's name, unless the stage disables
// versioning.
func IsVersionedByDefault(manifest plan.Object) bool {
	if manifest.Annotation("strategy.spinnaker.io/versioned") != "" {
		return HasStrategy(manifest, "versioned")
	}
	return manifest.Ref().HasKind("configMap", "secret", "replicaSet", "pod")
}

// SelectVersion returns the object among objects that a versioned manifest corresponds to, or nil. isReused is true if
// Clouddriver would deploy to that object instead of creating a version. Otherwise, the object is the latest version.
func SelectVersion(manifest plan.Object, objects []plan.Object) (selected plan.Object, isReused bool) {
	var unversioned, latest, matching plan.Object
	name, latestVersion := manifest.Ref().Name, -1
	for _, o := range objects {
		base, version, isVersioned := o.Version()
		switch {
		case o.Ref().Name == name:
			unversioned = o
		case isVersioned && base == name:
			if version > latestVersion {
				latest, latestVersion = o, version
			}
			if applied := o.LastApplied(); matching == nil && applied != nil &&
				Compare(applied.Content(), manifest.Content()).IsEmpty() {
				matching = o
			}
		}
	}
	createdAt := func(o plan.Object) string { return o.NestedObject("metadata").StringField("creationTimestamp") }
	switch {
	case unversioned != nil && createdAt(unversioned) > createdAt(latest) && !HasStrategy(manifest, "versioned"):
		return unversioned, true // The last deploy did not use versions.
	case matching != nil:
		return matching, true
	}
	return latest, false
}

// Clone returns a deep copy of an object.
func Clone(o plan.Object) plan.Object {
	clone, _ := cloneValue(map[string]any(o)).(map[string]any)
	return clone
}

func cloneValue(value any) any {
	switch value := value.(type) {
	case map[string]any:
		clone := maps.Clone(value)
		for name, child := range value {
			clone[name] = cloneValue(child)
		}
		return clone
	case []any:
		clone := slices.Clone(value)
		for i, item := range value {
			clone[i] = cloneValue(item)
		}
		return clone
	}
	return value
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
	application := live.Annotation("moniker.spinnaker.io/application")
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

var versionSuffixPattern = regexp.MustCompile(`-v\d{3,}$`)

// BindVersions replaces the names of ConfigMaps, Secrets and scale targets in a manifest with versioned names.
//
// deployedName returns the name under which an object of the same deploy is applied, or "" for other objects. For
// those, the manifest gets the version that the live object refers to, because an earlier stage may have supplied it.
func BindVersions(manifest, live plan.Object, deployedName func(kind, name string) string) {
	liveNames := map[[2]string]string{}
	visitReferences(live, func(kind, name string) string {
		if key := [2]string{kind, versionSuffixPattern.ReplaceAllString(name, "")}; liveNames[key] != key[1] {
			liveNames[key] = name
		}
		return name
	})
	isFromPipeline := live.Annotation("artifact.spinnaker.io/type") != ""
	visitReferences(manifest, func(kind, name string) string {
		if deployed := deployedName(kind, name); deployed != "" {
			return deployed
		}
		if bound := liveNames[[2]string{kind, name}]; bound != "" && isFromPipeline {
			return bound
		}
		return name
	})
}

// visitReferences replaces each name that Clouddriver can bind to a versioned object with the result of visit.
func visitReferences(o plan.Object, visit func(kind, name string) string) {
	replace := func(kind string, parent plan.Object, field string) {
		if name := parent.StringField(field); name != "" {
			parent[field] = visit(kind, name)
		}
	}
	if target := o.NestedObject("spec", "scaleTargetRef"); o.Ref().HasKind("horizontalpodautoscaler") {
		replace(plan.NormalizeKind(target.StringField("kind")), target, "name")
	}
	pod := o.NestedObject("spec", "template", "spec")
	if ref := o.Ref(); ref.HasKind("cronJob") {
		pod = o.NestedObject("spec", "jobTemplate", "spec", "template", "spec")
	} else if !ref.IsController() && !ref.HasKind("job") {
		return
	}
	for _, volume := range objectsIn(pod, "volumes") {
		replace("configMap", volume.NestedObject("configMap"), "name")
		replace("secret", volume.NestedObject("secret"), "secretName")
		for _, source := range objectsIn(volume.NestedObject("projected"), "sources") {
			replace("configMap", source.NestedObject("configMap"), "name")
			replace("secret", source.NestedObject("secret"), "name")
		}
	}
	for _, container := range append(objectsIn(pod, "containers"), objectsIn(pod, "initContainers")...) {
		for _, variable := range objectsIn(container, "env") {
			replace("configMap", variable.NestedObject("valueFrom", "configMapKeyRef"), "name")
			replace("secret", variable.NestedObject("valueFrom", "secretKeyRef"), "name")
		}
		for _, source := range objectsIn(container, "envFrom") {
			replace("configMap", source.NestedObject("configMapRef"), "name")
			replace("secret", source.NestedObject("secretRef"), "name")
		}
	}
}

// objectsIn returns the objects in a list field.
func objectsIn(parent plan.Object, field string) (objects []plan.Object) {
	items, _ := parent[field].([]any)
	for _, item := range items {
		if o, isMap := item.(map[string]any); isMap {
			objects = append(objects, o)
		}
	}
	return objects
}
