package fleet

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
)

// killDelay is how long pipelines run before the kill, and after the recovery.
const killDelay = 3 * time.Second

// measureBridgeKill kills the bridge that has no Clouddriver, while it serves the account of the pipelines.
func (b *bench) measureBridgeKill(ctx context.Context) error {
	b.results.killStages = stageResults{}
	gate, err := b.logIn(ctx)
	if err != nil {
		return err
	}
	affected, err := b.prepareKill(ctx)
	if err != nil {
		return err
	}
	finish := b.startPipelines(ctx, gate, 2*concurrentPipelines)
	killErr := b.killBridge(ctx, affected)
	stages := finish()
	if killErr == nil {
		b.results.killStages = stages
	}
	_, err = b.recordStages(stages)
	return errors.Join(killErr, err, b.env.Start(ctx, "bridge", 1))
}

func (b *bench) killBridge(ctx context.Context, affected int) error {
	if err := backoff.Sleep(ctx, killDelay); err != nil {
		return err
	}
	began, recordCPU := time.Now(), b.trackCPU("recovery")
	if err := b.env.Stop(ctx, "bridge", 1, true); err != nil {
		return err
	}
	if err := b.awaitHealthy(ctx, b.env.Bridges[:1]); err != nil {
		return err
	}
	b.record(fmt.Sprintf("recovery of %d accounts, until all are healthy and cached", affected),
		time.Since(began).Seconds(), "s")
	recordCPU()
	return backoff.Sleep(ctx, killDelay)
}

// prepareKill reconnects agents until the second bridge serves the account of the pipelines and at least a third of
// the fleet. It returns the number of that bridge's accounts.
func (b *bench) prepareKill(ctx context.Context) (int, error) {
	const maxAttempts = 12
	for range maxAttempts {
		if err := b.awaitHealthy(ctx, b.env.Bridges); err != nil {
			return 0, err
		}
		served, err := healthyAccounts(ctx, b.env.Bridges[1:])
		switch {
		case err != nil:
		case len(served) < b.accounts/3:
			err = b.rebalanceAgents(ctx)
		case !served[b.env.Clusters[0].Account]:
			err = errors.Join(b.advanceLoadBalancer(ctx), b.env.Restart(ctx, "agent", 0, false))
		default:
			return len(served), nil
		}
		if err != nil {
			return 0, err
		}
	}
	return 0, fmt.Errorf("the agents did not move to the second bridge in %d attempts", maxAttempts)
}

// rebalanceAgents makes all agents reconnect through the load balancer.
func (b *bench) rebalanceAgents(ctx context.Context) error {
	if err := b.env.ResetNetwork(ctx); err != nil {
		return err
	}
	if err := backoff.Sleep(ctx, time.Second); err != nil { // The bridges must notice the reset first.
		return err
	}
	return b.awaitHealthy(ctx, b.env.Bridges)
}

// stopAgents kills the agents of the fake clusters. Their rows remain, so later reads have the CPUs to themselves.
func (b *bench) stopAgents(ctx context.Context) error {
	b.isDisconnected = true
	var errs []error
	for n := 1; n < len(b.env.Agents); n++ {
		errs = append(errs, b.env.Stop(ctx, "agent", n, true))
	}
	return errors.Join(errs...)
}
