package execute

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/cli-runtime/pkg/resource"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// Who deployed an object for Spinnaker is known by the annotations that Clouddriver puts into every manifest: whoever
// applied them server-side, under whatever name, applied the whole manifest. What such a manager owned and a manifest
// no longer has must vanish, although it is another manager, or none, that applies the object now. kubectl does this
// for one direction, from its own client-side to its own server-side apply.
var spinnakerAnnotations = []string{"artifact.spinnaker.io/", "moniker.spinnaker.io/"}

// serverSideManager is kubectl's name for what it applies server-side.
const serverSideManager = "kubectl"

// adoptions is how often a change in between is answered by looking again.
const adoptions = 5

// owner is an entry of an object's managedFields with its fields decoded.
type owner struct {
	metav1.ManagedFieldsEntry

	fields *fieldpath.Set
}

func owners(object *unstructured.Unstructured) ([]owner, error) {
	var all []owner
	for _, e := range object.GetManagedFields() {
		o := owner{e, fieldpath.NewSet()}
		if e.FieldsV1 != nil {
			if err := o.fields.FromJSON(bytes.NewReader(e.FieldsV1.GetRawBytes())); err != nil {
				return nil, fmt.Errorf("managedFields of %s: %w", object.GetName(), err)
			}
		}
		all = append(all, o)
	}
	return all, nil
}

// deployed tells whether the owner applied, server-side and under another name, what Spinnaker deployed.
func (o owner) deployed(object *unstructured.Unstructured, manager string) bool {
	if o.Operation != metav1.ManagedFieldsOperationApply || o.Subresource != "" || o.Manager == manager ||
		o.APIVersion != object.GetAPIVersion() {
		return false
	}
	found := false
	annotations := o.fields.WithPrefix(field("metadata")).WithPrefix(field("annotations"))
	annotations.Members.Iterate(func(e fieldpath.PathElement) {
		for _, prefix := range spinnakerAnnotations {
			found = found || e.FieldName != nil && strings.HasPrefix(*e.FieldName, prefix)
		}
	})
	return found
}

// annotated tells whether the owner wrote kubectl's annotation, by which kubectl's own migration tells client-side
// apply.
func (o owner) annotated() bool {
	return o.Subresource == "" &&
		o.fields.Has(fieldpath.MakePathOrDie("metadata", "annotations", corev1.LastAppliedConfigAnnotation))
}

func field(name string) fieldpath.PathElement { return fieldpath.PathElement{FieldName: &name} }

// heir is who gets the fields of those that deployed.
type heir struct {
	manager   string
	operation metav1.ManagedFieldsOperationType
	// clientSide: of kubectl's client-side apply too. kubectl does this itself after a server-side apply, but for
	// objects whose annotation does not fit any more: that is gone then, and with it what it goes by.
	clientSide bool
}

// clientSideHeir is kubectl's client-side apply under a name.
func clientSideHeir(manager string) heir {
	return heir{manager: manager, operation: metav1.ManagedFieldsOperationUpdate}
}

func (h heir) is(o owner) bool {
	return o.Manager == h.manager && o.Operation == h.operation && o.Subresource == ""
}

// inherits tells whether the heir gets an owner's fields.
func (h heir) inherits(o owner, object *unstructured.Unstructured) bool {
	except := h.manager
	if h.operation != metav1.ManagedFieldsOperationApply {
		except = "" // server-side by the same name is another owner
	}
	return o.deployed(object, except) || h.clientSide && o.annotated() && !h.is(o)
}

// hand gives the fields of those that deployed to another manager, and names them. None: nobody deployed.
func (h heir) hand(
	object *unstructured.Unstructured, all []owner,
) (handed []metav1.ManagedFieldsEntry, from []string, err error) {
	taken := fieldpath.NewSet()
	to := owner{metav1.ManagedFieldsEntry{
		Manager: h.manager, Operation: h.operation, APIVersion: object.GetAPIVersion(), FieldsType: "FieldsV1",
	}, fieldpath.NewSet()}
	for _, o := range all {
		switch {
		case h.inherits(o, object):
			from = append(from, o.Manager)
			taken = taken.Union(o.fields)
			to.Time = o.Time
		case h.is(o) && o.APIVersion == to.APIVersion:
			to.fields = o.fields
		default:
			handed = append(handed, o.ManagedFieldsEntry)
		}
	}
	if len(from) == 0 {
		return nil, nil, nil
	}
	raw, err := to.fields.Union(taken).ToJSON()
	if err != nil {
		return nil, nil, err
	}
	to.FieldsV1 = &metav1.FieldsV1{}
	to.FieldsV1.SetRawBytes(raw)
	return append(handed, to.ManagedFieldsEntry), from, nil
}

