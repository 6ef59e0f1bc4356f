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
	// crdServedTimeout is how long an operation that wrote a CRD waits for the API server to serve the new kind. The
	// next operation of a deployment may use that kind. kubectl needs no such wait, because starting its next process
	// takes long enough.
	crdServedTimeout = 10 * time.Second
	crdPollInterval  = 100 * time.Millisecond
)

// waitForCRD waits until the API server serves the kind that object defines. It does nothing if object is not a CRD. A
// timeout does not fail the operation, and the CRD's status shows the cause.
func (r *execution) waitForCRD(object runtime.Object) {
	crd, ok := object.(*unstructured.Unstructured)
	if !ok || crd.GroupVersionKind().GroupKind() != crdKind || r.dryRun {
		return
	}
	defer func() { r.schemas.crdWrittenAt.Store(new(time.Now())) }()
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
			gv := schema.GroupVersion{Group: group, Version: name}
			list, err := client.ServerResourcesForGroupVersionWithContext(ctx, gv.String())
			if err != nil || !slices.ContainsFunc(list.APIResources, func(a metav1.APIResource) bool {
				return a.Name == plural
			}) {
				return false, nil //nolint:nilerr // not yet
			}
			// Also check aggregated discovery, which the API server updates later than the group's own list.
			if !r.IsServed(gv.WithResource(plural)) {
				return false, nil
			}
		}
		return true, nil
	})
}
