package fleet

import (
	"context"
	"errors"
	"fmt"
	"net"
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
	return errors.Join(killErr, err, b.env.Start(ctx, "bridge", 1), b.measureMemory())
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
			err = b.awaitBalance(ctx)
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

// awaitBalance waits until the bridges have moved at least a third of the fleet to the second bridge.
func (b *bench) awaitBalance(ctx context.Context) error {
	return b.poll(ctx, setupTimeout, func(ctx context.Context) error {
		served, err := healthyAccounts(ctx, b.env.Bridges[1:])
		if err == nil && len(served) < b.accounts/3 {
			return fmt.Errorf("the second bridge caches only %d of %d accounts", len(served), b.accounts)
		}
		return err
	})
}

// advanceLoadBalancer skips a turn of the round robin. A starting agent connects twice, to enroll and for its session,
// so its session would otherwise always reach the same one of the two bridges.
func (b *bench) advanceLoadBalancer(ctx context.Context) error {
	connection, err := (&net.Dialer{}).DialContext(ctx, "tcp", b.env.Network.Address)
	if err != nil {
		return err
	}
	return connection.Close()
}
