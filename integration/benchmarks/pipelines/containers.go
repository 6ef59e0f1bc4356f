package pipelines

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/orca"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// containerStageTimeout ends the stage of a container that never becomes stable.
	containerStageTimeout = time.Minute
	// maxNodePods limits the pods on the node. It is even, so that both accounts have the same share.
	maxNodePods = 20
)

// containerCase is a Deployment with one real container, and its executions on both accounts.
type containerCase struct {
	title, script string
	hasProbe      bool
	runs          int
	stock, agent  []orca.Execution
}

// measureContainers runs the section "containers" in an environment with a real node, and prints the results.
func measureContainers(ctx context.Context, env *testenv.Env, b *bench) error {
	const server = "exec httpd -f -p 8080"
	warmUp := &containerCase{title: "Warm-up", script: server, hasProbe: true, runs: b.warmUpRuns}
	probed := &containerCase{title: "Healthy, with a readiness probe", script: server, hasProbe: true,
		runs: b.stageRuns}
	unprobed := &containerCase{title: "Healthy, without probes", script: server, runs: b.stageRuns}
	crashing := &containerCase{title: "Exits after 1 s, without probes", script: "sleep 1; exit 1", runs: b.crashRuns}
	for _, c := range []*containerCase{warmUp, probed, unprobed, crashing} {
		logf("running real containers: %s", c.title)
		for len(c.agent) < c.runs {
			if err := b.runContainerBatch(ctx, env, c); err != nil {
				return err
			}
		}
	}
	fmt.Printf("\nOrca %s, Clouddriver %s, real containers\n", env.Orca.Version, env.Clouddriver.Version)
	printContainers(os.Stdout, probed, unprobed, crashing)
	return nil
}

// runContainerBatch runs up to maxNodePods of a case's remaining stages, on alternating accounts. It then deletes their
// Deployments.
func (b *bench) runContainerBatch(ctx context.Context, env *testenv.Env, c *containerCase) error {
	cluster := env.Clusters[0]
	accounts := []string{cluster.StockAccount, cluster.Account}
	var ids []string
	for run := range min(2*(c.runs-len(c.agent)), maxNodePods) {
		stage := orca.DeployStage(accounts[run%2],
			c.manifest(cluster.Namespace, fmt.Sprint("web-", run), cluster.Image))
		stage["stageTimeoutMs"] = containerStageTimeout.Milliseconds()
		id, err := b.orca.Start(ctx, stage)
		if err == nil && b.startInterval == 0 {
			_, err = b.orca.Wait(ctx, id)
		}
		if err = cmp.Or(err, backoff.Sleep(ctx, b.startInterval)); err != nil {
			return err
		}
		ids = append(ids, id)
	}
	executions, err := b.orca.Wait(ctx, ids...)
	if err != nil {
		return err
	}
	for pair := range slices.Chunk(executions, 2) {
		c.stock, c.agent = append(c.stock, pair[0]), append(c.agent, pair[1])
	}
	return b.deleteDeployments(ctx, cluster.Namespace)
}

func (c *containerCase) manifest(namespace, name, image string) object {
	container := object{"name": "main", "image": image, "command": []string{"sh", "-c", c.script},
		"resources": object{"requests": object{"cpu": "20m"}}}
	if c.hasProbe {
		container["readinessProbe"] = readinessProbe()
	}
	manifest := deployment(namespace, name, object{},
		object{"containers": []object{container}, "terminationGracePeriodSeconds": 1})
	manifest["spec"].(object)["replicas"] = 1
	return manifest
}

// deleteDeployments deletes all Deployments in a namespace, and waits until their pods are gone.
func (b *bench) deleteDeployments(ctx context.Context, namespace string) error {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	err := b.kube.AppsV1().Deployments(namespace).DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{})
	if err != nil {
		return err
	}
	return testenv.Wait(ctx, func(ctx context.Context) error {
		pods, err := b.kube.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
		if err == nil && len(pods.Items) > 0 {
			err = fmt.Errorf("namespace %s still has %d pods", namespace, len(pods.Items))
		}
		return err
	})
}

// printContainers prints how many stages of each case succeeded, and how long those stages took.
func printContainers(w io.Writer, probed, unprobed, crashing *containerCase) {
	printHeader(w, "Container", "Stock succeeded", "Stock median", "Stock p90", "Agent succeeded", "Agent median",
		"Agent p90")
	for _, c := range []*containerCase{probed, unprobed, crashing} {
		cells := []string{c.title}
		for _, executions := range [][]orca.Execution{c.stock, c.agent} {
			var median, p90 string
			s := successfulDurations(executions, stageDuration)
			if len(s) > 0 {
				median, p90 = formatSeconds(s.median()), formatSeconds(s.p90())
			}
			cells = append(cells, fmt.Sprintf("%d of %d", len(s), len(executions)), median, p90)
		}
		printRow(w, cells...)
	}
	_, _ = fmt.Fprintln(w)
	printSpeedGoal(w, probed.stock, probed.agent)
	green := len(successfulDurations(crashing.agent, stageDuration))
	_, _ = fmt.Fprintf(w, "Agent stages that succeeded with a crashing container: %d of %d. Goal, none: %s.\n",
		green, len(crashing.agent), formatGoal(green == 0))
}
