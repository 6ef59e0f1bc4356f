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
var spinnakerAnnotationPrefixes = []string{"artifact.spinnaker.io/", "moniker.spinnaker.io/"}

// serverSideManager is kubectl's name for what it applies server-side.
const serverSideManager = "kubectl"

// adoptions is how often a change in between is answered by looking again.
const maxAdoptAttempts = 5

// owner is an entry of an object's managedFields with its fields decoded.
type fieldOwner struct {
	metav1.ManagedFieldsEntry

	fields *fieldpath.Set
}

func fieldOwners(object *unstructured.Unstructured) ([]fieldOwner, error) {
	var all []fieldOwner
	for _, e := range object.GetManagedFields() {
		o := fieldOwner{e, fieldpath.NewSet()}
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
func (o fieldOwner) isOtherDeployer(object *unstructured.Unstructured, manager string) bool {
	if o.Operation != metav1.ManagedFieldsOperationApply || o.Subresource != "" || o.Manager == manager ||
		o.APIVersion != object.GetAPIVersion() {
		return false
	}
	found := false
	annotations := o.fields.WithPrefix(fieldElement("metadata")).WithPrefix(fieldElement("annotations"))
	annotations.Members.Iterate(func(e fieldpath.PathElement) {
		for _, prefix := range spinnakerAnnotationPrefixes {
			found = found || e.FieldName != nil && strings.HasPrefix(*e.FieldName, prefix)
		}
	})
	return found
}

// annotated tells whether the owner wrote kubectl's annotation, by which kubectl's own migration tells client-side
// apply.
func (o fieldOwner) ownsLastApplied() bool {
	return o.Subresource == "" &&
		o.fields.Has(fieldpath.MakePathOrDie("metadata", "annotations", corev1.LastAppliedConfigAnnotation))
}

func fieldElement(name string) fieldpath.PathElement { return fieldpath.PathElement{FieldName: &name} }

// heir is who gets the fields of those that deployed.
type targetManager struct {
	manager   string
	operation metav1.ManagedFieldsOperationType
	// clientSide: of kubectl's client-side apply too. kubectl does this itself after a server-side apply, but for
	// objects whose annotation does not fit any more: that is gone then, and with it what it goes by.
	adoptsClientSide bool
}

// clientSideHeir is kubectl's client-side apply under a name.
func clientSideManager(manager string) targetManager {
	return targetManager{manager: manager, operation: metav1.ManagedFieldsOperationUpdate}
}

func (m targetManager) matches(o fieldOwner) bool {
	return o.Manager == m.manager && o.Operation == m.operation && o.Subresource == ""
}

// inherits tells whether the heir gets an owner's fields.
func (m targetManager) shouldAdopt(o fieldOwner, object *unstructured.Unstructured) bool {
	excludedManager := m.manager
	if m.operation != metav1.ManagedFieldsOperationApply {
		excludedManager = "" // server-side by the same name is another owner
	}
	return o.isOtherDeployer(object, excludedManager) || m.adoptsClientSide && o.ownsLastApplied() && !m.matches(o)
}

// hand gives the fields of those that deployed to another manager, and names them. None: nobody deployed.
func (m targetManager) mergeOwners(
	object *unstructured.Unstructured, all []fieldOwner,
) (entries []metav1.ManagedFieldsEntry, previousManagers []string, err error) {
	adopted := fieldpath.NewSet()
	merged := fieldOwner{metav1.ManagedFieldsEntry{
		Manager: m.manager, Operation: m.operation, APIVersion: object.GetAPIVersion(), FieldsType: "FieldsV1",
	}, fieldpath.NewSet()}
	for _, o := range all {
		switch {
		case m.shouldAdopt(o, object):
			previousManagers = append(previousManagers, o.Manager)
			adopted = adopted.Union(o.fields)
			merged.Time = o.Time
		case m.matches(o) && o.APIVersion == merged.APIVersion:
			merged.fields = o.fields
		default:
			entries = append(entries, o.ManagedFieldsEntry)
		}
	}
	if len(previousManagers) == 0 {
		return nil, nil, nil
	}
	raw, err := merged.fields.Union(adopted).ToJSON()
	if err != nil {
		return nil, nil, err
	}
	merged.FieldsV1 = &metav1.FieldsV1{}
	merged.FieldsV1.SetRawBytes(raw)
	return append(entries, merged.ManagedFieldsEntry), previousManagers, nil
}

// inheritance tells the fields that those set who deployed, and those of all others but the heir. Where the
// annotation of the last applied configuration is empty, as earlier agents left it, the heir's own fields
// say what it was.
func (m targetManager) partitionFields(object *unstructured.Unstructured) (adopted, others *fieldpath.Set, err error) {
	all, err := fieldOwners(object)
	if err != nil {
		return nil, nil, err
	}
	text, annotated := object.GetAnnotations()[corev1.LastAppliedConfigAnnotation]
	adopted, others = fieldpath.NewSet(), fieldpath.NewSet()
	for _, o := range all {
		switch {
		case m.shouldAdopt(o, object), m.matches(o) && annotated && text == "":
			adopted = adopted.Union(o.fields)
		case !m.matches(o):
			others = others.Union(o.fields)
		}
	}
	return adopted, others, nil
}

// adoptServerSide makes the manager of a server-side apply the owner of what was applied before it under another
// name. The apply then removes what the manifest no longer has. It tells whether the object is there.
func (r *execution) adoptServerSide(info *resource.Info, target targetManager) (exists bool, err error) {
	helper := resource.NewHelper(info.Client, info.Mapping)
	err = retryAdoption(info.Name, func() error {
		live, err := helper.Get(info.Namespace, info.Name)
		if err != nil {
			exists = !apierrors.IsNotFound(err)
			return nil // not there, or not to be looked at: the apply itself will tell
		}
		exists = true
		_, err = r.transferOwnership(info, helper, live, target)
		return err
	})
	return exists, err
}

// adoptClientSide does the same after a client-side apply, which has removed what the manifest no longer has. It
// costs nothing where nothing is to be done.
func (r *execution) adoptClientSide(info *resource.Info, manager string) error {
	helper, live := resource.NewHelper(info.Client, info.Mapping).WithFieldManager(manager), info.Object
	return retryAdoption(info.Name, func() error {
		if live == nil {
			var err error
			if live, err = helper.Get(info.Namespace, info.Name); err != nil {
				return err
			}
		}
		updated, err := r.transferOwnership(info, helper, live, clientSideManager(manager))
		live = nil
		if err == nil && updated != nil {
			err = info.Refresh(updated, true)
		}
		return err
	})
}

// again tries again when the object changed in between.
func retryAdoption(name string, attempt func() error) error {
	var err error
	for range maxAdoptAttempts {
		if err = attempt(); !apierrors.IsConflict(err) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("take ownership of the fields of %s from the previous field manager: %w", name, err)
	}
	return nil
}

// handOver changes who owns the fields of an object, and returns it as it is then. nil: nothing was to be done.
func (r *execution) transferOwnership(
	info *resource.Info, helper *resource.Helper, live runtime.Object, target targetManager,
) (runtime.Object, error) {
	object, ok := live.(*unstructured.Unstructured)
	if !ok {
		return nil, fmt.Errorf("the API server returned %T instead of a resource", live)
	}
	all, err := fieldOwners(object)
	if err != nil {
		return nil, err
	}
	entries, previousManagers, err := target.mergeOwners(object, all)
	if err != nil || len(previousManagers) == 0 {
		return nil, err
	}
	body, err := json.Marshal([]map[string]any{
		{"op": "replace", "path": "/metadata/managedFields", "value": entries},
		{"op": "replace", "path": "/metadata/resourceVersion", "value": object.GetResourceVersion()},
	})
	if err != nil {
		return nil, err
	}
	updated, err := helper.Patch(info.Namespace, info.Name, types.JSONPatchType, body, nil)
	if err != nil {
		return nil, err
	}
	if !target.adoptsClientSide {
		r.Warn(fmt.Sprintf("%s was previously applied server-side by a different field manager; %q now owns its fields",
			info.ObjectName(), target.manager))
	}
	return updated, nil
}
