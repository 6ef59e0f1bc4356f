package failover

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// soakHours is the number of simulated hours in a soak. Each hour has one fault.
const soakHours = 24

// fault is the disruption that is injected in one hour of the soak.
type fault struct {
	description string
	inject      func(context.Context, *bench) error
}

// soakFaults never affect bridge 0, which runs for the whole soak and therefore reveals leaks.
var soakFaults = []fault{
	{"a bridge is killed, as when it is out of memory", func(ctx context.Context, b *bench) error {
		return b.restart(ctx, "bridge", 1+rand.IntN(2), true)
	}},
	{"a bridge is upgraded", func(ctx context.Context, b *bench) error {
		return b.restart(ctx, "bridge", 1+rand.IntN(2), false)
	}},
	{"the network flaps", func(ctx context.Context, b *bench) error {
		for n := range 5 {
			if err := b.flap(ctx, n%2 == 1); err != nil {
				return err
			}
			if err := backoff.Sleep(ctx, time.Second+randomDuration(2*time.Second)); err != nil {
				return err
			}
		}
		return nil
	}},
	{"the database takes no writes, as when its disk is full", func(ctx context.Context, b *bench) error {
		if _, err := b.db.ExecContext(ctx, "SET GLOBAL read_only = 1"); err != nil {
			return err
		}
		err := backoff.Sleep(ctx, 10*time.Second)
		_, restoreErr := b.db.ExecContext(context.WithoutCancel(ctx), "SET GLOBAL read_only = 0")
		return errors.Join(err, restoreErr)
	}},
	{"the database is killed", func(ctx context.Context, b *bench) error { return b.restart(ctx, "mysql", 0, true) }},
	{"the agents' token is revoked, and they get another one", func(ctx context.Context, b *bench) error {
		return b.replaceToken(ctx)
	}},
	{"all certificates have expired, by the clock of a bridge", func(ctx context.Context, b *bench) error {
		n := 1 + rand.IntN(2)
		if err := b.env.SetClock("bridge", n, 25*time.Hour); err != nil {
			return err
		}
		err := backoff.Sleep(ctx, 20*time.Second)
		return errors.Join(err, b.env.SetClock("bridge", n, 0))
	}},
}

// restart stops a component and starts it again after a short random delay.
func (b *bench) restart(ctx context.Context, component string, n int, kill bool) error {
	if err := b.env.Stop(ctx, component, n, kill); err != nil {
		return err
	}
	if err := backoff.Sleep(ctx, randomDuration(3*time.Second)); err != nil {
		return err
	}
	return b.env.Start(ctx, component, n)
}

// replaceToken writes a new token to the agents' token file and then revokes the previous token.
func (b *bench) replaceToken(ctx context.Context) error {
	client, err := b.env.Bridges[0].AdminClient()
	if err != nil {
		return err
	}
	previous := b.tokenID
	if err := b.createToken(ctx); err != nil {
		return err
	}
	_, err = client.RevokeToken(ctx, connect.NewRequest(&adminv1.RevokeTokenRequest{Id: previous}))
	return err
}

