package hub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/wake"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	maxConcurrentDeploys = 32
	// maxFailoverPeriod is the goal for the accounts of a killed bridge.
	maxFailoverPeriod = time.Minute
	recoveryTimeout   = 10 * time.Minute
	// disconnectDelay lets the stubs notice a kill. It equals the agents' longest random delay before they reconnect.
	disconnectDelay = 5 * time.Second
	// minDisconnectedAccounts is 80% of a bridge's share. A bridge that has just started can have fewer agents.
	minDisconnectedAccounts = goalAgents / goalBridges * 4 / 5
)

// measureBridgeKill kills the last bridge, and starts it again after all accounts have deployed through the others.
func (b *bench) measureBridgeKill(ctx context.Context) error {
	i := b.fleet
	victim := len(i.clients) - 1
	if victim == 0 {
		return errors.New("this phase needs at least two bridges")
	}
	if err := i.settle(ctx, b.settleDelay); err != nil {
		return err
	}
	affected, err := i.listAccountsOf(ctx, victim)
	if err != nil {
		return err
	}

	began := time.Now()
	if err := i.env.Stop(ctx, "bridge", victim, true); err != nil {
		return err
	}
	survivors := i.clients[:victim]
	err = i.measureRecovery(ctx, survivors, affected, began, maxFailoverPeriod)
	if err == nil {
		err = i.measureDeployPass(ctx, survivors)
	}
	startErr := i.env.Start(ctx, "bridge", victim)
	i.changedAt = time.Now()
	return errors.Join(err, startErr)
}

// listAccountsOf returns the accounts whose agents are connected to the nth bridge.
func (i *installation) listAccountsOf(ctx context.Context, n int) (accounts []string, err error) {
	admin, err := i.env.Bridges[n].AdminClient()
	if err != nil {
		return nil, err
	}
	list, err := admin.ListAgents(ctx, connect.NewRequest(&adminv1.ListAgentsRequest{}))
	if err != nil {
		return nil, err
	}
	for _, agent := range list.Msg.GetAgents() {
		if agent.GetBridge() == bridgeName(n) {
			accounts = append(accounts, agent.GetAccounts()...)
		}
	}
	if len(accounts) == 0 {
		return nil, fmt.Errorf("%s has no agents", bridgeName(n))
	}
	return accounts, nil
}

// measureRestart kills all bridges and starts them at the same time, with another binary if program is set.
func (b *bench) measureRestart(ctx context.Context, program string) error {
	i := b.fleet
	if program != "" {
		if err := i.replaceProgram(testenv.BridgeProgram, program); err != nil {
			return err
		}
	}

	began := time.Now()
	if err := i.restartBridges(ctx); err != nil {
		return err
	}
	b.record("time until all bridges are ready", time.Since(began).Seconds(), "s")

	finishProfiles := i.profileActivity(ctx)
	err := i.measureRecovery(ctx, i.clients, i.accounts, began, recoveryTimeout)
	return errors.Join(err, finishProfiles())
}

// restartBridges kills all bridges, and starts them at the same time.
func (i *installation) restartBridges(ctx context.Context) error {
	if err := i.forEachBridge(func(n int) error { return i.env.Stop(ctx, "bridge", n, true) }); err != nil {
		return err
	}
	err := i.forEachBridge(func(n int) error { return i.env.Start(ctx, "bridge", n) })
	i.changedAt = time.Now()
	return err
}

func (i *installation) forEachBridge(run func(n int) error) error {
	var group errgroup.Group
	for n := range i.clients {
		group.Go(func() error { return run(n) })
	}
	return group.Wait()
}

// measureRecovery records the time from began until each of the accounts has deployed.
func (i *installation) measureRecovery(ctx context.Context, clients []*bridgeClient, accounts []string,
	began time.Time, goal time.Duration) error {
	cpuBefore := i.readCPU()
	if err := backoff.Sleep(ctx, disconnectDelay); err != nil {
		return err
	}
	failures, err := i.awaitDeploys(ctx, clients, accounts)
	if err != nil {
		return err
	}
	i.changedAt = time.Now()
	hasGoal := i.bench.hasGoalFleet() && len(accounts) >= minDisconnectedAccounts
	description := fmt.Sprintf("time until all %d disconnected accounts have deployed", len(accounts))
	i.bench.recordGoal(hasGoal, atMost(description, time.Since(began).Seconds(), goal.Seconds(), "s"))
	i.bench.record("deploys that failed and were repeated", float64(failures), "")

	cpu := i.readCPU()
	i.bench.record("CPU time of the bridges", cpu.bridges-cpuBefore.bridges, "s")
	i.bench.record("CPU time of the database", cpu.database-cpuBefore.database, "s")
	i.bench.record("CPU time of the generator", cpu.generator-cpuBefore.generator, "s")
	return nil
}

// measureDeployPass deploys to every account of a connected fleet, which shows the cost of the verification itself.
func (i *installation) measureDeployPass(ctx context.Context, clients []*bridgeClient) error {
	began := time.Now()
	failures, err := i.awaitDeploys(ctx, clients, i.accounts)
	if err != nil {
		return err
	}
	i.bench.record(fmt.Sprintf("time to deploy to all %d accounts afterward", len(i.accounts)),
		time.Since(began).Seconds(), "s")
	i.bench.record("deploys that failed afterward", float64(failures), "")
	return nil
}

// awaitDeploys deploys to each account once its agent is connected, and retries until all have succeeded.
func (i *installation) awaitDeploys(ctx context.Context, clients []*bridgeClient,
	accounts []string) (failures int, err error) {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	pending := map[string]bool{}
	for _, account := range accounts {
		pending[account] = true
	}
	loggedAt := time.Now()
	for range wake.Every(ctx, time.Second/2) {
		connected, err := i.generator.ListConnected(ctx)
		if err := errors.Join(err, i.checkOOMKills()); err != nil {
			return failures, fmt.Errorf("%d accounts have not deployed: %w", len(pending), err)
		}
		if time.Since(loggedAt) > 10*time.Second {
			i.bench.Logf("%d agents are connected, and %d accounts have not deployed", len(connected), len(pending))
			loggedAt = time.Now()
		}

		ready := slices.DeleteFunc(connected, func(account string) bool { return !pending[account] })
		deployed := i.deployToEach(ctx, clients, ready)
		failures += len(ready) - len(deployed)
		for _, account := range deployed {
			delete(pending, account)
		}
		if len(pending) == 0 {
			return failures, nil
		}
	}
	return failures, fmt.Errorf("%d accounts have not deployed: %w", len(pending), ctx.Err())
}

// deployToEach deploys through the bridges in turn, as Orca does. It returns the accounts that succeeded.
func (i *installation) deployToEach(ctx context.Context, clients []*bridgeClient,
	accounts []string) (deployed []string) {
	var mu sync.Mutex
	var group errgroup.Group
	group.SetLimit(maxConcurrentDeploys)
	for n, account := range accounts {
		group.Go(func() error {
			if err := clients[n%len(clients)].deploy(ctx, account); err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			deployed = append(deployed, account)
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		i.bench.Logf("%d deploys failed; the first: %v", len(accounts)-len(deployed), err)
	}
	return deployed
}
