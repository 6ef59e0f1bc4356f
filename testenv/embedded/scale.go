package embedded

import (
	"encoding/json"
	"net/http"
	"strings"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"sigs.k8s.io/structured-merge-diff/v7/fieldpath"
)

// scalePaths holds the paths of the fields that a Scale exposes, such as ".spec.replicas".
type scalePaths struct {
	SpecReplicasPath, StatusReplicasPath, LabelSelectorPath string
}

func (k *kind) scalePaths(version string) scalePaths {
	if k.definition != nil {
		return *k.definition.version(version).Subresources.Scale
	}
	return scalePaths{
		SpecReplicasPath: ".spec.replicas", StatusReplicasPath: ".status.replicas", LabelSelectorPath: ".spec.selector",
	}
}

func splitPath(path string) []string { return strings.Split(strings.TrimPrefix(path, "."), ".") }

// scaleOf returns the Scale subresource of o.
func (k *kind) scaleOf(o object) (*autoscalingv1.Scale, error) {
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err != nil {
		return nil, err
	}
	paths := k.scalePaths(o.GetObjectKind().GroupVersionKind().Version)
	desired, _, _ := unstructured.NestedInt64(content, splitPath(paths.SpecReplicasPath)...)
	current, _, _ := unstructured.NestedInt64(content, splitPath(paths.StatusReplicasPath)...)
	scale := &autoscalingv1.Scale{
		TypeMeta: metav1.TypeMeta{Kind: "Scale", APIVersion: "autoscaling/v1"},
		ObjectMeta: metav1.ObjectMeta{
			Name: o.GetName(), Namespace: o.GetNamespace(), UID: o.GetUID(), ResourceVersion: o.GetResourceVersion(),
			CreationTimestamp: o.GetCreationTimestamp(),
		},
		Spec:   autoscalingv1.ScaleSpec{Replicas: int32(desired)},
		Status: autoscalingv1.ScaleStatus{Replicas: int32(current)},
	}
	if paths.LabelSelectorPath != "" {
		selector, _, _ := unstructured.NestedFieldNoCopy(content, splitPath(paths.LabelSelectorPath)...)
		scale.Status.Selector = formatSelector(selector)
	}
	return scale, nil
}

// formatSelector formats a selector that is a string, a LabelSelector or a map of labels.
func formatSelector(selector any) string {
	switch selector := selector.(type) {
	case string:
		return selector
	case map[string]any:
		var parsed metav1.LabelSelector
		if json.Unmarshal(mustMarshal(selector), &parsed) == nil &&
			len(parsed.MatchLabels)+len(parsed.MatchExpressions) > 0 {
			return metav1.FormatLabelSelector(&parsed)
		}
		simple := map[string]string{}
		_ = json.Unmarshal(mustMarshal(selector), &simple)
		return labelSet(simple).String()
	}
	return ""
}

// handleScale reads or updates the desired replica count of an object.
func (c *Cluster) handleScale(r *request) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := r.newWrite(c, r.httpRequest.URL.Query().Get("fieldManager"), r.httpRequest.URL.Query()["dryRun"])
	if r.httpRequest.Method == http.MethodGet {
		o, err := w.read()
		if err != nil {
			return err
		}
		scale, err := r.kind.scaleOf(o)
		return r.writeObject(http.StatusOK, scale, err)
	}
	body, err := r.readBody()
	if err != nil {
		return err
	}
	o, err := w.update(func(old object) (object, error) { return c.applyScale(r, w, old, body) })
	if err != nil {
		return err
	}
	scale, err := r.kind.scaleOf(o)
	return r.writeObject(http.StatusOK, scale, err)
}

// applyScale returns old with the replica count from the request. The request's field manager becomes the owner of that
// field.
func (c *Cluster) applyScale(r *request, w *write, old object, body []byte) (object, error) {
	before, err := r.kind.scaleOf(old)
	if err != nil {
		return nil, err
	}
	gv, path := r.kind.gvk(r.version).GroupVersion().String(), splitPath(r.kind.scalePaths(r.version).SpecReplicasPath)
	parts := make([]any, len(path))
	for i, part := range path {
		parts[i] = part
	}
	fields := managedfields.NewScaleHandler(
		old.GetManagedFields(), r.kind.gvk(r.version).GroupVersion(),
		managedfields.ResourcePathMappings{gv: fieldpath.MakePathOrDie(parts...)},
	)
	if before.ManagedFields, err = fields.ToSubresource(); err != nil {
		return nil, err
	}
	if r.httpRequest.Method == http.MethodPatch {
		media, _, _ := strings.Cut(r.httpRequest.Header.Get("Content-Type"), ";")
		if body, err = c.scales.applyPatch(before, types.PatchType(media), body); err != nil {
			return nil, err
		}
	}
	decoded, _, err := c.scales.decode(body, "v1")
	if err != nil {
		return nil, err
	}
	after := c.scales.fieldManager("v1", "scale").UpdateNoErrors(before, decoded, w.manager).(*autoscalingv1.Scale)
	if after.Spec.Replicas < 0 {
		resource := schema.GroupResource{Group: "autoscaling", Resource: "Scale"}
		return nil, invalidFieldError(resource, r.name, "spec.replicas", after.Spec.Replicas,
			"must be greater than or equal to 0")
	}
	if after.ResourceVersion != "" && after.ResourceVersion != old.GetResourceVersion() {
		return nil, apierrors.NewConflict(r.kind.groupResource(), r.name, errModified)
	}
	entries, err := fields.ToParent(after.ManagedFields)
	if err != nil {
		return nil, err
	}
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(old)
	if err != nil {
		return nil, err
	}
	if err := unstructured.SetNestedField(content, int64(after.Spec.Replicas), path...); err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	next := r.kind.newObject(r.version)
	if custom, ok := next.(*unstructured.Unstructured); ok {
		custom.Object = content
	} else if err := runtime.DefaultUnstructuredConverter.FromUnstructured(content, next); err != nil {
		return nil, err
	}
	next.SetManagedFields(entries)
	return next, nil
}
