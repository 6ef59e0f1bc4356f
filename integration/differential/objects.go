package differential

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// generatedValuePattern matches UIDs and timestamps.
var generatedValuePattern = regexp.MustCompile(
	`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(Z|[+-]\d\d:\d\d)`)

func comparedResources() []schema.GroupVersionResource {
	return []schema.GroupVersionResource{
		{Group: "apps", Version: "v1", Resource: "deployments"},
		{Group: "apps", Version: "v1", Resource: "replicasets"},
		{Group: "apps", Version: "v1", Resource: "statefulsets"},
		{Group: "apps", Version: "v1", Resource: "daemonsets"},
		{Group: "batch", Version: "v1", Resource: "jobs"},
		{Version: "v1", Resource: "configmaps"},
		{Version: "v1", Resource: "services"},
		{Version: "v1", Resource: "pods"},
	}
}

// readObjects returns the objects of a namespace by kind and name, without the values that differ between any two
// namespaces. The pods of a controller count only through its status.
func (s *suite) readObjects(ctx context.Context, namespace string) (map[string]object, error) {
	objects := map[string]object{}
	for _, resource := range comparedResources() {
		list, err := s.dynamic.Resource(resource).Namespace(namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, err
		}
		for _, item := range list.Items {
			if item.GetKind() == "Pod" && metav1.GetControllerOf(&item) != nil {
				continue
			}
			normalized, err := normalize(&item)
			if err != nil {
				return nil, err
			}
			objects[normalized.GetKind()+" "+normalized.GetName()] = normalized.Object
		}
	}
	return objects, nil
}

func normalize(item *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	item.SetManagedFields(nil)
	item.SetResourceVersion("")
	unstructured.RemoveNestedField(item.Object, "spec", "clusterIP")
	unstructured.RemoveNestedField(item.Object, "spec", "clusterIPs")
	keepCounts(item)
	if metav1.GetControllerOf(item) != nil {
		item.SetGeneration(0) // The controller's number of writes depends on timing.
	}

	encoded, err := json.Marshal(item.Object)
	if err != nil {
		return nil, err
	}
	text := strings.ReplaceAll(string(encoded), item.GetNamespace(), "NAMESPACE")
	text = generatedValuePattern.ReplaceAllString(text, "GENERATED")
	if hash := item.GetLabels()["pod-template-hash"]; hash != "" { // The template has the namespace in an annotation.
		text = strings.ReplaceAll(text, hash, "revision-"+item.GetAnnotations()["deployment.kubernetes.io/revision"])
	}
	text = tokenVolumePattern.ReplaceAllString(text, "kube-api-access")
	normalized := &unstructured.Unstructured{}
	return normalized, normalized.UnmarshalJSON([]byte(text))
}

var tokenVolumePattern = regexp.MustCompile(`kube-api-access-\w{5}`)

// keepCounts reduces an object's status to its numbers of pods.
func keepCounts(item *unstructured.Unstructured) {
	counts := []string{"replicas", "updatedReplicas", "readyReplicas", "numberReady", "succeeded", "failed"}
	status, _ := item.Object["status"].(object)
	for field := range status {
		if !slices.Contains(counts, field) {
			delete(status, field)
		}
	}
}
