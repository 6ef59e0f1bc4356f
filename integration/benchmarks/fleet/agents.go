package fleet

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/stubs"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// startAgents starts a stub agent for each cluster or, with -agents, real agents that share the clusters.
func (b *bench) startAgents(ctx context.Context, added []*fakekube.Cluster) error {
	if b.agents == 0 {
		return b.stubs.Join(ctx, added)
	}
	accounts, err := b.defineAccounts(added)
	if err != nil {
		return err
	}

	accountsPerAgent := (b.accounts + b.agents - 1) / b.agents
	accountsPerBridge := max(len(accounts)/len(b.env.Bridges), 1)
	for chunk := range slices.Chunk(accounts, min(accountsPerAgent, accountsPerBridge)) {
		if err := b.advanceLoadBalancer(ctx); err != nil {
			return err
		}
		if _, err := b.startAgent(ctx, b.env.Network.Address, chunk, b.fields); err != nil {
			b.Logf("an agent is not ready: %v", err) // The next wait fails unless the agent is only slow.
		}
	}
	return ctx.Err()
}

// defineAccounts prepares clusters for a real agent, and returns the accounts for its configuration.
func (b *bench) defineAccounts(added []*fakekube.Cluster) (accounts []any, err error) {
	for _, cluster := range added {
		if err := stubs.DefineCRDs(cluster); err != nil {
			return nil, err
		}
		file := filepath.Join(b.dir, cluster.Name+".kubeconfig")
		if err := setup.WriteKubeconfig(cluster, file); err != nil {
			return nil, err
		}
		accounts = append(accounts,
			object{"name": cluster.Name, "kubeconfigFile": file, "permissions": testenv.DefaultPermissions()})
	}
	return accounts, nil
}

// startAgent starts a real agent, and returns its index in the environment.
func (b *bench) startAgent(ctx context.Context, address string, accounts []any, fields cachefields.Mode) (int, error) {
	// With more than one thread, the schedulers of the agents spin on the same few cores.
	return b.env.JoinConfiguredAgent(ctx, func(config object) {
		config["clouddriver"].(object)["grpc"] = address
		config["kubernetes"] = object{"accounts": accounts, "cacheFields": fields,
			"watchCheckSeconds": int(b.watchCheckInterval.Seconds())}
	}, "GOMAXPROCS=1")
}

// stopAgents kills the agents of the fake clusters. Their rows remain, so later reads have the CPUs to themselves.
func (b *bench) stopAgents(ctx context.Context) error {
	if b.isDisconnected {
		return nil
	}
	b.isDisconnected = true
	errs := []error{b.stubs.Stop()}
	for n := 1; n < len(b.env.Agents); n++ {
		errs = append(errs, b.env.Stop(ctx, "agent", n, true))
	}
	return errors.Join(errs...)
}

// awaitDisconnected waits until only the account of the pipelines is healthy.
func (b *bench) awaitDisconnected(ctx context.Context) error {
	return b.poll(ctx, setupTimeout, func(ctx context.Context) error {
		healthy, err := healthyAccounts(ctx, b.env.Bridges)
		if len(healthy) > 1 {
			return fmt.Errorf("%d accounts are still healthy", len(healthy))
		}
		return err
	})
}
