package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

const (
	brokenName      = "checkout"
	brokenFailAfter = "3s"
)

// runBrokenDeploy deploys a Deployment that cannot become ready, and returns the failed execution.
func (d *demo) runBrokenDeploy(ctx context.Context) (*orca.Execution, error) {
	account := d.env.Clusters[0].Account
	manifest, _ := brokenDeployment(d.env.ClusterKind)
	execution, err := d.orca.Run(ctx, brokenName, orca.DeployStage(account, brokenName, manifest))
	if err != nil {
		return nil, err
	}
	if execution.Status == orca.Succeeded {
		return nil, errors.New("the deploy of a broken Deployment succeeded")
	}

	// Otherwise, a new user's first view of the console would be red.
	_, err = scenario.RunCLI(ctx, d.env, d.cli, nil, "kubectl", account, "--", "delete", "deployment", brokenName, "-n",
		namespace)
	return execution, err
}

// printBrokenDeploy prints the error that Deck shows for the result of runBrokenDeploy.
func (d *demo) printBrokenDeploy(execution *orca.Execution) {
	_, mistake := brokenDeployment(d.env.ClusterKind)
	fmt.Fprintln(d.out)
	d.printStep("broken", fmt.Sprintf("Deployed %q with %s, and the annotation fairlead.io/fail-after: %s", brokenName,
		mistake, brokenFailAfter))
	d.printStep("reason", fmt.Sprintf("The stage failed after %s instead of at the 10-minute progress deadline:",
		formatDuration(execution.Stage(0).Duration())))
	d.printIndented(execution.ErrorText())
}

// brokenDeployment returns a Deployment that fails in the given kind of cluster, and a description of its mistake.
func brokenDeployment(clusterKind string) (manifest map[string]any, mistake string) {
	container := map[string]any{"name": "web", "image": "example.com/checkout:missing"}
	pod, labels := map[string]any{"containers": []any{container}}, map[string]any{"app": brokenName}
	mistake = "an image that does not exist"
	if clusterKind == testenv.FullCluster { // Its nodes can be simulated by kwok, which runs every image.
		container["image"], pod["nodeSelector"] = "example.com/checkout:1", map[string]any{"disk": "fast"}
		mistake = "a node selector that matches no node"
	}
	return map[string]any{
		"apiVersion": "apps/v1", "kind": "Deployment",
		"metadata": map[string]any{
			"name": brokenName, "namespace": namespace,
			"annotations": map[string]any{"fairlead.io/fail-after": brokenFailAfter},
		},
		"spec": map[string]any{
			"selector": map[string]any{"matchLabels": labels},
			"template": map[string]any{"metadata": map[string]any{"labels": labels}, "spec": pod},
		},
	}, mistake
}
