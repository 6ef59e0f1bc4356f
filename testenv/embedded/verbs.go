package embedded

import (
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"slices"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"sigs.k8s.io/yaml"
)

// readObject decodes the object in the request body.
func (r *request) readObject() (object, error) {
	raw, err := r.readBody()
	if err != nil {
		return nil, err
	}
	o, strict, err := r.kind.decode(raw, r.version)
	if err != nil {
		return nil, err
	}
	if err := r.handleStrictErrors(strict); err != nil {
		gvk := r.kind.gvk(r.version)
		return nil, r.kind.decodeError(&gvk, raw, err)
	}
	return o, nil
}

func (c *Cluster) handleCreate(r *request) error {
	var opts metav1.CreateOptions
	if err := parseOptions(
		r, &opts, metav1.Convert_url_Values_To_v1_CreateOptions, metavalidation.ValidateCreateOptions,
	); err != nil {
		return err
	}
	r.fieldValidation = opts.FieldValidation
	o, err := r.readObject()
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := r.newWrite(c, opts.FieldManager, opts.DryRun)
	o, err = w.create(o)
	return r.writeResult(w, http.StatusCreated, o, err)
}

func (c *Cluster) handleUpdate(r *request) error {
	var opts metav1.UpdateOptions
	if err := parseOptions(
		r, &opts, metav1.Convert_url_Values_To_v1_UpdateOptions, metavalidation.ValidateUpdateOptions,
	); err != nil {
		return err
	}
	r.fieldValidation = opts.FieldValidation
	o, err := r.readObject()
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := r.newWrite(c, opts.FieldManager, opts.DryRun)
	o, err = w.replace(o)
	return r.writeResult(w, http.StatusOK, o, err)
}

func (c *Cluster) handlePatch(r *request) error {
	media, _, _ := mime.ParseMediaType(r.httpRequest.Header.Get("Content-Type"))
	patchType := types.PatchType(media)
	if !slices.Contains(patchTypes, patchType) || patchType == types.StrategicMergePatchType && !r.kind.isTyped() {
		return r.kind.unsupportedMediaTypeError()
	}
	var opts metav1.PatchOptions
	check := func(o *metav1.PatchOptions) field.ErrorList { return metavalidation.ValidatePatchOptions(o, patchType) }
	if err := parseOptions(r, &opts, metav1.Convert_url_Values_To_v1_PatchOptions, check); err != nil {
		return err
	}
	r.fieldValidation = opts.FieldValidation
	body, err := r.readBody()
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := r.newWrite(c, opts.FieldManager, opts.DryRun)
	if patchType == types.ApplyYAMLPatchType {
		return r.serverSideApply(w, body, opts.Force != nil && *opts.Force)
	}
	o, err := w.update(func(old object) (object, error) {
		patched, err := r.kind.applyPatch(old, patchType, body)
		if err != nil {
			return nil, err
		}
		next, strict, err := r.kind.decode(patched, r.version)
		if err == nil {
			err = r.handleStrictErrors(strict)
		}
		if err != nil {
			return nil, apierrors.NewInvalid(
				schema.GroupKind{}, "",
				field.ErrorList{field.Invalid(field.NewPath("patch"), string(patched), err.Error())},
			)
		}
		return r.kind.fieldManager(r.version, r.subresource).UpdateNoErrors(old, next, w.manager).(object), nil
	})
	return r.writeResult(w, http.StatusOK, o, err)
}

// applyPatch returns the JSON of old with patch applied.
func (k *kind) applyPatch(old object, patchType types.PatchType, patch []byte) ([]byte, error) {
	raw := mustMarshal(old)
	switch patchType {
	case types.JSONPatchType:
		steps, err := jsonpatch.DecodePatch(patch)
		if err != nil {
			return nil, apierrors.NewBadRequest(err.Error())
		}
		if raw, err = steps.Apply(raw); err != nil {
			return nil, apierrors.NewGenericServerResponse(
				http.StatusUnprocessableEntity, "", schema.GroupResource{}, "", err.Error(), 0, false,
			)
		}
		return raw, nil
	case types.MergePatchType:
		raw, err := jsonpatch.MergePatch(raw, patch)
		if err != nil {
			return nil, apierrors.NewBadRequest(err.Error())
		}
		return raw, nil
	}
	raw, err := strategicpatch.StrategicMergePatch(raw, patch, k.newObject(k.Version))
	if err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	return raw, nil
}

