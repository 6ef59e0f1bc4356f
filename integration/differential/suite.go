// Package differential sends the same random pipelines through a real Orca to a built-in account and to an agent
// account, and compares the results of their stages and the objects that they leave. Its own test runs pods on a real
// node. The gate calls CompareOnSimulatedNodes.
package differential

import (
	"testing"
	"time"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
	"github.com/fairlead/fairlead/testenv"
)

const (
	application = "shop"
	// defaultFailAfter is the bridge's default for health.failAfter.
	defaultFailAfter = 5 * time.Minute
	// slowWebhookLabel marks a namespace in which a webhook, if there is one, delays each change of a ReplicaSet.
	slowWebhookLabel = "slow-webhook"
)

// suite holds the clients of an environment in which both accounts use the same cluster.
type suite struct {
	env     *testenv.Env
	orca    *orca.Client
	kube    kubernetes.Interface
	dynamic dynamic.Interface
}

func newSuite(t *testing.T, env *testenv.Env) *suite {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", env.Clusters[0].Kubeconfig)
	must.NoError(t, err)
	config.QPS = -1
	s := &suite{env: env, orca: orca.NewClient(env)}
	s.kube, err = kubernetes.NewForConfig(config)
	must.NoError(t, err)
	s.dynamic, err = dynamic.NewForConfig(config)
	must.NoError(t, err)

	must.NoError(t, orca.CreateApplication(t.Context(), env, application))
	must.NoError(t, orca.AwaitAccess(must.Context(t, 3*time.Minute), env.RESTAs(testenv.DeveloperUser), application,
		env.Clusters[0].Account))
	return s
}

// CompareOnSimulatedNodes compares one pipeline of each scenario that can do without real containers. The first cluster
// of env must have a real control plane and a built-in account.
func CompareOnSimulatedNodes(t *testing.T, env *testenv.Env) {
	t.Helper()
	// The rarest scenario has one seed in 50.
	const searchedSeeds = 1000
	var seeds []uint64
	hasSeed := map[string]bool{}
	first := seed.Get(t)
	for n := first; n < first+searchedSeeds; n++ {
		p := generate(n, target{})
		if p.needsRealNode || hasSeed[p.scenario] {
			continue
		}
		hasSeed[p.scenario] = true
		seeds = append(seeds, n)
	}
	newSuite(t, env).compareAll(t, seeds, len(seeds))
}