// runSoak simulates a day in an hour. It injects one fault in each simulated hour, while resources change and callers
// create new ones. The resource usage of the bridges, agents and database must not grow.
func runSoak(ctx context.Context, b *bench) error {
	// Upgrade the agents before the periods that are compared.
	plan := []fault{{"all agents are upgraded", func(_ context.Context, b *bench) error {
		b.stopFleet()
		return b.startFleet()
	}}}
	for len(plan) < soakHours {
		for _, n := range rand.Perm(len(soakFaults)) {
			plan = append(plan, soakFaults[n])
		}
	}
	var samples []usageSample
	c, took, err := b.underLoad(ctx, func(ctx context.Context) error {
		for hour, m := range plan[:soakHours] {
			began := time.Now()
			b.Logf("%02d:00 %s", hour, m.description)
			if err := m.inject(ctx, b); err != nil {
				return fmt.Errorf("%s: %w", m.description, err)
			}
			snapshot := b.snapshotClusters()
			caughtUp := func(ctx context.Context) error { return b.checkCaughtUp(ctx, snapshot) }
			if err := pollUntil(ctx, 10*time.Minute, caughtUp); err != nil {
				return fmt.Errorf("%s: %w", m.description, err)
			}
			if err := backoff.Sleep(ctx, b.soakDuration/soakHours-time.Since(began)); err != nil {
				return err
			}
			now, err := b.sampleUsage(ctx)
			if err != nil {
				return err
			}
			samples = append(samples, now)
		}
		return nil
	})
	if err != nil {
		return err
	}
	b.Record(measurement.Measurement{
		Description: fmt.Sprintf("%d mishaps in %s: a change is in the table, p50 of %d", soakHours, b.soakDuration, len(took)),
		Value:       measurement.Percentile(took, 0.5),
		Unit:        "s",
		Target:      "≤ 1 s",
		Met:         measurement.AtMost(measurement.Percentile(took, 0.5), 1),
	})
	b.Record(measurement.Measurement{Description: "… p99", Value: measurement.Percentile(took, 0.99), Unit: "s"})
	for i, metric := range usageMetrics {
		early, late := median(samples[soakHours/4:soakHours/2], i), median(samples[3*soakHours/4:], i)
		b.Record(measurement.Measurement{
			Description: metric.name + ", evening beside morning",
			Value:       late,
			Baseline:    early,
			Unit:        metric.unit,
			Target:      "≤ 1.1×",
			Met:         measurement.AtMost(late, 1.1*early+metric.slack),
		})
	}
	b.recordCalls(c)
	return b.recordNeedlessWrites(ctx)
}

// usageSample holds one value for each of usageMetrics, in the same order.
type usageSample []float64

// usageMetrics lists the values that must not grow. slack is the allowance for normal fluctuation.
var usageMetrics = []struct {
	name, unit string
	slack      float64
}{
	{"memory of the bridge that lives through the day", "MiB", 4},
	{"… its heap and stacks after a collection", "MiB", 1},
	{"… its goroutines", "", 20},
	{"… its open files", "", 10},
	{"memory of all agents", "MiB", 8},
	{"connections to the database", "", 5},
	{"rows of Fairlead's own tables, but for its records", "", 20},
}

// sampleUsage measures the resource usage of bridge 0, the agents and the database.
func (b *bench) sampleUsage(ctx context.Context) (usageSample, error) {
	bridge := b.env.Bridges[0]
	metrics, err := measurement.Metrics(ctx, bridge)
	if err != nil {
		return nil, err
	}
	var connections, rows float64
	if err := b.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM information_schema.PROCESSLIST").Scan(
		&connections); err != nil {
		return nil, err
	}
	if err := b.db.QueryRowContext(ctx, `SELECT (SELECT COUNT(*) FROM fairlead_account) +
 (SELECT COUNT(*) FROM fairlead_agent) + (SELECT COUNT(*) FROM fairlead_session) +
 (SELECT COUNT(*) FROM fairlead_fence) + (SELECT COUNT(*) FROM fairlead_answer) +
 (SELECT COUNT(*) FROM fairlead_bridge)`).Scan(&rows); err != nil {
		return nil, err
	}
	memory := b.residentByProcess()
	heap := (metrics["go_memstats_heap_alloc_bytes"] + metrics["go_memstats_stack_inuse_bytes"]) / (1 << 20)
	return usageSample{memory[0], heap, metrics["go_goroutines"], metrics["process_open_fds"], memory[3], connections,
		rows}, nil
}

// median returns the median of the ith usage metric.
func median(samples []usageSample, i int) float64 {
	values := make([]float64, 0, len(samples))
	for _, d := range samples {
		values = append(values, d[i])
	}
	return measurement.Percentile(values, 0.5)
}