// serverSideApply handles an apply patch. It creates the object if it does not exist.
func (r *request) serverSideApply(w *write, body []byte, force bool) error {
	applied := &unstructured.Unstructured{Object: map[string]any{}}
	raw, err := yaml.YAMLToJSON(body)
	if err == nil {
		err = json.Unmarshal(raw, &applied.Object)
	}
	if err != nil {
		return apierrors.NewBadRequest("error decoding patch: " + err.Error())
	}
	if r.fieldValidation != metav1.FieldValidationIgnore {
		if err := yaml.UnmarshalStrict(body, &map[string]any{}); err != nil &&
			r.handleStrictErrors([]error{err}) != nil {
			return apierrors.NewBadRequest("error strict decoding patch: " + err.Error())
		}
	}
	if name := applied.GetName(); name != "" && name != w.name {
		return apierrors.NewBadRequest(
			fmt.Sprintf("the name of the object (%s) does not match the name on the URL (%s)", name, w.name),
		)
	}
	manager := r.kind.fieldManager(r.version, r.subresource)
	merge := func(live object) (object, error) {
		merged, err := manager.Apply(live, applied, w.manager, force)
		if err != nil {
			return nil, err
		}
		return merged.(object), nil
	}
	if _, exists := w.kind.store.Get(w.namespace, w.name); !exists && w.subresource == "" {
		o, err := merge(w.kind.newObject(w.version))
		if err != nil {
			return err
		}
		if o.GetUID() != "" {
			return apierrors.NewConflict(w.kind.groupResource(), w.name, fmt.Errorf(
				"uid mismatch: the provided object specified uid %s, and no existing object was found", o.GetUID(),
			))
		}
		o.SetName(w.name)
		o, err = w.insert(o)
		return r.writeResult(w, http.StatusCreated, o, err)
	}
	o, err := w.update(merge)
	return r.writeResult(w, http.StatusOK, o, err)
}

func (c *Cluster) handleDelete(r *request) error {
	var opts metav1.DeleteOptions
	if err := parseOptions(
		r, &opts, metav1.Convert_url_Values_To_v1_DeleteOptions, func(*metav1.DeleteOptions) field.ErrorList {
			return nil
		},
	); err != nil {
		return err
	}
	raw, err := r.readBody()
	if err != nil {
		return err
	}
	if len(raw) > 0 {
		if err := json.Unmarshal(raw, &opts); err != nil {
			return apierrors.NewBadRequest(err.Error())
		}
	}
	if errs := metavalidation.ValidateDeleteOptions(&opts); len(errs) > 0 {
		return apierrors.NewInvalid(schema.GroupKind{Group: metav1.GroupName, Kind: "DeleteOptions"}, "", errs)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.name == "" {
		return c.handleDeleteCollection(r, &opts)
	}
	o, removed, err := r.newWrite(c, "", opts.DryRun).delete(&opts)
	if err != nil || !removed || r.kind.shouldReturnDeletedObject() {
		return r.writeObject(http.StatusOK, o, err)
	}
	return r.writeJSON(http.StatusOK, metav1.Status{
		TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}, Status: metav1.StatusSuccess,
		Details: &metav1.StatusDetails{Name: o.GetName(), Group: r.kind.Group, Kind: r.kind.Plural, UID: o.GetUID()},
	})
}

// shouldReturnDeletedObject reports whether the response to a delete is the object instead of a Status.
func (k *kind) shouldReturnDeletedObject() bool {
	switch k.Group {
	case "":
		return slices.Contains(
			[]string{
				"namespaces", "persistentvolumeclaims", "persistentvolumes", "pods", "podtemplates", "resourcequotas",
				"serviceaccounts", "services",
			}, k.Plural,
		)
	case "storage.k8s.io":
		return true
	}
	return false
}

// handleDeleteCollection deletes the objects that match the request's selectors.
func (c *Cluster) handleDeleteCollection(r *request, opts *metav1.DeleteOptions) error {
	if !slices.Contains(r.kind.Verbs, "deletecollection") {
		return apierrors.NewMethodNotSupported(r.kind.groupResource(), "delete")
	}
	selected, err := r.kind.store.Select(r.httpRequest, r.namespace)
	if err != nil {
		return err
	}
	items := []json.RawMessage{}
	for _, stored := range selected {
		w := r.newWrite(c, "", opts.DryRun)
		w.namespace, w.name = stored.Namespace, stored.Name
		o, _, err := w.delete(opts.DeepCopy())
		if err != nil && !apierrors.IsNotFound(err) {
			return err
		}
		if err == nil {
			items = append(items, mustMarshal(o))
		}
	}
	return r.writeJSON(http.StatusOK, map[string]any{
		"kind": r.kind.Kind + "List", "apiVersion": r.kind.gvk(r.version).GroupVersion().String(),
		"metadata": map[string]any{"resourceVersion": fmt.Sprint(c.store.Version())}, "items": items,
	})
}
