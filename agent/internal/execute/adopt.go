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
	"sigs.k8s.io/structured-merge-diff/v7/fieldpath"
)

// spinnakerAnnotationPrefixes match the annotations that Clouddriver adds to every manifest. A field manager that
// applied these annotations server-side must have applied the whole manifest, whatever the manager's name is.
//
// When a later manifest omits some of that manager's fields, the fields must be removed. That also holds if the later
// apply is client-side or uses a different manager. The new manager therefore takes over ownership of the fields, which
// this file calls adopting them. kubectl does so only when it migrates from its own client-side apply to its own
// server-side apply.
var spinnakerAnnotationPrefixes = []string{"artifact.spinnaker.io/", "moniker.spinnaker.io/"}

// defaultServerSideManager is kubectl's default field manager for server-side apply.
const defaultServerSideManager = "kubectl"

// maxAdoptAttempts limits how often the agent tries to transfer field ownership to a new field manager when the update
// conflicts.
const maxAdoptAttempts = 5

// fieldOwner is a managedFields entry with its fields decoded.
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

// isOtherSpinnakerManager reports whether o applied a Spinnaker manifest server-side under a name other than manager.
func (o fieldOwner) isOtherSpinnakerManager(object *unstructured.Unstructured, manager string) bool {
	if o.Operation != metav1.ManagedFieldsOperationApply || o.Subresource != "" || o.Manager == manager ||
		o.APIVersion != object.GetAPIVersion() {
		return false
	}
	found := false
	annotations := o.fields.WithPrefix(fieldPathElement("metadata")).WithPrefix(fieldPathElement("annotations"))
	annotations.Members.Iterate(func(e fieldpath.PathElement) {
		for _, prefix := range spinnakerAnnotationPrefixes {
			found = found || e.FieldName != nil && strings.HasPrefix(*e.FieldName, prefix)
		}
	})
	return found
}

// ownsLastApplied reports whether o wrote the last-applied annotation. kubectl's own migration detects client-side
// apply this way.
func (o fieldOwner) ownsLastApplied() bool {
	return o.Subresource == "" &&
		o.fields.Has(fieldpath.MakePathOrDie("metadata", "annotations", corev1.LastAppliedConfigAnnotation))
}

func fieldPathElement(name string) fieldpath.PathElement {
	return fieldpath.PathElement{FieldName: &name}
}

// targetFieldManager is the field manager of the current apply. It adopts the fields of the managers that deployed the
// resource before.
type targetFieldManager struct {
	name      string
	operation metav1.ManagedFieldsOperationType
	// adoptsClientSide makes the manager also take over the fields of an earlier client-side apply. kubectl normally
	// migrates those fields after a server-side apply. That migration needs the last-applied annotation, so it does not
	// work for a resource that is too large for the annotation.
	adoptsClientSide bool
}

// newClientSideTarget returns the targetFieldManager for a client-side apply by manager.
func newClientSideTarget(manager string) targetFieldManager {
	return targetFieldManager{name: manager, operation: metav1.ManagedFieldsOperationUpdate}
}

func (m targetFieldManager) matches(o fieldOwner) bool {
	return o.Manager == m.name && o.Operation == m.operation && o.Subresource == ""
}

// shouldAdopt reports whether manager m should take over ownership of the fields that o owns.
func (m targetFieldManager) shouldAdopt(o fieldOwner, object *unstructured.Unstructured) bool {
	excludedManager := m.name
	if m.operation != metav1.ManagedFieldsOperationApply {
		// m applies client-side, so a server-side apply under the same name counts as a different owner.
		excludedManager = ""
	}
	return o.isOtherSpinnakerManager(object, excludedManager) || m.adoptsClientSide && o.ownsLastApplied() &&
		!m.matches(o)
}

// mergeOwners returns new managedFields entries in which m owns the fields that it adopts. It also returns the names of
// the previous owners of those fields. Both results are nil if there is nothing to adopt.
func (m targetFieldManager) mergeOwners(
	object *unstructured.Unstructured, all []fieldOwner,
) (entries []metav1.ManagedFieldsEntry, previousManagers []string, err error) {
	adopted := fieldpath.NewSet()
	merged := fieldOwner{metav1.ManagedFieldsEntry{
		Manager: m.name, Operation: m.operation, APIVersion: object.GetAPIVersion(), FieldsType: "FieldsV1",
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

// partitionFields splits the owned fields of object into two sets. adopted holds the fields that m takes over from
// earlier managers. others holds the fields of all remaining managers except m.
//
// Older agents left an empty last-applied annotation. If object has such an annotation, adopted also includes m's own
// fields.
func (m targetFieldManager) partitionFields(object *unstructured.Unstructured) (adopted, others *fieldpath.Set,
	err error) {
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

// adoptServerSide makes target the owner of the fields that were applied under another manager name. The following
// server-side apply then removes the fields that the manifest no longer has. adoptServerSide reports whether the
// resource exists.
func (r *execution) adoptServerSide(info *resource.Info, target targetFieldManager) (exists bool, err error) {
	helper := resource.NewHelper(info.Client, info.Mapping)
	err = retryAdoption(info.Name, func() error {
		live, err := helper.Get(info.Namespace, info.Name)
		if err != nil {
			exists = !apierrors.IsNotFound(err)
			return nil // Ignore the read error. If its cause persists, the apply that follows fails and reports it.
		}
		exists = true
		_, err = r.transferOwnership(info, helper, live, target)
		return err
	})
	return exists, err
}

// adoptClientSide makes manager the owner of the fields that Spinnaker previously applied server-side. It runs after a
// client-side apply, which has already removed the obsolete fields. It sends no request if there is nothing to adopt.
func (r *execution) adoptClientSide(info *resource.Info, manager string) error {
	helper, live := resource.NewHelper(info.Client, info.Mapping).WithFieldManager(manager), info.Object
	return retryAdoption(info.Name, func() error {
		if live == nil {
			var err error
			if live, err = helper.Get(info.Namespace, info.Name); err != nil {
				return err
			}
		}
		updated, err := r.transferOwnership(info, helper, live, newClientSideTarget(manager))
		live = nil
		if err == nil && updated != nil {
			err = info.Refresh(updated, true)
		}
		return err
	})
}

// retryAdoption calls attempt, which transfers field ownership, and retries it after a conflict.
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

// transferOwnership patches managedFields and returns the updated resource. It returns nil if there is nothing to
// adopt.
func (r *execution) transferOwnership(
	info *resource.Info, helper *resource.Helper, live runtime.Object, target targetFieldManager,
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
			info.ObjectName(), target.name))
	}
	return updated, nil
}
