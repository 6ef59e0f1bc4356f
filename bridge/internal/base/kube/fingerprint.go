package kube

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Fingerprint identifies the content of a live object. It covers only fields that controllers do not modify, so it
// changes when a user or a pipeline changes the object. metadata.generation cannot serve this purpose, because it also
// increases when an autoscaler changes the replicas. The zero value represents an object that does not exist.
//
// Fingerprints are stored encrypted, because the hash of a Secret's data could be used to guess that data.
type Fingerprint struct {
	Exists bool   `json:"exists,omitempty"`
	UID    string `json:"uid,omitempty"`
	// ContentHash is the hash of the object's content. It is empty if the object has no content that can be compared.
	ContentHash string `json:"content,omitempty"`
	// VersionHash is the ContentHash that a controller would have without the additions to its pod template
	// (routine.go), if it has any.
	VersionHash string `json:"version,omitempty"`
	// PodTemplateHash is the hash of a controller's pod template. A new template is a new revision.
	PodTemplateHash string `json:"template,omitempty"`
	Replicas        int64  `json:"replicas,omitempty"`
	// FullHash is a hash that, unlike ContentHash, also covers labels, annotations, and fields that controllers may
	// set. It shows whether a patch took effect.
	FullHash string `json:"whole,omitempty"`
}

// Fingerprint returns the fingerprint of a live object, which may be nil.
func (o Object) Fingerprint() Fingerprint { return (*SharedDecoder)(nil).Fingerprint(o) }

// Fingerprint is like Object.Fingerprint, but does not encode the values that o shares with other objects again.
func (s *SharedDecoder) Fingerprint(o Object) Fingerprint {
	if o == nil {
		return Fingerprint{}
	}
	f := Fingerprint{Exists: true, UID: o.UID()}
	content := o.ComparableContent()
	switch ref, spec := o.Ref(), o.NestedObject("spec"); {
	case ref.IsController():
		replicas, _ := spec["replicas"].(json.Number)
		f.Replicas, _ = replicas.Int64() // A DaemonSet has no replicas.
		// Encode the template and the spec only once. They are most of the object, and several hashes cover them.
		e := newScratchEncoder()
		defer e.release()
		spec = withoutReplicas(spec)
		template := e.encode(s.encodedOrSelf(spec["template"]))
		if spec["template"] != nil {
			spec["template"] = template
		}
		encodedSpec := e.encode(spec)
		if spec != nil {
			content["spec"] = encodedSpec
		}
		f.ContentHash, f.PodTemplateHash, f.VersionHash = HashJSON(encodedSpec), HashJSON(template), s.versionHash(o)
	case ref.HasKind("configMap", "secret"):
		// Leave ContentHash empty for a ConfigMap or Secret without data, because a controller may add the data later,
		// such as a CA bundle or a service account token.
		if len(o.NestedObject("data"))+len(o.NestedObject("binaryData")) > 0 {
			f.ContentHash = HashJSON([]any{o["data"], o["binaryData"]})
		}
	case o.LastApplied() != nil:
		f.ContentHash = HashJSON(o.LastApplied().Content())
	}
	f.FullHash = s.fullHash(o, content)
	return f
}

// ContentFingerprint is like Fingerprint, but faster for a controller, because it omits the controller's
// PodTemplateHash and FullHash. The result is sufficient for Fingerprint.Matches.
func (o Object) ContentFingerprint() Fingerprint { return (*SharedDecoder)(nil).ContentFingerprint(o) }

// ContentFingerprint is like Object.ContentFingerprint, but does not encode a shared template again.
func (s *SharedDecoder) ContentFingerprint(o Object) Fingerprint {
	if o == nil || !o.Ref().IsController() {
		return s.Fingerprint(o)
	}
	spec := o.NestedObject("spec")
	replicas, _ := spec["replicas"].(json.Number)
	if spec = withoutReplicas(spec); spec["template"] != nil {
		spec["template"] = s.encodedOrSelf(spec["template"])
	}
	f := Fingerprint{Exists: true, UID: o.UID(), ContentHash: HashJSON(spec), VersionHash: s.versionHash(o)}
	f.Replicas, _ = replicas.Int64() // A DaemonSet has no replicas.
	return f
}

