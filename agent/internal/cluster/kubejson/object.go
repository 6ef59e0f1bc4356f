package kubejson

import (
	"fmt"

	"k8s.io/apimachinery/pkg/runtime/schema"
	kjson "sigs.k8s.io/json"

	"github.com/fairlead/fairlead/internal/cachefields"
)

// DecodeItem decodes the fields of one resource that mask selects. List items of built-in kinds have no apiVersion or
// kind, so these default to the values in kind. Integers decode to int64 and other numbers to float64.
func DecodeItem(raw []byte, kind schema.GroupVersionKind, mask *cachefields.Mask) (map[string]any, error) {
	object, err := decodeObject(raw, mask)
	return withTypeMeta(object, err, kind)
}

// WithInventoryObject is like DecodeItem, but passes the object to the callback use. The object is valid only until
// the callback returns. A pod's spec and status are cats.CanonicalJSON.
func WithInventoryObject(raw []byte, kind schema.GroupVersionKind, mask *cachefields.Mask,
	use func(object map[string]any, err error)) {
	isPod := kind.Group == "" && kind.Kind == "Pod"
	withPooledObject(raw, mask, isPod, func(object map[string]any, err error) { use(withTypeMeta(object, err, kind)) })
}

// withTypeMeta sets the object's kind and apiVersion if they are missing, and adds context to err.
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
