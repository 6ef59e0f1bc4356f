package kube

import "strings"

// HasStrategy reports whether a manifest enables one of Spinnaker's strategies, such as "recreate".
func HasStrategy(manifest Object, name string) bool {
	return strings.EqualFold(manifest.Annotation("strategy.spinnaker.io/"+name), "true")
}

// IsVersionedByDefault reports whether Clouddriver appends a version to a manifest's name, unless the stage disables
// versioning.
func IsVersionedByDefault(manifest Object) bool {
	if manifest.Annotation("strategy.spinnaker.io/versioned") != "" {
		return HasStrategy(manifest, "versioned")
	}
	return manifest.Ref().HasKind("configMap", "secret", "replicaSet", "pod")
}
