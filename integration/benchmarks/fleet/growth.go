package fleet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// A step starts at least minAgentsPerStep agents, so that both bridges have accounts in a small fleet.
const (
	defaultAccountsPerAgent = 100
	minAgentsPerStep        = 2
)

// maxSyncingAccounts is how many accounts are added at a time. All fakes share one process, and their requests time out
// if many more agents compete with it for the CPUs.
const maxSyncingAccounts = 200

// grow adds accounts until the fleet has the given size, and measures their first sync.
func (b *bench) grow(ctx context.Context, size int) error {
	resources := b.clusters.resources
	accounts, err := b.addClusters(b.clusters, size)
	if err != nil {
		return err
	}
	resources = b.clusters.resources - resources
	b.Logf("adding %d accounts, for a total of %d resources", len(accounts), b.clusters.resources)
	began, recordCPU := time.Now(), b.trackCPU("first sync")
	remaining := len(accounts)
	for batch := range slices.Chunk(accounts, maxSyncingAccounts) {
		if err := b.startAgents(ctx, batch); err != nil {
			return err
		}
		remaining -= len(batch)
		if err := b.awaitHealthyCount(ctx, b.env.Bridges, len(b.accountNames())-remaining); err != nil {
			return err
		}
		b.Logf("%d accounts are cached", size-remaining)
	}
	b.record(fmt.Sprintf("first sync of %d more accounts, up to %d at a time", len(accounts), maxSyncingAccounts),
		time.Since(began).Seconds(), "s")
	b.record("first sync rate", float64(resources)/time.Since(began).Seconds(), "resources/s")
	recordCPU()
	if err := b.awaitAccounts(ctx, b.env.Fiat.REST(testenv.DeveloperUser),
		"/authorize/"+testenv.DeveloperUser+"/accounts"); err != nil {
		return errors.Join(err, b.recordFiatSyncs(began))
	}
	b.record("onboarding, until Fiat also grants all accounts", time.Since(began).Seconds(), "s")
	return b.recordFiatSyncs(began)
}

// addClusters adds clusters until c has the given size, and returns their accounts.
func (b *bench) addClusters(c *clusters, size int) (accounts []any, err error) {
	for len(c.names) < size {
		cluster, err := c.add()
		if err != nil {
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

func (b *bench) startAgent(ctx context.Context, address string, accounts []any, fields cachefields.Mode) (int, error) {
	// With more than one thread, the schedulers of dozens of agents spin on the same few cores.
	return b.env.JoinConfiguredAgent(ctx, func(config object) {
		config["clouddriver"].(object)["grpc"] = address
		config["kubernetes"] = object{"accounts": accounts, "cacheFields": fields,
			"watchCheckSeconds": int(b.watchCheckInterval.Seconds())}
	}, "GOMAXPROCS=1")
}

func (b *bench) startAgents(ctx context.Context, accounts []any) error {
	for chunk := range slices.Chunk(accounts, min(b.accountsPerAgent(), max(len(accounts)/minAgentsPerStep, 1))) {
		if err := b.advanceLoadBalancer(ctx); err != nil {
			return err
		}
		if _, err := b.startAgent(ctx, b.env.Network.Address, chunk, b.fields); ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			b.Logf("an agent is not ready: %v", err) // The next wait fails unless the agent is only slow.
		}
	}
	return nil
}

// advanceLoadBalancer skips a turn of the round robin. A starting agent connects twice, to enroll and for its session,
// so all sessions would otherwise reach the same one of the two bridges.
func (b *bench) advanceLoadBalancer(ctx context.Context) error {
	connection, err := (&net.Dialer{}).DialContext(ctx, "tcp", b.env.Network.Address)
	if err != nil {
		return err
	}
	return connection.Close()
}

// accountNames returns the names of all accounts, including the target of the pipelines.
func (b *bench) accountNames() []string {
	return append([]string{b.env.Clusters[0].Account}, b.clusters.names...)
}

// awaitAccounts waits until the list at path has an item for each account.
func (b *bench) awaitAccounts(ctx context.Context, client *testenv.REST, path string) error {
	return b.poll(ctx, setupTimeout, func(ctx context.Context) error {
		_, err := b.accountsRequest(path).send(ctx, client)
		return err
	})
}

// awaitHealthy waits until every account is healthy and cached by one of the bridges.
func (b *bench) awaitHealthy(ctx context.Context, bridges []testenv.Bridge) error {
	return b.awaitHealthyCount(ctx, bridges, len(b.accountNames()))
}

func (b *bench) awaitHealthyCount(ctx context.Context, bridges []testenv.Bridge, want int) error {
	return b.poll(ctx, setupTimeout+time.Duration(want)*time.Second, func(ctx context.Context) error {
		healthy, err := healthyAccounts(ctx, bridges)
		if err == nil && len(healthy) != want {
			err = fmt.Errorf("%d of %d accounts are healthy and cached", len(healthy), want)
		}
		return err
	})
}

// healthyAccounts returns the healthy accounts whose kinds are all in sync on one of the bridges. A bridge lists kinds
// only for the accounts that it caches.
func healthyAccounts(ctx context.Context, bridges []testenv.Bridge) (map[string]bool, error) {
	healthy := map[string]bool{}
	for _, bridge := range bridges {
		admin, err := bridge.AdminClient()
		if err != nil {
			return nil, err
		}
		list, err := admin.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
		if err != nil {
			return nil, err
		}
		for _, a := range list.Msg.GetAccounts() {
			isMissing := func(kind cats.Type) bool { return !slices.Contains(a.GetKindsLive(), string(kind)) }
			if a.GetHealth() == "healthy" && len(a.GetKindsPending()) == 0 &&
				!slices.ContainsFunc(cats.DefaultTypes(), isMissing) {
				healthy[a.GetName()] = true
			}
		}
	}
	return healthy, nil
}

// poll calls check until it succeeds, rarely enough to add little load, and logs the progress of a long wait.
func (b *bench) poll(ctx context.Context, timeout time.Duration, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	began, logged := time.Now(), time.Now()
	for {
		checkedAt := time.Now()
		err := check(ctx)
		if err == nil {
			return nil
		}
		if time.Since(logged) > 30*time.Second {
			b.Logf("waiting: %v", err)
			logged = time.Now()
		}
		delay := max(time.Since(began)/20, 4*time.Since(checkedAt), time.Second/2)
		if stopped := backoff.Sleep(ctx, min(delay, 5*time.Second)); stopped != nil {
			return fmt.Errorf("%w: %w", stopped, err)
		}
	}
}
