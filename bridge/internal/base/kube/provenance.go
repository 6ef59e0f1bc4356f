package kube

import (
	"encoding/json"
	"maps"
	"strings"
)

// This file defines the provenance, which is what Clouddriver writes into a manifest for each execution: its ID and its
// user. Provenance is never a change, so code that compares metadata must ignore it. Clouddriver writes it only to a
// manifest's own annotations, not to a pod template. kubectl then copies it into LastAppliedAnnotation.

const provenancePrefix = "provenance.spinnaker.io/"

// IsProvenanceAnnotation reports whether an annotation names the execution or the user that deployed an object.
func IsProvenanceAnnotation(name string) bool { return strings.HasPrefix(name, provenancePrefix) }

// WithoutProvenance returns an object as Clouddriver would have deployed it without provenance. The result shares its
// values with o.
func (o Object) WithoutProvenance() Object {
	annotations := o.NestedObject("metadata", "annotations")
	if annotations == nil {
		return o
	}
	return o.With(withoutProvenance(annotations), "metadata", "annotations")
}

// WithProvenanceOf returns a copy of an object with the provenance of rerun, which must have been deployed from the
// same manifest.
func (o Object) WithProvenanceOf(rerun Object) Object {
	annotations := withoutProvenance(o.NestedObject("metadata", "annotations"))
	for name, value := range rerun.NestedObject("metadata", "annotations") {
		if IsProvenanceAnnotation(name) || name == LastAppliedAnnotation {
			annotations[name] = value
		}
	}
	return o.With(annotations, "metadata", "annotations")
}

// withoutProvenance returns a copy of an object's annotations. The copy is never nil.
func withoutProvenance(annotations Object) map[string]any {
	kept := map[string]any{}
	maps.Copy(kept, annotations)
	maps.DeleteFunc(kept, func(name string, _ any) bool { return IsProvenanceAnnotation(name) })
	if applied := annotations.StringField(LastAppliedAnnotation); strings.Contains(applied, provenancePrefix) {
		kept[LastAppliedAnnotation] = lastAppliedWithoutProvenance(applied)
	}
	return kept
}

// lastAppliedWithoutProvenance returns the text that kubectl would have stored for a manifest without provenance, so
// that enabling provenance is no change either.
func lastAppliedWithoutProvenance(applied string) string {
	manifest, err := Decode([]byte(applied))
	if err != nil {
		return applied
	}
	encoded, _ := json.Marshal(manifest.WithoutProvenance()) // Marshal cannot fail on decoded JSON.
	if strings.HasSuffix(applied, "\n") {
		return string(encoded) + "\n"
	}
	return string(encoded)
}
