// Package replay plays recorded requests of the plugin against a bridge, agents and clusters, and asserts the
// invariants of group rollouts. It needs no Orca, Clouddriver or Java.
package replay

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/fairlead/fairlead/integration/replay/recording"
	"github.com/fairlead/fairlead/internal/testing/fakeplugin"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// group has all three clusters, with the canary alone in the first wave.
	group = "fleet"
	// caseTimeout only ends a case that hangs. It is shorter than the group's settle timeout.
	caseTimeout = 2 * time.Minute
)

// Indexes of the clusters.
const (
	canary = iota
	second
	third
)

// suite holds the clients of the environment that all cases share.
type suite struct {
	env      *testenv.Env
	admin    adminv1connect.AdminServiceClient
	plugin   clouddriverv1connect.ClouddriverServiceClient
	clusters []kubernetes.Interface
	// bridgeUp is locked for reading by each case, and for writing while the bridge restarts.
	bridgeUp sync.RWMutex
}

func newSuite(t *testing.T) *suite {
	t.Helper()
	s := &suite{env: testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster, Clusters: 3, WithoutKubectl: true,
		ConfigureAgent: func(config map[string]any) {
			config["clouddriver"].(map[string]any)["backoff"] = map[string]any{
				"baseDelay": int64(100 * time.Millisecond), "maxDelay": int64(500 * time.Millisecond),
			}
		},
	})}
	bridge := s.env.Bridges[0]
	s.plugin = fakeplugin.NewClient(bridge.Plugin, bridge.PluginSecretFile)
	var err error
	s.admin, err = bridge.AdminClient()
	must.NoError(t, err)
	for n := range s.env.Clusters {
		kube, err := s.env.Kube(n)
		must.NoError(t, err)
		s.clusters = append(s.clusters, kube)
	}
	s.createGroup(t)
	return s
}

func (s *suite) account(n int) string { return s.env.Clusters[n].Account }

// createGroup creates the group of the recordings, and waits until the bridge offers it to the plugin.
func (s *suite) createGroup(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), caseTimeout)
	defer cancel()
	definition, err := json.Marshal(map[string]any{
		"name": group, "accounts": []string{s.account(canary), s.account(second), s.account(third)},
		"waves": []any{map[string]any{"size": 1, "soak": "0s"}}, "settle": "9m",
	})
	must.NoError(t, err)
	_, err = s.admin.SetGroup(ctx, connect.NewRequest(&adminv1.SetGroupRequest{Definition: string(definition)}))
	must.NoError(t, err)
	stream, err := s.plugin.WatchAccounts(ctx, connect.NewRequest(&clouddriverv1.WatchAccountsRequest{}))
	must.NoError(t, err)
	for stream.Receive() {
		accounts := stream.Msg().GetAccounts()
		if len(accounts) == len(s.clusters)+1 && slices.ContainsFunc(accounts, (*clouddriverv1.Account).GetGroup) {
			return
		}
	}
	t.Fatalf("the bridge does not list the group and its members: %v", stream.Err())
}

// testCase plays one scenario in the scenario's namespace.
type testCase struct {
	*suite

	t         *testing.T
	ctx       context.Context
	scenario  *recording.Scenario
	namespace string
}

func (s *suite) newCase(t *testing.T, name string) *testCase {
	t.Helper()
	scenario, err := recording.Load(filepath.Join("testdata", name+".yaml"))
	must.NoError(t, err)
	c := &testCase{suite: s, t: t, ctx: must.Context(t, caseTimeout), scenario: scenario, namespace: scenario.Namespace}
	for _, kube := range s.clusters {
		_, err := kube.CoreV1().Namespaces().Create(c.ctx,
			&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: c.namespace}}, metav1.CreateOptions{})
		must.NoError(t, err)
	}
	return c
}

// allowRestart runs a function during which the bridge may restart.
func (c *testCase) allowRestart(run func()) {
	c.bridgeUp.RUnlock()
	defer c.bridgeUp.RLock()
	run()
}

// crashBridge kills and restarts the bridge as soon as all other cases allow it.
func (c *testCase) crashBridge() {
	c.t.Helper()
	c.allowRestart(func() {
		c.bridgeUp.Lock()
		defer c.bridgeUp.Unlock()
		must.NoError(c.t, c.env.Restart(c.ctx, "bridge", 0, true))
	})
}
