package execute

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// versionAnnotation holds the version that Clouddriver gave an object, "v003"; it is empty if the object has none.
const versionAnnotation = "artifact.spinnaker.io/version"

// recall shows Clouddriver the last applied configuration of an object that is too large to have it in its
// annotations. Clouddriver compares a manifest with those of the versions there are (ResourceVersioner), and makes a
// new version, and with it a rollout, where it finds none. What was applied server-side is known from the object and
// the owner of its fields.
func restoreLastApplied(object map[string]any) {
	u := &unstructured.Unstructured{Object: object}
	annotations := u.GetAnnotations()
	if annotations[corev1.LastAppliedConfigAnnotation] != "" || annotations[versionAnnotation] == "" {
		return
	}
	all, err := fieldOwners(u)
	if err != nil {
		return // as if nobody had applied it
	}
	applied := fieldpath.NewSet()
	for _, o := range all {
		if o.isOtherDeployer(u, "") {
			applied = applied.Union(o.fields)
		}
	}
	configuration, _ := extractOwned(object, applied, fieldpath.NewSet()).(map[string]any)
	if configuration == nil {
		return
	}
	manifest := &unstructured.Unstructured{Object: configuration}
	manifest.SetAPIVersion(u.GetAPIVersion())
	manifest.SetKind(u.GetKind())
	manifest.SetName(u.GetName())
	manifest.SetNamespace(u.GetNamespace())
	if fits, err := canStoreLastApplied(manifest); err != nil || fits {
		return // kubectl would show none either
	}
	text, err := json.Marshal(configuration)
	if err != nil {
		return
	}
	annotations[corev1.LastAppliedConfigAnnotation] = string(text)
	u.SetAnnotations(annotations)
}
