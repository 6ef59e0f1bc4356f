package diff

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// This file reproduces what Clouddriver does to a manifest before it applies the manifest
// (KubernetesDeployManifestOperation and ResourceVersioner, 2026.2). Settings that exist only in the pipeline stage,
// such as the application, are taken from the live object.

const (
	trafficAnnotation = "traffic.spinnaker.io/load-balancers"
	managedByLabel    = "app.kubernetes.io/managed-by"
	nameLabel         = "app.kubernetes.io/name"
	sequenceLabel     = "moniker.spinnaker.io/sequence"
)

// CopyPipelineFields copies the annotations, the labels and the source capacity that Clouddriver set on a live object
// to a manifest. trafficLabels lists the selector labels of the Services that the object receives traffic from.
func CopyPipelineFields(manifest, live kube.Object, trafficLabels []string) {
	replicas, spec := live.NestedObject("spec")["replicas"], manifest.NestedObject("spec")
	if kube.HasStrategy(manifest, "use-source-capacity") && replicas != nil && spec != nil &&
		manifest.Ref().HasKind("deployment", "replicaSet", "statefulSet") {
		spec["replicas"] = replicas
	}
	if live.Annotation("artifact.spinnaker.io/type") == "" {
		return // No pipeline deployed the object.
	}
	application := live.Annotation(kube.ApplicationAnnotation)
	copyMetadata(manifest, live, application, trafficLabels)
	if template := manifest.NestedObject("spec", "template"); template != nil {
		copyMetadata(template, live.NestedObject("spec", "template"), application, trafficLabels)
	}
}

func copyMetadata(to, from kube.Object, application string, trafficLabels []string) {
	set := func(field, name string, value any, overwrite bool) {
		if fields := ensureMap(ensureMap(to, "metadata"), field); overwrite || fields[name] == nil {
			fields[name] = value
		}
	}
	for name, value := range from.NestedObject("metadata", "annotations") {
		if mayBeWrittenByClouddriver(name) {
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

// mayBeWrittenByClouddriver reports whether an annotation is Spinnaker's, and is not an instruction that only a
// manifest can give. Removing such an instruction from a manifest is a difference.
func mayBeWrittenByClouddriver(annotation string) bool {
	domain, _, _ := strings.Cut(annotation, "/")
	subject, isSpinnakers := strings.CutSuffix(domain, ".spinnaker.io")
	return isSpinnakers && subject != "strategy" && subject != "caching"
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
func TrafficServices(live kube.Object) (names []string) {
	var loadBalancers []string
	_ = json.Unmarshal([]byte(live.Annotation(trafficAnnotation)), &loadBalancers) // Clouddriver ignores errors too.
	for _, loadBalancer := range loadBalancers {
		if kind, name, _ := strings.Cut(loadBalancer, " "); (kube.Ref{Kind: kind}).HasKind("service") {
			names = append(names, name)
		}
	}
	return names
}

// Versions summarizes the objects that one cluster has for a versioned manifest. The zero value has no objects.
type Versions struct {
	// Latest is the name of the highest version, or "".
	Latest string

	latestNumber                          int
	latestCreatedAt, unversionedCreatedAt string
}

// Add records an object of the manifest's kind and namespace. It reports whether the object is a version of the
// manifest.
func (v *Versions) Add(manifest, o kube.Object) (isVersion bool) {
	base, number, isVersioned := o.Version()
	createdAt := o.NestedObject("metadata").StringField("creationTimestamp")
	switch name := manifest.Ref().Name; {
	case o.Ref().Name == name:
		v.unversionedCreatedAt = createdAt
	case isVersioned && base == name:
		if v.Latest == "" || number > v.latestNumber {
			v.Latest, v.latestNumber, v.latestCreatedAt = o.Ref().Name, number, createdAt
		}
		return true
	}
	return false
}

// IsDisabled reports whether the last deploy of the manifest did not use versions.
func (v *Versions) IsDisabled(manifest kube.Object) bool {
	return v.unversionedCreatedAt > v.latestCreatedAt && !kube.HasStrategy(manifest, "versioned")
}

// IsReusable reports whether Clouddriver would deploy a manifest to the version that has the given last applied
// manifest, which may be nil.
func IsReusable(applied, manifest kube.Object) bool {
	return applied != nil && Compare(applied.Content(), manifest.Content()).IsEmpty()
}

var versionSuffixPattern = regexp.MustCompile(`-v\d{3,}$`)

// BindVersions replaces the names of ConfigMaps, Secrets and scale targets in a manifest with versioned names.
//
// deployedName returns the name under which an object of the same deploy is applied, or "" for other objects. For
// those, the manifest gets the version that the live object refers to, because an earlier stage may have supplied it.
func BindVersions(manifest, live kube.Object, deployedName func(kind, name string) string) {
	liveNames := map[[2]string]string{}
	for _, r := range findReferences(live) {
		if key := [2]string{r.Kind, versionSuffixPattern.ReplaceAllString(r.Name, "")}; liveNames[key] != key[1] {
			liveNames[key] = r.Name
		}
	}
	if live.Annotation("artifact.spinnaker.io/type") == "" { // No pipeline deployed the object.
		clear(liveNames)
	}
	for _, r := range findReferences(manifest) {
		r.parent[r.field] = cmp.Or(deployedName(r.Kind, r.Name), liveNames[[2]string{r.Kind, r.Name}], r.Name)
	}
}

// RequiredConfiguration returns the ConfigMaps and Secrets that the pods of a workload need, without their namespace.
func RequiredConfiguration(workload kube.Object) (refs []kube.Ref) {
	for _, r := range findReferences(workload) {
		if r.HasKind("configMap", "secret") && r.parent["optional"] != true && !slices.Contains(refs, r.Ref) {
			refs = append(refs, r.Ref)
		}
	}
	return refs
}

// reference is a field that names another object.
type reference struct {
	kube.Ref
	parent kube.Object
	field  string
}

// findReferences returns the names that Clouddriver can bind to a versioned object.
func findReferences(o kube.Object) (references []reference) {
	add := func(kind string, parent kube.Object, field string) {
		if name := parent.StringField(field); name != "" {
			references = append(references, reference{kube.Ref{Kind: kind, Name: name}, parent, field})
		}
	}
	if target := o.NestedObject("spec", "scaleTargetRef"); o.Ref().HasKind("horizontalpodautoscaler") {
		add(kube.NormalizeKind(target.StringField("kind")), target, "name")
	}
	pod := o.NestedObject("spec", "template", "spec")
	if ref := o.Ref(); ref.HasKind("cronJob") {
		pod = o.NestedObject("spec", "jobTemplate", "spec", "template", "spec")
	} else if !ref.IsController() && !ref.HasKind("job") {
		return references
	}
	for _, volume := range pod.ListField("volumes") {
		add("configMap", volume.NestedObject("configMap"), "name")
		add("secret", volume.NestedObject("secret"), "secretName")
		for _, source := range volume.NestedObject("projected").ListField("sources") {
			add("configMap", source.NestedObject("configMap"), "name")
			add("secret", source.NestedObject("secret"), "name")
		}
	}
	for _, container := range append(pod.ListField("containers"), pod.ListField("initContainers")...) {
		for _, variable := range container.ListField("env") {
			add("configMap", variable.NestedObject("valueFrom", "configMapKeyRef"), "name")
			add("secret", variable.NestedObject("valueFrom", "secretKeyRef"), "name")
		}
		for _, source := range container.ListField("envFrom") {
			add("configMap", source.NestedObject("configMapRef"), "name")
			add("secret", source.NestedObject("secretRef"), "name")
		}
	}
	return references
}
