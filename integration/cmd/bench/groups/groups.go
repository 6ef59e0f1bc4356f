// Package groups compares one stage that deploys to many clusters with one stage for each cluster, using the same
// Clouddriver, bridge and agent. The clusters are embedded in this process.
package groups

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/embedded"
)

const (
	groupName = "everywhere"
	// maxConcurrentStages keeps the load within the capacity of Clouddriver's database. With two hundred concurrent
	// stages, some fail.
	maxConcurrentStages = 20
)

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) (err error) {
	flags := flag.NewFlagSet("bench groups", flag.ExitOnError)
	version := flags.String("clouddriver", testenv.DefaultClouddriver, "version of Clouddriver")
	clusters := flags.Int("clusters", 200, "clusters of the group")
	rounds := flags.Int("rounds", 3, "deploys of each kind")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "fairlead-bench-")
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	var served errgroup.Group
	defer func() {
		stop()
		err = errors.Join(err, served.Wait())
	}()
	accounts := make([]any, *clusters)
	for i := range accounts {
		kubeconfig := filepath.Join(dir, fmt.Sprintf("kubeconfig-%03d", i))
		if err := startCluster(running, &served, kubeconfig); err != nil {
			return err
		}
		accounts[i] = map[string]any{"name": fmt.Sprintf("shop-%03d", i), "kubeconfigFile": kubeconfig}
	}
	env, err := testenv.Up(ctx, testenv.Options{
		Dir: filepath.Join(dir, "env"), Clouddriver: *version, WithoutCluster: true, DiesWithParent: true,
		Progress: os.Stderr,
		ConfigureAgent: func(config map[string]any) {
			config["kubernetes"].(map[string]any)["accounts"] = accounts
		},
		ConfigureBridge: func(config map[string]any) {
			config["accounts"] = map[string]any{"groups": []any{map[string]any{"name": groupName,
				"accounts": []any{"shop-*"}, "waves": []any{map[string]any{"size": 1, "soak": "0s"}, "10%"}}}}
		},
	})
	if err != nil {
		return err
	}
	err = measure(ctx, env.REST(), accounts, *rounds)
	if err = errors.Join(err, env.Down(context.WithoutCancel(ctx))); err != nil {
		fmt.Fprintln(os.Stderr, "logs are in", filepath.Join(dir, "env", "logs"))
		return err
	}
	return os.RemoveAll(dir)
}

// startCluster starts a cluster that runs until ctx is done, and writes its kubeconfig.
func startCluster(ctx context.Context, all *errgroup.Group, kubeconfig string) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	cluster, err := embedded.New(listener.Addr().String())
	if err != nil {
		return err
	}
	all.Go(func() error { return cluster.Run(ctx, listener) })
	content, err := cluster.Kubeconfig()
	if err != nil {
		return err
	}
	return os.WriteFile(kubeconfig, content, 0o600)
}

// measure deploys to all clusters, both with a single stage and with one stage for each cluster.
func measure(ctx context.Context, rest *testenv.REST, accounts []any, rounds int) error {
	if err := testenv.Wait(ctx, func(ctx context.Context) error {
		names, err := rest.Accounts(ctx)
		if err == nil && len(names) < len(accounts)+1 {
			err = fmt.Errorf("%d accounts are in Clouddriver", len(names))
		}
		return err
	}); err != nil {
		return err
	}
	sheet := &figure.Report{Figure: "groups"}
	var groupTotal, perClusterTotal time.Duration
	for round := range rounds + 1 {
		began := time.Now()
		if err := deploy(ctx, rest, groupName, round); err != nil {
			return err
		}
		groupTime := time.Since(began)
		began = time.Now()
		stages, ctx := errgroup.WithContext(ctx)
		stages.SetLimit(maxConcurrentStages)
		for _, a := range accounts {
			stages.Go(func() error { return deploy(ctx, rest, a.(map[string]any)["name"].(string), round) })
		}
		if err := stages.Wait(); err != nil {
			return err
		}
		if round > 0 { // the first round is a warm-up
			groupTotal, perClusterTotal = groupTotal+groupTime, perClusterTotal+time.Since(began)
		}
	}
	n := time.Duration(rounds)
	sheet.Record(figure.Measurement{Description: fmt.Sprintf("one stage for %d clusters, beside a stage for each, 20 at a time", len(accounts)),
		Value: (groupTotal / n).Seconds(), Unit: "s", Baseline: (perClusterTotal / n).Seconds()})
	sheet.PrintTable("One stage, many clusters")
	return nil
}

// deploy deploys a changed ConfigMap to the account.
func deploy(ctx context.Context, rest *testenv.REST, account string, round int) error {
	task, _, err := rest.Run(ctx, testenv.Deploy(account, "shop", map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap",
		"metadata": map[string]any{"name": "settings-of-" + account, "namespace": "default",
			"annotations": map[string]any{"strategy.spinnaker.io/versioned": "false"}},
		"data": map[string]any{"round": fmt.Sprint(round)},
	}))
	if err == nil && task.Status.Failed {
		err = fmt.Errorf("account %s: %s", account, task.Status.Status)
	}
	return err
}
