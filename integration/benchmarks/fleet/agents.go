package fleet

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/stubs"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// watchCheckInterval keeps the watch checks of real agents out of the measurements. A check lists every resource, with
// CPU time that real clusters do not share with Spinnaker.
const watchCheckInterval = 30 * time.Minute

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
			"watchCheckSeconds": int(watchCheckInterval.Seconds())}
	}, "GOMAXPROCS=1")
}

// stopStubs kills the stub agents. Their rows remain, so later reads have the CPUs to themselves.
func (b *bench) stopStubs(context.Context) error {
	b.isDisconnected = true
	return b.stubs.Stop()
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
