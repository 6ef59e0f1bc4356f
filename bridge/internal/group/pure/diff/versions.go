package diff

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// This file reproduces how Clouddriver chooses the version of a resource (ResourceVersioner, 2026.2).

// IsVersionedByDefault reports whether Clouddriver appends a version to a manifest's name, unless the stage disables
// versioning.
func IsVersionedByDefault(manifest plan.Object) bool {
	if manifest.Annotation("strategy.spinnaker.io/versioned") != "" {
		return HasStrategy(manifest, "versioned")
	}
	return manifest.Ref().HasKind("configMap", "secret", "replicaSet", "pod")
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
func (v *Versions) Add(manifest, o plan.Object) (isVersion bool) {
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
func (v *Versions) IsDisabled(manifest plan.Object) bool {
	return v.unversionedCreatedAt > v.latestCreatedAt && !HasStrategy(manifest, "versioned")
}

// IsReusable reports whether Clouddriver would deploy a manifest to the version that has the given last applied
// manifest, which may be nil.
func IsReusable(applied, manifest plan.Object) bool {
	return applied != nil && Compare(applied.Content(), manifest.Content()).IsEmpty()
}

var versionSuffixPattern = regexp.MustCompile(`-v\d{3,}$`)

// BindVersions replaces the names of ConfigMaps, Secrets and scale targets in a manifest with versioned names.
//
// deployedName returns the name under which an object of the same deploy is applied, or "" for other objects. For
// those, the manifest gets the version that the live object refers to, because an earlier stage may have supplied it.
func BindVersions(manifest, live plan.Object, deployedName func(kind, name string) string) {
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
func RequiredConfiguration(workload plan.Object) (refs []plan.Ref) {
	for _, r := range findReferences(workload) {
		if r.HasKind("configMap", "secret") && r.parent["optional"] != true && !slices.Contains(refs, r.Ref) {
			refs = append(refs, r.Ref)
		}
	}
	return refs
}

// reference is a field that names another object.
type reference struct {
	plan.Ref
	parent plan.Object
	field  string
}

// findReferences returns the names that Clouddriver can bind to a versioned object.
func findReferences(o plan.Object) (references []reference) {
	add := func(kind string, parent plan.Object, field string) {
		if name := parent.StringField(field); name != "" {
			references = append(references, reference{plan.Ref{Kind: kind, Name: name}, parent, field})
		}
	}
	if target := o.NestedObject("spec", "scaleTargetRef"); o.Ref().HasKind("horizontalpodautoscaler") {
		add(plan.NormalizeKind(target.StringField("kind")), target, "name")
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
