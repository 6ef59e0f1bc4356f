package execute

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/structured-merge-diff/v7/fieldpath"
)

// versionAnnotation holds the version that Clouddriver assigned to a resource, such as "v003". It is empty for
// unversioned resources.
const versionAnnotation = "artifact.spinnaker.io/version"

// restoreLastApplied adds the last-applied annotation to a versioned resource that is too large to store the annotation
// in the cluster. It rebuilds the annotation from the fields that server-side apply owns.
//
// Clouddriver's ResourceVersioner compares a manifest with this annotation on the existing versions. Without a match,
// it creates a new version, which triggers a rollout.
func restoreLastApplied(object map[string]any) {
	u := &unstructured.Unstructured{Object: object}
	annotations := u.GetAnnotations()
	if annotations[corev1.LastAppliedConfigAnnotation] != "" || annotations[versionAnnotation] == "" {
		return
	}
	all, err := fieldOwners(u)
	if err != nil {
		return // Without readable managedFields the annotation cannot be rebuilt, so leave the resource unchanged.
	}
	applied := fieldpath.NewSet()
	for _, o := range all {
		if o.isOtherSpinnakerManager(u, "") {
			applied = applied.Union(o.fields)
		}
	}
	configuration, _ := extractOwnedFields(object, applied, fieldpath.NewSet()).(map[string]any)
	if configuration == nil {
		return
	}
	manifest := &unstructured.Unstructured{Object: configuration}
	manifest.SetAPIVersion(u.GetAPIVersion())
	manifest.SetKind(u.GetKind())
	manifest.SetName(u.GetName())
	manifest.SetNamespace(u.GetNamespace())
	if fits, err := canStoreLastApplied(manifest); err != nil || fits {
		// Leave the resource unchanged, as kubectl would. The annotation is rebuilt only if it was too large to store.
		return
	}
	text, err := json.Marshal(configuration)
	if err != nil {
		return
	}
	annotations[corev1.LastAppliedConfigAnnotation] = string(text)
	u.SetAnnotations(annotations)
}
