package kubejson

import (
	"fmt"

	"k8s.io/apimachinery/pkg/runtime/schema"
	kjson "sigs.k8s.io/json"
)

// DecodeItem decodes one object. Items of built-in kinds' lists do not say what they are; kind does then. Whole numbers
// are int64, others float64.
func DecodeItem(raw []byte, kind schema.GroupVersionKind) (map[string]any, error) {
	object, err := decodeObject(raw, false, false)
	return withTypeMeta(object, err, kind)
}

const lastAppliedAnnotation = "kubectl.kubernetes.io/last-applied-configuration"

// DecodeForInventory is DecodeItem without what must not or need not leave the agent: managedFields, and a Secret's
// data, which is left out before it is decoded, also from the annotation that kubectl keeps it in.
func DecodeForInventory(raw []byte, kind schema.GroupVersionKind) (map[string]any, error) {
	object, err := decodeObject(raw, isSecret(kind), true)
	return finishForInventory(object, err, kind)
}

// LendForInventory is decodeForInventory for one look: the object ends when use returns.
func WithInventoryObject(raw []byte, kind schema.GroupVersionKind, use func(object map[string]any, err error)) {
	withPooledObject(raw, isSecret(kind), true, func(object map[string]any, err error) {
		use(finishForInventory(object, err, kind))
	})
}

func isSecret(kind schema.GroupVersionKind) bool { return kind.Group == "" && kind.Kind == "Secret" }

func finishForInventory(object map[string]any, err error, kind schema.GroupVersionKind) (map[string]any, error) {
	object, err = withTypeMeta(object, err, kind)
	if err != nil || !isSecret(kind) {
		return object, err
	}
	metadata, _ := object["metadata"].(map[string]any)
	if annotations, ok := metadata["annotations"].(map[string]any); ok {
		delete(annotations, lastAppliedAnnotation)
	}
	return object, nil
}

// named lets an object say of what kind it is.
func withTypeMeta(object map[string]any, err error, kind schema.GroupVersionKind) (map[string]any, error) {
	if err != nil {
		return nil, fmt.Errorf("cannot decode a resource of kind %s: %w", kind.Kind, err)
	}
	if v, _ := object["kind"].(string); v == "" {
		object["kind"] = kind.Kind
	}
	if v, _ := object["apiVersion"].(string); v == "" {
		object["apiVersion"] = kind.GroupVersion().String()
	}
	return object, nil
}

// ResourceVersion returns the resource version of an encoded object, or "" if the object cannot be decoded.
func ResourceVersion(raw []byte) string {
	var object struct {
		Metadata struct {
			ResourceVersion string `json:"resourceVersion"`
		} `json:"metadata"`
	}
	if kjson.UnmarshalCaseSensitivePreserveInts(raw, &object) != nil {
		return ""
	}
	return object.Metadata.ResourceVersion
}
