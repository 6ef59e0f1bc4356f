// Package pipelines runs pipelines through a real Orca and Clouddriver, on an account of the built-in provider, an
// agent account and groups. It asserts the resulting state of every cluster. If Fiat is available, it is enabled, and
// the pipelines run as a user who is not an administrator.
package pipelines

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
)

// Unless noted otherwise, a group has all three clusters, with the canary alone in the first wave.
const (
	// defaultGroup has a settle timeout that is longer than the case timeout, so it never ends a rollout.
	defaultGroup = "fleet"
	// quickGroup fails a wave that is not healthy after 20 seconds.
	quickGroup = "fleet-quick"
	// tolerantGroup allows one member to fail.
	tolerantGroup = "fleet-tolerant"
	// quickTolerantGroup is a quickGroup that allows one member to fail.
	quickTolerantGroup = "fleet-quick-tolerant"
	// skipAbsentGroup is a quickGroup that skips disconnected members.
	skipAbsentGroup = "fleet-skip-absent"
	// freezableGroup is reserved for the case that freezes it.
	freezableGroup = "fleet-freezable"
	// withoutCanaryGroup has the second cluster in its first wave, and the third cluster in its last.
	withoutCanaryGroup = "fleet-without-canary"
)

// Indexes of the clusters.
const (
	canary = iota
	second
	third
)

var sharedEnv = testenv.SharedEnv{Options: testenv.Options{
	Cluster: testenv.EmbeddedCluster, Clusters: 3, Stock: true, Orca: true, Fiat: true,
	Configure: func(config map[string]any) {
		// No stage reads the cache, and a caching cycle of a stock account runs kubectl for every namespace.
		for _, account := range config["kubernetes"].(map[string]any)["accounts"].([]any) {
			account.(map[string]any)["cacheThreads"] = 0
		}
	},
}}

func TestMain(m *testing.M) {
	code := m.Run()
	kept, err := sharedEnv.Close(code != 0)
	if kept != "" {
		fmt.Println("The logs of the environment are in", kept)
	}
	if err != nil {
		fmt.Println("Cannot stop the environment:", err)
		code = 1
	}
	os.Exit(code)
}

// suite holds the clients of the shared environment.
type suite struct {
	env      *testenv.Env
	orca     *orca.Client
	admin    adminv1connect.AdminServiceClient
	clusters []cluster
	// clouddriver is the replica that Orca calls.
	clouddriver *testenv.REST
}

type cluster struct {
	// account is the account of the cluster's agent.
	account string
	kube    kubernetes.Interface
	dynamic dynamic.Interface
}

func newSuite(t *testing.T) *suite {
	t.Helper()
	return newSuiteFor(t, sharedEnv.Get(t))
}

func newSuiteFor(t *testing.T, env *testenv.Env) *suite {
	t.Helper()
	if env.Orca == nil || len(env.Clusters) != 3 || env.Clusters[0].StockAccount == "" ||
		env.ClusterKind != testenv.EmbeddedCluster && env.ClusterKind != testenv.FullCluster {
		t.Fatalf("start the environment in %s with --orca --stock --clusters 3 --cluster embedded", env.Dir())
	}
	admin, err := env.Bridges[0].AdminClient()
	must.NoError(t, err)
	s := &suite{env: env, orca: orca.NewClient(env), admin: admin, clouddriver: env.RESTAs(testenv.DeveloperUser)}
	must.NoError(t, orca.CreateApplication(t.Context(), env, application))
	for n, info := range env.Clusters {
		kube, err := env.Kube(n)
		must.NoError(t, err)
		config, err := clientcmd.BuildConfigFromFlags("", info.Kubeconfig)
		must.NoError(t, err)
		client, err := dynamic.NewForConfig(config)
		must.NoError(t, err)
		s.clusters = append(s.clusters, cluster{account: info.Account, kube: kube, dynamic: client})
		if env.ClusterKind == testenv.FullCluster {
			s.clusters[n].startFakeKubelet(t)
			s.clusters[n].startFakeAutoscaler(t)
		}
	}
	s.createGroups(t)
	return s
}

// wavesWithoutSoak turns off the default soak, which integration/node tests.
func wavesWithoutSoak() []object { return []object{{"size": 1, "soak": "0s"}} }

// createGroups creates the groups and waits until the user can use them.
func (s *suite) createGroups(t *testing.T) {
	t.Helper()
	ctx := must.Context(t, 3*time.Minute)
	groups := map[string]object{
		defaultGroup:       {"settle": "9m"},
		quickGroup:         {"settle": "20s"},
		tolerantGroup:      {"settle": "9m", "maximumFailures": 1},
		quickTolerantGroup: {"settle": "20s", "maximumFailures": 1},
		skipAbsentGroup:    {"settle": "20s", "skipAbsent": true},
		freezableGroup:     {"settle": "9m"},
		withoutCanaryGroup: {"settle": "9m", "except": []string{s.clusters[canary].account}},
	}
	for name, group := range groups {
		group["name"], group["waves"] = name, wavesWithoutSoak()
		group["accounts"] = []string{s.clusters[canary].account, s.clusters[second].account, s.clusters[third].account}
		definition, err := json.Marshal(group)
		must.NoError(t, err)
		_, err = s.admin.SetGroup(ctx, connect.NewRequest(&adminv1.SetGroupRequest{Definition: string(definition)}))
		must.NoError(t, err)
	}
	must.NoError(t, orca.AwaitAccess(ctx, s.clouddriver, application, slices.Collect(maps.Keys(groups))...))
}

// newClient returns a client that calls the first Clouddriver as the user who runs the pipelines.
func (s *suite) newClient() *testenv.REST { return s.env.RESTAs(testenv.DeveloperUser) }