// inheritance tells the fields that those set who deployed, and those of all others but the heir. Where the
// annotation of the last applied configuration is empty, as earlier agents left it, the heir's own fields
// say what it was.
func (h heir) inheritance(object *unstructured.Unstructured) (theirs, others *fieldpath.Set, err error) {
	all, err := owners(object)
	if err != nil {
		return nil, nil, err
	}
	text, annotated := object.GetAnnotations()[corev1.LastAppliedConfigAnnotation]
	theirs, others = fieldpath.NewSet(), fieldpath.NewSet()
	for _, o := range all {
		switch {
		case h.inherits(o, object), h.is(o) && annotated && text == "":
			theirs = theirs.Union(o.fields)
		case !h.is(o):
			others = others.Union(o.fields)
		}
	}
	return theirs, others, nil
}

// adoptServerSide makes the manager of a server-side apply the owner of what was applied before it under another
// name. The apply then removes what the manifest no longer has. It tells whether the object is there.
func (r *run) adoptServerSide(info *resource.Info, to heir) (there bool, err error) {
	helper := resource.NewHelper(info.Client, info.Mapping)
	err = again(info.Name, func() error {
		live, err := helper.Get(info.Namespace, info.Name)
		if err != nil {
			there = !apierrors.IsNotFound(err)
			return nil // not there, or not to be looked at: the apply itself will tell
		}
		there = true
		_, err = r.handOver(info, helper, live, to)
		return err
	})
	return there, err
}

// adoptClientSide does the same after a client-side apply, which has removed what the manifest no longer has. It
// costs nothing where nothing is to be done.
func (r *run) adoptClientSide(info *resource.Info, manager string) error {
	helper, live := resource.NewHelper(info.Client, info.Mapping).WithFieldManager(manager), info.Object
	return again(info.Name, func() error {
		if live == nil {
			var err error
			if live, err = helper.Get(info.Namespace, info.Name); err != nil {
				return err
			}
		}
		now, err := r.handOver(info, helper, live, clientSideHeir(manager))
		live = nil
		if err == nil && now != nil {
			err = info.Refresh(now, true)
		}
		return err
	})
}

// again tries again when the object changed in between.
func again(name string, try func() error) error {
	var err error
	for range adoptions {
		if err = try(); !apierrors.IsConflict(err) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("take ownership of the fields of %s from the previous field manager: %w", name, err)
	}
	return nil
}

// handOver changes who owns the fields of an object, and returns it as it is then. nil: nothing was to be done.
func (r *run) handOver(
	info *resource.Info, helper *resource.Helper, live runtime.Object, to heir,
) (runtime.Object, error) {
	object, ok := live.(*unstructured.Unstructured)
	if !ok {
		return nil, fmt.Errorf("the API server returned %T instead of a resource", live)
	}
	all, err := owners(object)
	if err != nil {
		return nil, err
	}
	handed, from, err := to.hand(object, all)
	if err != nil || len(from) == 0 {
		return nil, err
	}
	body, err := json.Marshal([]map[string]any{
		{"op": "replace", "path": "/metadata/managedFields", "value": handed},
		{"op": "replace", "path": "/metadata/resourceVersion", "value": object.GetResourceVersion()},
	})
	if err != nil {
		return nil, err
	}
	now, err := helper.Patch(info.Namespace, info.Name, types.JSONPatchType, body, nil)
	if err != nil {
		return nil, err
	}
	if !to.clientSide {
		r.Warn(fmt.Sprintf("%s was previously applied server-side by a different field manager; %q now owns its fields",
			info.ObjectName(), to.manager))
	}
	return now, nil
}
