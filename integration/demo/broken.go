package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"connectrpc.com/connect"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
	"github.com/fairlead/fairlead/testenv"
)

const (
	brokenName      = "checkout"
	brokenFailAfter = "3s"
)

var errNotFailed = errors.New("the broken Deployment has not failed yet")

// showBrokenDeploy deploys a Deployment that cannot become ready, and prints the reason that a stage would fail with.
func (d *demo) showBrokenDeploy(ctx context.Context) error {
	account := d.env.Clusters[0].Account
	manifest, mistake := brokenDeployment(d.env.ClusterKind)
	d.printStep("broken", fmt.Sprintf("Deploying %q with %s, and the annotation fairlead.io/fail-after: %s", brokenName,
		mistake, brokenFailAfter))
	began := time.Now()
	if err := d.deploy(ctx, brokenName, manifest); err != nil {
		return err
	}

	readFailure := readFailureFromClouddriver
	if d.env.Clouddriver == nil {
		readFailure = readFailureFromBridge
	}
	var reason string
	if err := testenv.Wait(ctx, func(ctx context.Context) (err error) {
		reason, err = readFailure(ctx, d.env, account)
		return err
	}); err != nil {
		return err
	}
	d.printStep("reason", fmt.Sprintf("Failed after %s instead of at the 10-minute progress deadline:",
		formatDuration(time.Since(began))))
	for line := range strings.Lines(reason) {
		d.printStep("", "  "+strings.TrimSpace(line))
	}
	// Otherwise, a new user's first view of the console would be red.
	return d.kubectl(ctx, nil, "delete", "deployment", brokenName, "-n", namespace)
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

// readFailureFromClouddriver reads the status that Orca waits for, from Clouddriver or the plugin host.
func readFailureFromClouddriver(ctx context.Context, env *testenv.Env, account string) (reason string, err error) {
	var manifest struct {
		Status struct {
			Failed struct {
				State   bool
				Message string
			}
		}
	}
	err = env.REST().Get(ctx, "/manifests/"+account+"/"+namespace+"/deployment%20"+brokenName, &manifest)
	if err == nil && !manifest.Status.Failed.State {
		err = errNotFailed
	}
	return manifest.Status.Failed.Message, err
}

// readFailureFromBridge sends the request that the plugin sends when Orca waits for a manifest.
func readFailureFromBridge(ctx context.Context, env *testenv.Env, account string) (reason string, err error) {
	bridge := env.Bridges[0]
	secret, err := os.ReadFile(bridge.PluginSecretFile)
	if err != nil {
		return "", err
	}
	request := connect.NewRequest(&clouddriverv1.ExecuteRequest{
		Account: account, Arguments: []string{"--namespace=" + namespace, "-o", "json", "get", "deployment",
			brokenName},
		TimeoutMs: 30_000, HealthCheck: &clouddriverv1.HealthCheck{HoldMs: 5_000},
	})
	request.Header().Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
	client := clouddriverv1connect.NewClouddriverServiceClient(http.DefaultClient, bridge.Plugin,
		connect.WithProtoJSON())
	stream, err := client.Execute(ctx, request)
	if err != nil {
		return "", err
	}
	defer func() { _ = stream.Close() }()
	for stream.Receive() {
		if health := stream.Msg().GetExit().GetHealth(); health.GetState() == clouddriverv1.Health_STATE_FAILED {
			return health.GetReason(), nil
		}
	}
	return "", errors.Join(errNotFailed, stream.Err())
}
