package install

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/scenario"
)

// switchToStandalone follows docs/reference/installation.md, and moves the load balancer's address to the new
// bridges.
func (n *nodeInstall) switchToStandalone() {
	n.shell(strings.NewReplacer("fairlead install", "fairlead install --method standalone",
		"fairlead-install", "fairlead-standalone").Replace(n.steps[1]))
	n.shell("kubectl delete service " + n.balancerName() + "\nkubectl apply -k ../fairlead-standalone")
	n.assignBalancerIP()
	n.awaitRollout("fairlead-bridge")
	n.shell("bin/fairlead plugin certificate --secret fairlead-plugin-certificate | kubectl apply -f -")
	n.awaitRollout("clouddriver")
}

// testBridgeRestarts replaces the bridge pods while Clouddriver reads and deploys through both agents.
func (n *nodeInstall) testBridgeRestarts(t *testing.T) {
	defer func(parent *testing.T) { n.t = parent }(n.t)
	n.t = t
	var clients sync.WaitGroup
	defer clients.Wait()
	running, stop := context.WithCancel(t.Context())
	defer stop()
	for _, account := range []string{guideAccount, helmAccount} {
		app := &scenario.Application{REST: n.rest(), Account: account, App: "restart-" + account,
			Namespace: n.cluster.Clusters[0].Namespace}
		clients.Go(func() {
			repeatOperation(running, t, "read from "+account, func(ctx context.Context) error {
				return app.REST.Get(ctx, fmt.Sprintf("/manifests/%s/default/service%%20kubernetes", account), nil)
			})
		})
		clients.Go(func() {
			repeatOperation(running, t, "deploy to "+account, func(ctx context.Context) error {
				_, err := app.Deploy(ctx, app.Manifests(0, "one")[1])
				return err
			})
		})
	}
	for range 4 {
		n.shell("kubectl rollout restart deployment/fairlead-bridge")
		n.awaitRollout("fairlead-bridge")
		n.shell("kubectl delete $(kubectl get pods -l app.kubernetes.io/name=fairlead-bridge -o name | sed -n 1p)")
		n.awaitRollout("fairlead-bridge")
	}
}

// repeatOperation runs an operation up to five times per second until running ends. Each error fails the test.
func repeatOperation(running context.Context, t *testing.T, name string, operation func(context.Context) error) {
	var slowest time.Duration
	count := 0
	for tick := time.Tick(200 * time.Millisecond); running.Err() == nil; <-tick {
		started := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		if err := operation(ctx); err != nil {
			t.Errorf("%s at %s: %v", name, started.Format(time.TimeOnly), err)
		}
		cancel()
		count, slowest = count+1, max(slowest, time.Since(started))
	}
	t.Logf("%s: %d operations, the slowest took %s", name, count, slowest.Round(time.Millisecond))
}
