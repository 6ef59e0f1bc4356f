package embedded

import (
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/testenv/fakekube"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	serializer "k8s.io/apimachinery/pkg/runtime/serializer/json"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/client-go/kubernetes/scheme"
	kjson "sigs.k8s.io/json"
)

// object is a Kubernetes object: either a type from k8s.io/api or Unstructured.
type object interface {
	runtime.Object
	metav1.Object
}

// kind is a kind that the cluster serves. Cluster.mu guards fieldManagers.
type kind struct {
	fakekube.Resource
	store *fakekube.Store
	// definition is the CRD of a custom resource, or nil for a built-in kind.
	definition *definition
	// typeConverter provides the schema for managedFields. There is one field manager for each version and subresource.
	typeConverter managedfields.TypeConverter
	fieldManagers map[[2]string]*managedfields.FieldManager
}

func (k *kind) groupResource() schema.GroupResource {
	return schema.GroupResource{Group: k.Group, Resource: k.Plural}
}

func (k *kind) gvk(version string) schema.GroupVersionKind {
	return schema.GroupVersionKind{Group: k.Group, Version: version, Kind: k.Kind}
}

// isTyped reports whether k8s.io/api has a Go type for the kind.
func (k *kind) isTyped() bool { return scheme.Scheme.Recognizes(k.gvk(k.Version)) }

// newObject returns an empty object of the given version.
func (k *kind) newObject(version string) object {
	gvk := k.gvk(version)
	if !k.isTyped() {
		o := &unstructured.Unstructured{Object: map[string]any{}}
		o.SetGroupVersionKind(gvk)
		return o
	}
	o, err := scheme.Scheme.New(gvk)
	if err != nil {
		panic(err) // isTyped has just found the type in the scheme.
	}
	o.GetObjectKind().SetGroupVersionKind(gvk)
	return o.(object)
}

var strictSerializer = serializer.NewSerializerWithOptions(
	serializer.DefaultMetaFactory, scheme.Scheme, scheme.Scheme, serializer.SerializerOptions{Strict: true},
)

// decode parses an object from a client and sets its defaults. strict has an error for each duplicate or unknown field;
// those fields are dropped.
func (k *kind) decode(raw []byte, version string) (o object, strict []error, err error) {
	if k.isTyped() {
		o, strict, err = k.decodeTyped(raw, version)
	} else {
		o, strict, err = k.decodeCustom(raw, version)
	}
	if err == nil {
		setDefaults(o)
	}
	return o, strict, err
}

func (k *kind) decodeTyped(raw []byte, version string) (object, []error, error) {
	gvk := k.gvk(version)
	decoded, found, err := strictSerializer.Decode(raw, &gvk, k.newObject(version))
	strict, isStrict := runtime.AsStrictDecodingError(err)
	switch {
	case err != nil && !isStrict:
		return nil, nil, k.decodeError(found, raw, err)
	case *found != gvk:
		return nil, nil, k.gvkMismatchError(*found, gvk)
	}
	o := decoded.(object)
	o.GetObjectKind().SetGroupVersionKind(gvk)
	if isStrict {
		return o, strict.Errors(), nil
	}
	return o, nil, nil
}

func (k *kind) decodeCustom(raw []byte, version string) (object, []error, error) {
	gvk := k.gvk(version)
	o := &unstructured.Unstructured{}
	strict, err := kjson.UnmarshalStrict(raw, &o.Object)
	if err != nil || o.Object == nil {
		return nil, nil, k.decodeError(nil, raw, err)
	}
	if o.GetKind() == "" && o.GetAPIVersion() == "" {
		o.SetGroupVersionKind(gvk)
	}
	if found := o.GroupVersionKind(); found != gvk {
		return nil, nil, k.gvkMismatchError(found, gvk)
	}
	return o, append(strict, k.definition.prune(o.Object, version)...), nil
}

// decodeError and gvkMismatchError return the same messages as the real API server.
func (k *kind) decodeError(found *schema.GroupVersionKind, raw []byte, err error) error {
	if found != nil && found.Kind != "" {
		return apierrors.NewBadRequest(
			fmt.Sprintf("%s in version %q cannot be handled as a %s: %v", found.Kind, found.Version, k.Kind, err),
		)
	}
	return apierrors.NewBadRequest(
		fmt.Sprintf("the object provided is unrecognized (must be of type %s): %v (%s)", k.Kind, err, hexPrefix(raw)),
	)
}

func hexPrefix(raw []byte) string {
	const maxBytes = 30
	if len(raw) > maxBytes {
		return fmt.Sprintf("%x ...", raw[:maxBytes])
	}
	return fmt.Sprintf("%x", raw)
}

func (k *kind) gvkMismatchError(found, expected schema.GroupVersionKind) error {
	if found.GroupVersion() != expected.GroupVersion() {
		return apierrors.NewBadRequest(
			fmt.Sprintf(
				"the API version in the data (%s) does not match the expected API version (%s)", found.GroupVersion(),
				expected.GroupVersion(),
			),
		)
	}
	return apierrors.NewBadRequest(
		fmt.Sprintf(
			"%s in version %q cannot be handled as a %s: converting (%s.%s) to (%s.%s): unknown conversion", found.Kind,
			found.Version, k.Kind, found.Version, found.Kind, internalPackage(expected.Group), expected.Kind,
		),
	)
}

// load decodes a stored object as the given version.
func (k *kind) load(stored fakekube.StoredObject, version string) object {
	o := k.newObject(version)
	into := any(o)
	custom, isCustom := o.(*unstructured.Unstructured)
	if isCustom {
		into = &custom.Object
	}
	if err := kjson.UnmarshalCaseSensitivePreserveInts(stored.JSON, into); err != nil {
		panic(fmt.Sprintf("%s %s/%s that was stored cannot be read: %v", k.Kind, stored.Namespace, stored.Name, err))
	}
	o.GetObjectKind().SetGroupVersionKind(k.gvk(version))
	return o
}

// encode sets the resource version of o and returns its storage form, which has no apiVersion or kind.
func encode(o object, version int64) []byte {
	o.SetResourceVersion(strconv.FormatInt(version, 10))
	var content any
	if custom, ok := o.(*unstructured.Unstructured); ok {
		bare := maps.Clone(custom.Object)
		delete(bare, "apiVersion")
		delete(bare, "kind")
		content = bare
	} else {
		gvk := o.GetObjectKind().GroupVersionKind()
		o.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
		defer o.GetObjectKind().SetGroupVersionKind(gvk)
		content = o
	}
	return mustMarshal(content)
}

// mustMarshal returns content as JSON, and panics on error.
func mustMarshal(content any) []byte {
	raw, err := json.Marshal(content)
	if err != nil {
		panic(fmt.Sprintf("%T cannot be written as JSON: %v", content, err))
	}
	return raw
}

// internalPackage returns the name that the API server's error messages use for group.
func internalPackage(group string) string {
	if group == "" {
		return "core"
	}
	return strings.Split(group, ".")[0]
}
