package operations

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/testing/scenario"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
	"github.com/fairlead/fairlead/testenv"
)

const (
	manifestFormat = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s, namespace: default}\ndata: {n: \"%d\"}\n"
	// stockCallers is the number of concurrent kubectl processes. More are not faster on a few cores, and each needs 60
	// MB.
	stockCallers = 8
)

// caller sends commands to a bridge in the same way as the Clouddriver plugin.
type caller struct {
	client clouddriverv1connect.ClouddriverServiceClient
	secret string
}

func (b *bench) newCaller() (*caller, error) {
	bridge := b.env.Bridges[0]
	secret, err := os.ReadFile(bridge.PluginSecretFile)
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 4096}}
	return &caller{client: clouddriverv1connect.NewClouddriverServiceClient(client, bridge.Plugin,
		connect.WithProtoJSON()), secret: strings.TrimSpace(string(secret))}, nil
}

// execute runs one command. It returns an error unless the exit code is 0.
func (c *caller) execute(ctx context.Context, account, stdin string, argv ...string) error {
	request := connect.NewRequest(&clouddriverv1.ExecuteRequest{
		Account:   account,
		Arguments: argv,
		Stdin:     []byte(stdin),
		TimeoutMs: 120_000,
	})
	request.Header().Set("Authorization", "Bearer "+c.secret)
	stream, err := c.client.Execute(ctx, request)
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	var stderr bytes.Buffer
	for stream.Receive() {
		stderr.Write(stream.Msg().GetStderr())
		if e := stream.Msg().GetExit(); e != nil {
			if e.GetCode() != 0 {
				return fmt.Errorf("account %s: %v: exit %d: %s", account, argv, e.GetCode(), stderr.String())
			}
			return nil
		}
	}
	return errors.Join(stream.Err(), io.ErrUnexpectedEOF)
}

// nthOperation returns a caller's nth command. The commands alternate between applying and reading the caller's own
// resource.
func nthOperation(name string, n int) (stdin string, argv []string) {
	if n%2 == 0 {
		return fmt.Sprintf(manifestFormat, name, n), []string{"apply", "-o", "json", "-f", "-"}
	}
	return "", []string{"--namespace=default", "-o", "json", "get", "configmap", name}
}

// awaitAgent waits until the agent can run operations.
func (b *bench) awaitAgent(ctx context.Context) error {
	c, err := b.newCaller()
	if err != nil {
		return err
	}
	return testenv.Wait(ctx, func(ctx context.Context) error { return c.warmUp(ctx, b.env.Clusters[0].Account) })
}

// warmUp makes an agent load what it caches from its API server; a second apply needs the kind's schema. Without it,
// fifty agents that load schemas at the same time would dominate the measurement.
func (c *caller) warmUp(ctx context.Context, account string) error {
	for n := range 3 {
		stdin, argv := nthOperation("warm", 2*n)
		if err := c.execute(ctx, account, stdin, argv...); err != nil {
			return err
		}
	}
	return nil
}

// runCallers runs concurrent callers for the configured number of rounds. It returns the sorted latencies and the total
// elapsed time.
func (b *bench) runCallers(ctx context.Context, accounts []string, callers int,
	op func(ctx context.Context, account, name string, n int) error) ([]time.Duration, time.Duration, error) {
	g, ctx := errgroup.WithContext(ctx)
	var mu sync.Mutex
	var took []time.Duration
	began := time.Now()
	for i := range callers {
		g.Go(func() error {
			for n := range b.rounds {
				start := time.Now()
				if err := op(ctx, accounts[i%len(accounts)], fmt.Sprint("load-", i), n); err != nil {
					return err
				}
				mu.Lock()
				took = append(took, time.Since(start))
				mu.Unlock()
			}
			return nil
		})
	}
	err := g.Wait()
	slices.Sort(took)
	return took, time.Since(began), err
}

func quantile(sorted []time.Duration, q float64) time.Duration {
	return sorted[min(int(float64(len(sorted))*q), len(sorted)-1)].Round(100 * time.Microsecond)
}

// measureThroughput compares the throughput of many callers with that of kubectl processes on the same machine.
func (b *bench) measureThroughput(ctx context.Context, dir string) error {
	c, err := b.newCaller()
	if err != nil {
		return err
	}
	viaBridge := func(ctx context.Context, account, name string, n int) error {
		stdin, argv := nthOperation(name, n)
		return c.execute(ctx, account, stdin, argv...)
	}
	fmt.Print("\n| callers | operations | errors | operations/s | against kubectl | p50 | p99 | against an even wait " +
		"| bridge | agent |\n|---|---|---|---|---|---|---|---|---|---|\n")
	stock, err := b.measureKubectl(ctx)
	if err != nil {
		return err
	}
	row := func(what string, accounts []string, callers int, agent int) error {
		took, elapsed, err := b.runCallers(ctx, accounts, callers, viaBridge)
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		rate := float64(len(took)) / elapsed.Seconds()
		// the latency if callers were served strictly in order (Little's law)
		fairLatency := float64(callers) / rate
		fmt.Printf("| %s | %d | 0 | %.0f | %.1f× | %s | %s | %.1f× | %s | %s |\n", what, len(took), rate, rate/stock,
			quantile(took, .5), quantile(took, .99), quantile(took, .99).Seconds()/fairLatency,
			scenario.ResidentMemory(b.env.Bridges[0].PID), scenario.ResidentMemory(agent))
		return nil
	}
	if err := row("200 on one agent", []string{b.env.Clusters[0].Account}, 200, b.env.Agents[0].PID); err != nil {
		return err
	}
	accounts, end, err := b.startFleet(ctx, dir)
	defer end()
	if err != nil {
		return err
	}
	return row(fmt.Sprintf("%d over %d agents", 40*len(accounts), len(accounts)), accounts, 40*len(accounts),
		b.fleetPIDs[0])
}

// measureKubectl runs the same operations with one kubectl process each, like the built-in provider, and returns the
// operations per second.
func (b *bench) measureKubectl(ctx context.Context) (float64, error) {
	limit := make(chan struct{}, stockCallers)
	g, ctx := errgroup.WithContext(ctx)
	began := time.Now()
	for i := range b.kubectlRuns / 2 {
		g.Go(func() error {
			limit <- struct{}{}
			defer func() { <-limit }()
			for n := range 2 {
				stdin, argv := nthOperation(fmt.Sprint("stock-", i), n)
				cmd := exec.CommandContext(ctx, b.env.Kubectl,
					append([]string{"--kubeconfig=" + b.env.Clusters[0].Kubeconfig}, argv...)...)
				cmd.Stdin = strings.NewReader(stdin)
				if out, err := cmd.CombinedOutput(); err != nil {
					return fmt.Errorf("kubectl %v: %w: %s", argv, err, out)
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return 0, err
	}
	rate := float64(b.kubectlRuns/2*2) / time.Since(began).Seconds()
	fmt.Printf("| kubectl, %d processes at once | %d | 0 | %.1f | 1× | | | | | |\n", stockCallers, b.kubectlRuns/2*2, rate)
	return rate, nil
}
