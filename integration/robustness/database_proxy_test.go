package robustness

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

func TestBridges_ReachEachOtherBehindDatabaseProxy(t *testing.T) {
	pods := testenv.NewPodNetworks(t, [2]string{"10.89.0.1/24", "10.89.0.2/24"})
	env := testenv.UpForTest(t, testenv.Options{Cluster: testenv.EmbeddedCluster, Bridges: 2,
		Clouddriver: testenv.NoClouddriver, WithoutKubectl: true})
	for n, pod := range pods {
		pod.MoveBridge(env, n)
	}
	cli, account := testenv.Program(t, testenv.CLIProgram), env.Clusters[0].Account
	runOnSecondBridge := func(ctx context.Context, args ...string) (string, error) {
		args = append([]string{"--bridge", env.Bridges[1].Admin, "--token-file", env.Bridges[1].AdminTokenFile},
			args...)
		output, err := exec.CommandContext(ctx, cli, args...).CombinedOutput()
		return string(output), err
	}
	ctx := must.Context(t, 3*time.Minute)
	must.NoError(t, awaitConnectedOnlyTo(ctx, env, account, 0))
	output, err := runOnSecondBridge(ctx, "kubectl", account, "--", "-o", "json", "get", "namespace", "default")
	if err != nil || !strings.Contains(output, `"Namespace"`) {
		t.Fatalf("read through the bridge without the agent: %v: %s", err, output)
	}

	awaitStatus := func(wantProblem bool) {
		t.Helper()
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			output, _ := runOnSecondBridge(ctx, "status") // Any problem changes the exit code.
			if !strings.Contains(output, "PROBLEM") ||
				strings.Contains(output, `cannot reach bridge "bridge-0" at 10.89.0.1:9093`) != wantProblem {
				return fmt.Errorf("want the problem: %t, got: %s", wantProblem, output)
			}
			t.Log(output)
			return nil
		}))
	}
	pods[0].RunIP("route add blackhole 10.89.0.2/32")
	awaitStatus(true)
	pods[0].RunIP("route delete blackhole 10.89.0.2/32")
	awaitStatus(false)
}
