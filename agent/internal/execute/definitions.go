package execute

import (
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/discovery"
)

var crdKind = schema.GroupKind{Group: "apiextensions.k8s.io", Kind: "CustomResourceDefinition"}

const (
	// servedWithin is how long an operation waits until the API server serves the kind of a definition that it wrote.
	// It does so a moment later, and the next command of a deploy may be an object of the kind: kubectl starts long
	// enough for it to be there, an agent does not.
	crdServedTimeout = 10 * time.Second
	crdPollInterval  = 100 * time.Millisecond
)

// awaitKind waits, for a definition, until its kind is served. One that never is leaves the operation as it ended: its
// status says why.
func (r *execution) waitForCRD(object runtime.Object) {
	crd, ok := object.(*unstructured.Unstructured)
	if !ok || crd.GroupVersionKind().GroupKind() != crdKind || r.dryRun {
		return
	}
	config, err := r.ToRESTConfig()
	if err != nil {
		return
	}
	client, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return
	}
	group, _, _ := unstructured.NestedString(crd.Object, "spec", "group")
	plural, _, _ := unstructured.NestedString(crd.Object, "spec", "names", "plural")
	versions, _, _ := unstructured.NestedSlice(crd.Object, "spec", "versions")
	_ = wait.PollUntilContextTimeout(r.ctx, crdPollInterval, crdServedTimeout, true, func(ctx context.Context) (bool,
		error) {
		for _, v := range versions {
			version, _ := v.(map[string]any)
			name, _ := version["name"].(string)
			if served, _ := version["served"].(bool); !served {
				continue
			}
			list, err := client.ServerResourcesForGroupVersionWithContext(ctx,
				schema.GroupVersion{Group: group, Version: name}.String())
			if err != nil || !slices.ContainsFunc(list.APIResources, func(a metav1.APIResource) bool {
				return a.Name == plural
			}) {
				return false, nil //nolint:nilerr // not yet
			}
		}
		// The list of all kinds follows.
		_, err := r.Mapping(plural + "." + group)
		return err == nil, nil
	})
}
