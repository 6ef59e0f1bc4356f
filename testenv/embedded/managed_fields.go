package embedded

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/structured-merge-diff/v7/fieldpath"
)

// fieldManager returns the field manager for writes to a version and subresource of the kind.
func (k *kind) fieldManager(version, subresource string) *managedfields.FieldManager {
	key := [2]string{version, subresource}
	if k.fieldManagers[key] == nil {
		k.fieldManagers[key] = k.newFieldManager(version, subresource)
	}
	return k.fieldManagers[key]
}

func (k *kind) newFieldManager(version, subresource string) *managedfields.FieldManager {
	gvk := k.gvk(version)
	resetFields := k.resetFields(version, subresource)
	var m *managedfields.FieldManager
	var err error
	if k.isTyped() {
		m, err = managedfields.NewDefaultFieldManager(
			k.typeConverter, scheme.Scheme, defaulter{}, scheme.Scheme, gvk, gvk.GroupVersion(), subresource,
			resetFields,
		)
	} else {
		m, err = managedfields.NewDefaultCRDFieldManager(
			k.typeConverter, unstructuredConverter{}, defaulter{k.definition}, unstructuredConverter{}, gvk,
			gvk.GroupVersion(), subresource, resetFields,
		)
	}
	if err != nil {
		panic(fmt.Sprintf("managed fields of %s: %v", gvk, err)) // only if the type converter is nil
	}
	return m
}

// resetFields returns the fields that a write cannot change and therefore cannot own: the status or, for the status
// subresource, the other fields.
func (k *kind) resetFields(version, subresource string) map[fieldpath.APIVersion]fieldpath.Filter {
	var paths []fieldpath.Path
	switch {
	case subresource == "status" && k.isTyped():
		paths = []fieldpath.Path{fieldpath.MakePathOrDie("spec"), fieldpath.MakePathOrDie("metadata", "labels")}
	case subresource == "status":
		paths = []fieldpath.Path{fieldpath.MakePathOrDie("spec"), fieldpath.MakePathOrDie("metadata")}
	case k.hasSubresource("status"):
		paths = []fieldpath.Path{fieldpath.MakePathOrDie("status")}
	default:
		return nil
	}
	gv := schema.GroupVersion{Group: k.Group, Version: version}
	return map[fieldpath.APIVersion]fieldpath.Filter{
		fieldpath.APIVersion(gv.String()): fieldpath.NewExcludeSetFilter(fieldpath.NewSet(paths...)),
	}
}

// hasSubresource reports whether the kind has the named subresource.
func (k *kind) hasSubresource(subresource string) bool {
	for _, s := range k.Subresources {
		if s.Name == subresource {
			return true
		}
	}
	return false
}

// restoreManagedFieldTimes restores the timestamps in managedFields if nothing else has changed, so that a no-op write
// keeps the resource version.
func restoreManagedFieldTimes(old, next object) {
	before, after := old.GetManagedFields(), next.GetManagedFields()
	if len(before) != len(after) {
		return
	}
	next.SetManagedFields(before)
	same := equality.Semantic.DeepEqual(old, next)
	next.SetManagedFields(after)
	if !same {
		return
	}
	for i := range after {
		a, b := after[i], before[i]
		a.Time, b.Time = nil, nil
		if !equality.Semantic.DeepEqual(a, b) {
			return
		}
	}
	next.SetManagedFields(before)
}

// defaulter sets defaults on the result of a server-side apply.
type defaulter struct{ definition *definition }

func (d defaulter) Default(o runtime.Object) {
	if custom, ok := o.(*unstructured.Unstructured); ok {
		if schema := d.definition.schema(custom.GroupVersionKind().Version); schema != nil {
			fillDefaults(custom.Object, schema)
		}
		return
	}
	if o, ok := o.(object); ok {
		setDefaults(o)
	}
}

// unstructuredConverter creates and converts custom resources, whose versions differ only in name.
type unstructuredConverter struct{}

func (unstructuredConverter) New(gvk schema.GroupVersionKind) (runtime.Object, error) {
	o := &unstructured.Unstructured{Object: map[string]any{}}
	o.SetGroupVersionKind(gvk)
	return o, nil
}

func (unstructuredConverter) Convert(_, _, _ any) error {
	return fmt.Errorf("custom resources are not converted into each other")
}

func (unstructuredConverter) ConvertToVersion(in runtime.Object, to runtime.GroupVersioner) (runtime.Object, error) {
	gvk, ok := to.KindForGroupVersionKinds([]schema.GroupVersionKind{in.GetObjectKind().GroupVersionKind()})
	if !ok {
		return nil, fmt.Errorf("%s is not of %v", in.GetObjectKind().GroupVersionKind(), to)
	}
	out := in.DeepCopyObject()
	out.GetObjectKind().SetGroupVersionKind(gvk)
	return out, nil
}

func (unstructuredConverter) ConvertFieldLabel(_ schema.GroupVersionKind, label, value string) (string, string, error) {
	return label, value, nil
}
