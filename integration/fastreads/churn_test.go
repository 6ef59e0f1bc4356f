package fastreads

import (
	"fmt"
	"math/rand/v2"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

var (
	// applications includes names that depend on the database's collation and on Clouddriver's wildcards.
	applications = []string{"shop", "Billing", "my_app", "café"}
	namespaces   = []string{"blue", "green"}
)

// churn makes random changes. Applications span namespaces, and Services select the pods of other applications.
type churn struct {
	clusters []kubernetes.Interface
	random   *rand.Rand
	// serial makes each change unique.
	serial int
}

// workload describes a Deployment, a Service and a NetworkPolicy of one name.
type workload struct {
	namespace, name, application, selected string
	replicas                               int
}

// newChurn creates a workload of each application in each cluster.
func newChurn(t *testing.T, env *testenv.Env, random *rand.Rand) *churn {
	t.Helper()
	c := &churn{random: random}
	for n := range env.Clusters {
		client, err := env.Kube(n)
		must.NoError(t, err)
		c.clusters = append(c.clusters, client)
		for _, name := range namespaces {
			_, err := client.CoreV1().Namespaces().Create(t.Context(),
				&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
			must.NoError(t, err)
		}
		for i, application := range applications {
			name := fmt.Sprint("w", i)
			w := workload{namespaces[i%len(namespaces)], name, application, name, 1}
			for _, r := range c.resources(n, w) {
				c.apply(t, r, w)
			}
		}
	}
	return c
}

type resource struct {
	client             rest.Interface
	kind, plural, spec string
}

func (c *churn) resources(cluster int, w workload) []resource {
	client := c.clusters[cluster]
	return []resource{
		{client.AppsV1().RESTClient(), "Deployment", "deployments", fmt.Sprintf(`{"replicas": %d,
 "selector": {"matchLabels": {"name": %[2]q}}, "template": {"metadata": {"labels": {"name": %[2]q}},
 "spec": {"containers": [{"name": "main", "image": "example.com/main:%d"}]}}}`, w.replicas, w.name, c.serial/40)},
		{client.CoreV1().RESTClient(), "Service", "services",
			fmt.Sprintf(`{"selector": {"name": %q}, "ports": [{"port": 80}]}`, w.selected)},
		{client.NetworkingV1().RESTClient(), "NetworkPolicy", "networkpolicies", `{"podSelector": {}}`},
	}
}

func (c *churn) apply(t *testing.T, r resource, w workload) {
	t.Helper()
	c.serial++
	manifest := fmt.Appendf(nil, `{"apiVersion": %q, "kind": %q, "spec": %s, "metadata": {"name": %[4]q,
 "labels": {"serial": "%d"}, "annotations": {"moniker.spinnaker.io/application": %q,
 "moniker.spinnaker.io/cluster": "deployment %[4]s"}}}`,
		r.client.APIVersion(), r.kind, r.spec, w.name, c.serial, w.application)
	must.NoError(t, r.client.Patch(types.ApplyPatchType).Namespace(w.namespace).Resource(r.plural).Name(w.name).
		Param("fieldManager", "churn").Param("force", "true").Body(manifest).Do(t.Context()).Error())
}

// change creates, changes or deletes one resource in a cluster.
func (c *churn) change(t *testing.T, cluster int) {
	t.Helper()
	name := func() string { return fmt.Sprint("w", c.random.IntN(len(applications))) }
	w := workload{namespaces[c.random.IntN(len(namespaces))], name(), applications[c.random.IntN(len(applications))],
		name(), c.random.IntN(3)}
	resources := c.resources(cluster, w)
	r := resources[c.random.IntN(len(resources))]
	if c.random.IntN(4) > 0 {
		c.apply(t, r, w)
		return
	}
	err := r.client.Delete().Namespace(w.namespace).Resource(r.plural).Name(w.name).Do(t.Context()).Error()
	if !apierrors.IsNotFound(err) {
		must.NoError(t, err)
	}
}
