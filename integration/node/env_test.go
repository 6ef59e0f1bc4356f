// Package node deploys healthy and failing workloads to a real kubelet, and asserts Fairlead's verdicts.
package node

import (
	"flag"
	"testing"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
)

const caseTimeout = 8 * time.Minute

// Cases mostly wait for containers, so the limit does not depend on the number of cores as -parallel does.
var maxConcurrentCases = flag.Int("concurrent-cases", 20, "how many cases run at the same time")

// suite holds the clients of an environment whose accounts are namespaces of one cluster.
type suite struct {
	env     *testenv.Env
	cli     string
	admin   adminv1connect.AdminServiceClient
	kube    kubernetes.Interface
	dynamic dynamic.Interface
}

func newSuite(t *testing.T, options testenv.Options) *suite {
	t.Helper()
	return startSuite(t, testenv.UpForTest, options)
}

// upFunc is testenv.UpForTest, or testenv.UpWithNode for a test that pushes images or changes the whole cluster.
type upFunc func(testing.TB, testenv.Options) *testenv.Env

func startSuite(t *testing.T, up upFunc, options testenv.Options) *suite {
	t.Helper()
	if *maxConcurrentCases < 1 {
		t.Fatalf("-concurrent-cases is %d: set it to at least 1", *maxConcurrentCases)
	}
	options.Fiat = options.Orca
	if !options.Orca {
		options.Clouddriver, options.WithoutKubectl = testenv.NoClouddriver, true
	}
	s := &suite{env: up(t, options), cli: testenv.Program(t, testenv.CLIProgram)}
	must.NoError(t, orca.CreateApplication(t.Context(), s.env, application))
	config, err := clientcmd.BuildConfigFromFlags("", s.env.Clusters[0].Kubeconfig)
	must.NoError(t, err)
	config.QPS = -1
	s.kube, err = kubernetes.NewForConfig(config)
	must.NoError(t, err)
	s.dynamic, err = dynamic.NewForConfig(config)
	must.NoError(t, err)
	s.admin, err = s.env.Bridges[0].AdminClient()
	must.NoError(t, err)
	return s
}

// createGroup creates a group that has default settings, except for those that the workload asks for.
func (s *suite) createGroup(t *testing.T, name string, members []testenv.KubeCluster, w workload) {
	t.Helper()
	var accounts []string
	for _, member := range members {
		accounts = append(accounts, member.Account)
	}
	group := object{"name": name, "accounts": accounts, "autoRollback": w.RollsBack > 0}
	if w.Waves != nil {
		group["waves"] = w.Waves
	}
	_, err := s.admin.SetGroup(must.Context(t, time.Minute),
		connect.NewRequest(&adminv1.SetGroupRequest{Definition: string(marshal(t, group))}))
	must.NoError(t, err)
}

// runConcurrently runs a subtest for each item, and returns when all have ended.
func runConcurrently[T interface{ testName() string }](t *testing.T, items []T, run func(*testing.T, T)) {
	var cases errgroup.Group
	cases.SetLimit(*maxConcurrentCases)
	for _, item := range items {
		cases.Go(func() error {
			t.Run(item.testName(), func(t *testing.T) { run(t, item) })
			return nil
		})
	}
	must.NoError(t, cases.Wait())
}
