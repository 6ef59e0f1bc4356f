package convergence

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
	"github.com/fairlead/fairlead/testenv"
)

// programsVariable names a directory with the bridge, agent and CLI to test instead of the current build.
const programsVariable = "FAIRLEAD_TEST_PROGRAMS"

// gcPercent applies to the test, the bridge and the agents.
const gcPercent = 400

// These are the indexes of the clusters. Each cluster is one wave.
const (
	canary = iota
	follower
	clusterCount
)

// environment is what all sequences share.
type environment struct {
	*testenv.Env

	// current and previous map the names of the programs to their paths. previous has those of the last release.
	current, previous map[string]string

	bridge       testenv.Bridge
	admin        adminv1connect.AdminServiceClient
	plugin       clouddriverv1connect.ClouddriverServiceClient
	pluginSecret string
	clusters     [clusterCount]dynamic.Interface
}

func newEnvironment(t *testing.T) *environment {
	e := &environment{current: findPrograms(t), previous: testenv.Release(t, matrix.PreviousRelease(t).Commit)}
	// With this variable, the control planes are real, and their nodes simulate failing containers.
	t.Setenv(testenv.ClusterVariable, testenv.FullCluster)
	e.Env = testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster, Clusters: clusterCount,
		WithoutKubectl: true, Populate: populateCluster, Programs: e.current, ProgramEnv: runtimeVariables(),
		ConfigureBridge: func(config map[string]any) {
			// In polling mode, no CPU time goes into a cache that the sequences never read.
			config["cache"] = map[string]any{"mode": "polling"}
			// The circuit breaker would let the failures of some sequences stop the others.
			config["accounts"] = map[string]any{"circuitBreakerPercent": 0}
			// A sequence expects its stage to end while a killed agent is still gone.
			config["operations"] = map[string]any{"agentWaitTimeout": "15s"}
		},
	})
	e.bridge = e.Bridges[0]
	secret, err := os.ReadFile(e.bridge.PluginSecretFile)
	must.NoError(t, err)
	e.pluginSecret = strings.TrimSpace(string(secret))
	e.plugin = clouddriverv1connect.NewClouddriverServiceClient(
		&http.Client{Transport: &http.Transport{DisableCompression: true}}, e.bridge.Plugin, connect.WithProtoJSON())
	e.admin, err = e.bridge.AdminClient()
	must.NoError(t, err)
	for n, cluster := range e.Clusters {
		must.NoError(t, e.Stop(t.Context(), "agent", n, true)) // The lanes have their own agents.
		e.clusters[n], err = newClusterClient(cluster.Kubeconfig)
		must.NoError(t, err)
	}
	return e
}

// runtimeVariables returns the Go settings of the bridge and the agents. Their defaults save memory at the cost of CPU
// time, which the many processes of this test compete for.
func runtimeVariables() []string { return []string{fmt.Sprint("GOGC=", gcPercent)} }

func findPrograms(t *testing.T) map[string]string {
	dir := os.Getenv(programsVariable)
	if dir == "" {
		return testenv.Programs(t)
	}
	programs := map[string]string{}
	for _, name := range []string{testenv.BridgeProgram, testenv.AgentProgram, testenv.CLIProgram} {
		programs[name] = filepath.Join(dir, name)
	}
	return programs
}

func newClusterClient(kubeconfig string) (dynamic.Interface, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS, config.WarningHandler = -1, rest.NoWarnings{}
	return dynamic.NewForConfig(config)
}

// populateCluster creates the definition of the custom resource, and the role that aggregated roles select.
func populateCluster(ctx context.Context, kubeconfig string) error {
	client, err := newClusterClient(kubeconfig)
	if err != nil {
		return err
	}
	const version = `"served":true,
		"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}`
	for resource, m := range map[schema.GroupVersionResource]manifest{
		{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}: `{
			"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",
			"metadata":{"name":"widgets.example.com"},
			"spec":{"group":"example.com","scope":"Namespaced","names":{"kind":"Widget","plural":"widgets"},
			"versions":[{"name":"v1","storage":true,` + version + `},{"name":"v1beta1",` + version + `}]}}`,
		clusterRole.resource(): `{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"ClusterRole",
			"metadata":{"name":"widget-reader","labels":{"aggregate":"widgets"}},
			"rules":[{"apiGroups":["example.com"],"resources":["widgets"],"verbs":["get"]}]}`,
	} {
		if _, err := client.Resource(resource).Create(ctx, m.decode(), metav1.CreateOptions{}); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return testenv.Wait(ctx, func(ctx context.Context) error {
		_, err := client.Resource(widget.resource()).List(ctx, metav1.ListOptions{})
		return err
	})
}
