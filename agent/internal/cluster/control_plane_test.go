package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// controlPlaneKubeconfig returns the kubeconfig of the shared control plane, once the cleanup of earlier tests can no
// longer change its discovery documents.
func controlPlaneKubeconfig(t *testing.T) string {
	t.Helper()
	awaitSettledDiscovery(t)
	return testenv.Kube(t).Kubeconfig
}

// awaitSettledDiscovery waits until no CRD is being deleted, and both forms of discovery list exactly the test groups
// that have a CRD. The API server updates each form asynchronously.
func awaitSettledDiscovery(t *testing.T) {
	t.Helper()
	kubeconfig := testenv.Kube(t).Kubeconfig
	crds := newAdminClient(t, kubeconfig).Resource(resourcesByKind["CustomResourceDefinition"])
	client, err := discovery.NewDiscoveryClientForConfig(loadAdminConfig(t, kubeconfig))
	must.NoError(t, err)
	must.Eventually(t, time.Minute, "discovery matches the CRDs", func() bool {
		list, err := crds.List(t.Context(), metav1.ListOptions{})
		must.NoError(t, err)
		var defined []string
		for _, crd := range list.Items {
			if crd.GetDeletionTimestamp() != nil {
				return false
			}
			_, group, _ := strings.Cut(crd.GetName(), ".")
			defined = append(defined, group)
		}
		for _, form := range []discovery.DiscoveryInterface{client, client.WithLegacy()} {
			groups, err := form.ServerGroups()
			must.NoError(t, err)
			var listed []string
			for _, group := range groups.Groups {
				listed = append(listed, group.Name)
			}
			if !slices.Equal(exampleGroups(listed), exampleGroups(defined)) {
				return false
			}
		}
		return true
	})
}

// exampleGroups returns the distinct groups that belong to tests, sorted.
func exampleGroups(groups []string) []string {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(groups))),
		func(group string) bool { return !strings.HasSuffix(group, "example.com") })
}
