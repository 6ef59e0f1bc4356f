package rollouts

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/health"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
	"github.com/fairlead/fairlead/testenv"
)

// This file makes the calls that the plugin makes for Orca's Deploy stage.

// The names of Orca's tasks, which are the last part of the execution header.
const (
	deployTask = "deployManifest"
	statusTask = "waitForManifestToStabilize"
)

// orcaPollInterval is how long Orca sleeps between two polls.
const orcaPollInterval = 5 * time.Second

type pluginClient struct {
	client clouddriverv1connect.ClouddriverServiceClient
	secret string
}

func newPluginClient(bridge testenv.Bridge) (*pluginClient, error) {
	secret, err := os.ReadFile(bridge.PluginSecretFile)
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 256, DisableCompression: true}}
	return &pluginClient{secret: strings.TrimSpace(string(secret)),
		client: clouddriverv1connect.NewClouddriverServiceClient(client, bridge.Plugin, connect.WithProtoJSON())}, err
}

func newRequest[T any](p *pluginClient, message *T) *connect.Request[T] {
	request := connect.NewRequest(message)
	request.Header().Set("Authorization", "Bearer "+p.secret)
	return request
}

func applyArguments() []string { return []string{"apply", "-o", "json", "-f", "-"} }

// deployToGroup runs one Deploy stage on a group: the rollout, and then the status reads until the Deployment is
// stable.
func (p *pluginClient) deployToGroup(ctx context.Context, group string) error {
	id := rand.Text()
	pollCtx, stopPolls := context.WithCancel(ctx)
	var polls sync.WaitGroup
	polls.Go(func() {
		for backoff.Sleep(pollCtx, orcaPollInterval) == nil {
			// A lost report pauses the rollout, which the measured time then shows.
			_, _ = p.client.ReportTaskPolls(pollCtx,
				newRequest(p, &clouddriverv1.ReportTaskPollsRequest{Tasks: []string{id}}))
		}
	})
	err := p.rollOut(ctx, group, id)
	stopPolls()
	polls.Wait()
	if err == nil {
		err = p.awaitStable(ctx, group, group, id)
	}
	if err != nil {
		return fmt.Errorf("deploy to %s: %w", group, err)
	}
	return nil
}

func (p *pluginClient) rollOut(ctx context.Context, group, id string) error {
	stream, err := p.client.Rollout(ctx, newRequest(p, &clouddriverv1.RolloutRequest{
		Id: id, Task: id, Account: group, Operation: "KubernetesDeployManifestOperation", User: "bench",
		Application: "shop", Execution: id + ":stage:" + deployTask,
		Commands: []*clouddriverv1.RolloutRequest_Command{
			{Arguments: applyArguments(), Stdin: deploymentManifest(group, newImage)},
		},
		Plans: []*clouddriverv1.RolloutRequest_Plan{{Commands: []uint32{0}}},
	}))
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	for stream.Receive() {
		if result := stream.Msg().GetResult(); result.GetError() != "" {
			return errors.New(result.GetError())
		} else if result != nil {
			return nil
		}
	}
	return cmp.Or(stream.Err(), io.ErrUnexpectedEOF)
}

// deployToAccount runs one Deploy stage on a single account: the apply, and then the status reads.
func (p *pluginClient) deployToAccount(ctx context.Context, account, image string) (t deployTime, err error) {
	const name = "single"
	id, start := rand.Text(), time.Now()
	if _, err := p.execute(ctx, &clouddriverv1.ExecuteRequest{Account: account, Execution: id + ":stage:" + deployTask,
		Arguments: applyArguments(), Stdin: deploymentManifest(name, image)}); err != nil {
		return t, err
	}
	t.applied = time.Since(start)
	err = p.awaitStable(ctx, account, name, id)
	t.stable = time.Since(start)
	return t, err
}

// deployTime is how long a deploy took until its apply returned, and until the Deployment was stable.
type deployTime struct{ applied, stable time.Duration }

// awaitStable reads a Deployment until it is healthy. Like the plugin, it asks for a hold after the first read.
func (p *pluginClient) awaitStable(ctx context.Context, account, name, execution string) error {
	for hold := time.Duration(0); ; hold = orcaPollInterval {
		output, err := p.execute(ctx, &clouddriverv1.ExecuteRequest{
			Account: account, Execution: execution + ":stage:" + statusTask,
			Arguments:   []string{"--namespace=" + namespace, "-o", "json", "get", "deployment", name},
			HealthCheck: &clouddriverv1.HealthCheck{HoldMs: uint32(hold.Milliseconds())},
		})
		var object map[string]any
		if err == nil {
			err = json.Unmarshal(output, &object)
		}
		if err != nil {
			return err
		}
		switch status := health.Check(object); status.State {
		case health.Healthy:
			return nil
		case health.Failed:
			return fmt.Errorf("account %s: Deployment %s failed: %s", account, name, status.Reason)
		}
	}
}

// execute runs one command, and returns its output if it succeeds.
func (p *pluginClient) execute(ctx context.Context, request *clouddriverv1.ExecuteRequest) (stdout []byte, err error) {
	stream, err := p.client.Execute(ctx, newRequest(p, request))
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }()
	var stderr []byte
	var exit *clouddriverv1.Exit
	for stream.Receive() {
		frame := stream.Msg()
		stdout, stderr = append(stdout, frame.GetStdout()...), append(stderr, frame.GetStderr()...)
		exit = cmp.Or(frame.GetExit(), exit)
	}
	switch {
	case exit == nil:
		return nil, cmp.Or(stream.Err(), io.ErrUnexpectedEOF)
	case exit.GetCode() != 0:
		return nil, fmt.Errorf("account %s: %v: %s", request.GetAccount(), request.GetArguments(), stderr)
	}
	return stdout, nil
}