// fullHash returns Fingerprint.FullHash. content must encode to the same JSON as o.ComparableContent().
func (s *SharedDecoder) fullHash(o Object, content map[string]any) string {
	metadata := o.NestedObject("metadata")
	var annotations any
	if shared := s.findObject(metadata["annotations"]); shared != nil {
		annotations = shared.encodedAnnotations()
	} else {
		annotations = hashedAnnotations(metadata.NestedObject("annotations"))
	}
	return HashJSON([]any{content, o.Labels(), annotations, metadata["finalizers"]})
}

// hashedAnnotations omits the provenance, and the annotations that the Deployment controller updates after a change.
func hashedAnnotations(all map[string]any) map[string]any {
	annotations := withoutProvenance(all)
	maps.DeleteFunc(annotations, func(name string, _ any) bool {
		return strings.HasPrefix(name, "deployment.kubernetes.io/")
	})
	return annotations
}

// ComparableContent returns the content without the number of replicas, which an autoscaler may own.
func (o Object) ComparableContent() map[string]any {
	content := o.Content()
	if spec := content.NestedObject("spec"); spec != nil {
		content["spec"] = map[string]any(withoutReplicas(spec))
	}
	return content
}

// Matches reports whether live describes the same object as f, with the same version.
func (f Fingerprint) Matches(live Fingerprint) bool {
	return f.Exists == live.Exists && f.UID == live.UID && (f.ContentHash == "" || f.HasSameVersion(live))
}

// HasSameVersion reports whether two objects have the same content, apart from routine writes. Fingerprints of release
// 0.3.0 have no VersionHash.
func (f Fingerprint) HasSameVersion(other Fingerprint) bool {
	return f.ContentHash == other.ContentHash ||
		cmp.Or(f.VersionHash, f.ContentHash) == cmp.Or(other.VersionHash, other.ContentHash)
}

func withoutReplicas(spec Object) Object {
	spec = maps.Clone(spec)
	delete(spec, "replicas")
	return spec
}

// HashJSON returns a hash of the JSON encoding of a value.
func HashJSON(value any) string {
	e := newScratchEncoder()
	defer e.release()
	sum := sha256.Sum256(e.encode(value))
	return hex.EncodeToString(sum[:12])
}

// EqualIgnoringReplicas reports whether two manifests differ at most in their number of replicas.
func (o Object) EqualIgnoringReplicas(other Object) bool {
	return jsonEqual(o["metadata"], other["metadata"]) && jsonEqual(o.ComparableContent(), other.ComparableContent())
}

// EqualIgnoringMetadata reports whether two values of LastAppliedAnnotation differ at most in their metadata.
func EqualIgnoringMetadata(a, b string) bool {
	if a == b {
		return true
	}
	first, errFirst := Decode([]byte(a))
	second, errSecond := Decode([]byte(b))
	return errFirst == nil && errSecond == nil &&
		jsonEqual(map[string]any(first.Content()), map[string]any(second.Content()))
}

// jsonEqual reports whether two decoded JSON values are equal. Numbers are compared by value. An empty object differs
// from a missing object, because an empty selector matches everything.
func jsonEqual(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, isMap := b.(map[string]any)
		for key, value := range b {
			if value != nil && a[key] == nil {
				return false
			}
		}
		for key, value := range a {
			if !jsonEqual(value, b[key]) {
				return false
			}
		}
		return isMap
	case []any:
		b, isList := b.([]any)
		return isList && slices.EqualFunc(a, b, jsonEqual)
	case json.Number: // Clouddriver writes 2 as 2.0 if it read the number from a cluster.
		b, _ := b.(json.Number)
		first, errFirst := a.Float64()
		second, errSecond := b.Float64()
		return errFirst == nil && errSecond == nil && first == second
	}
	return reflect.DeepEqual(a, b)
}
