package diff

import (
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
	visitReferences(live, func(kind, name string, _ plan.Object) string {
		if key := [2]string{kind, versionSuffixPattern.ReplaceAllString(name, "")}; liveNames[key] != key[1] {
			liveNames[key] = name
		}
		return name
	})
	isFromPipeline := live.Annotation("artifact.spinnaker.io/type") != ""
	visitReferences(manifest, func(kind, name string, _ plan.Object) string {
		if deployed := deployedName(kind, name); deployed != "" {
			return deployed
		}
		if bound := liveNames[[2]string{kind, name}]; bound != "" && isFromPipeline {
			return bound
		}
		return name
	})
}

// RequiredConfiguration returns the ConfigMaps and Secrets that the pods of a workload need, without their namespace.
func RequiredConfiguration(workload plan.Object) (refs []plan.Ref) {
	visitReferences(Clone(workload), func(kind, name string, reference plan.Object) string {
		ref := plan.Ref{Kind: kind, Name: name}
		if ref.HasKind("configMap", "secret") && reference["optional"] != true && !slices.Contains(refs, ref) {
			refs = append(refs, ref)
		}
		return name
	})
	return refs
}

// visitReferences replaces each name that Clouddriver can bind to a versioned object with the result of visit.
func visitReferences(o plan.Object, visit func(kind, name string, reference plan.Object) string) {
	replace := func(kind string, parent plan.Object, field string) {
		if name := parent.StringField(field); name != "" {
			parent[field] = visit(kind, name, parent)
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
	for _, volume := range pod.ListField("volumes") {
		replace("configMap", volume.NestedObject("configMap"), "name")
		replace("secret", volume.NestedObject("secret"), "secretName")
		for _, source := range volume.NestedObject("projected").ListField("sources") {
			replace("configMap", source.NestedObject("configMap"), "name")
			replace("secret", source.NestedObject("secret"), "name")
		}
	}
	for _, container := range append(pod.ListField("containers"), pod.ListField("initContainers")...) {
		for _, variable := range container.ListField("env") {
			replace("configMap", variable.NestedObject("valueFrom", "configMapKeyRef"), "name")
			replace("secret", variable.NestedObject("valueFrom", "secretKeyRef"), "name")
		}
		for _, source := range container.ListField("envFrom") {
			replace("configMap", source.NestedObject("configMapRef"), "name")
			replace("secret", source.NestedObject("secretRef"), "name")
		}
	}
}
