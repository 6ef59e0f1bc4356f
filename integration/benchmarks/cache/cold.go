package cache

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/recorded"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// objectBytes is the size of each generated Deployment and ReplicaSet.
const objectBytes = 4096

const podsPerApplication = 17

// populationOf returns a population of about the given number of resources. Each application has twenty: a Deployment,
// a ReplicaSet, a Service and 17 pods.
func populationOf(objects int) fakekube.Population {
	return fakekube.Population{Applications: max(objects/20, 1), Pods: podsPerApplication, Bytes: objectBytes,
		Pod: recorded.Pod}
}

// measureColdStart measures the time to fill an empty cache, and then the cost of restarts.
func measureColdStart(ctx context.Context, b *bench) (err error) {
	p, err := b.newFixture(ctx, b.coldAccounts,
		func(_ int, c *fakekube.Cluster) { c.Populate(populationOf(b.coldObjects)) })
	if err != nil {
		return err
	}
	defer func() { err = joinErrors(err, p.close()) }()
	if err := p.resetCache(ctx); err != nil {
		return err
	}
	defer p.startCPUProfile("cold", 30*time.Second)()
	before := p.cpuSeconds()
	before[0] = 0 // the agent starts as a new process
	began, sent := time.Now(), p.proxy.Bytes()
	if err := p.env.Start(ctx, "agent", 0); err != nil {
		return err
	}
	if err := p.awaitLive(ctx); err != nil {
		return err
	}
	took := time.Since(began)
	after := p.cpuSeconds()
	tables, err := readCacheTables(ctx, p.db)
	if err != nil {
		return err
	}
	rows, links := 0, 0
	for _, t := range tables {
		if isLinkTable(t.name) {
			links += len(t.rows)
		} else {
			rows += len(t.rows)
		}
	}
	beforeRaw := p.cpuSeconds()
	raw, err := upsertRaw(ctx, p.env.MySQL, tables)
	if err != nil {
		return err
	}
	afterRaw := p.cpuSeconds()
	l := measurement.Measurement{
		Description: fmt.Sprintf("%d objects cold over %d accounts: %d rows and %d links", p.objectCount(), b.coldAccounts, rows,
			links),
		Value:    took.Seconds(),
		Unit:     "s",
		Baseline: raw.Seconds(),
		Target:   "≤ 2× raw upserts",
	}
	l.Met = measurement.AtMost(l.Value, 2*l.Baseline)
	b.Record(l)
	b.Record(measurement.Measurement{
		Description: "objects a second", Value: float64(p.objectCount()) / took.Seconds(), Unit: "/s",
	})
	for i, name := range []string{"agent", "bridge", "database (beside: with raw upserts)",
		"API servers and bench (beside: with raw upserts)"} {
		b.Record(measurement.Measurement{
			Description: "CPU time of the " + name,
			Value:       after[i] - before[i],
			Unit:        "s",
			Baseline:    afterRaw[i] - beforeRaw[i],
		})
	}
	b.Record(measurement.Measurement{
		Description: "sent meanwhile", Value: float64(p.proxy.Bytes()-sent) / mebibyte, Unit: "MiB",
	})
	if err := measureDiskUse(ctx, b, p, tables); err != nil {
		return err
	}
	for _, component := range []string{"agent", "bridge"} {
		if err := measureRestart(ctx, b, p, component); err != nil {
			return err
		}
	}
	return nil
}

// measureDiskUse records the size of the cache tables, with their indexes and links, for each resource.
func measureDiskUse(ctx context.Context, b *bench, p *fixture, tables []rawTable) error {
	var total float64
	for _, t := range tables {
		if _, err := p.db.ExecContext(ctx, "ANALYZE TABLE "+t.name); err != nil {
			return err
		}
		var size float64
		if err := p.db.QueryRowContext(ctx, "SELECT DATA_LENGTH + INDEX_LENGTH FROM information_schema.TABLES "+
			"WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = ?", t.name).Scan(&size); err != nil {
			return err
		}
		total += size
	}
	b.Record(measurement.Measurement{
		Description: "disk per resource", Value: total / float64(p.objectCount()), Unit: "B",
	})
	return nil
}

// resetCache stops the agent and deletes everything that it has cached, so that refilling the cache can be timed.
func (p *fixture) resetCache(ctx context.Context) error {
	if err := p.awaitLive(ctx); err != nil {
		return err
	}
	if err := p.env.Stop(ctx, "agent", 0, false); err != nil {
		return err
	}
	return p.truncateCache(ctx)
}

// idleSamplePeriod is how long a component is observed after its restart.
const idleSamplePeriod = 10 * time.Second

// measureRestart measures the rows written and bytes sent when a component restarts and nothing has changed.
func measureRestart(ctx context.Context, b *bench, p *fixture, component string) error {
	bodies, links, err := p.rowsChanged(ctx)
	if err != nil {
		return err
	}
	if err := p.env.Stop(ctx, component, 0, false); err != nil {
		return err
	}
	sent := p.proxy.Bytes()
	began := time.Now()
	if err := p.env.Start(ctx, component, 0); err != nil {
		return err
	}
	// After a bridge restart, agents resume where they left off. No kind is compared before its next periodic check.
	what := "all accounts are connected"
	if component == "agent" {
		what = "all accounts are compared"
		err = p.awaitLive(ctx)
	} else {
		err = p.awaitConnected(ctx)
	}
	if err != nil {
		return err
	}
	took := time.Since(began)
	bytes := p.proxy.Bytes() - sent
	if err := backoff.Sleep(ctx, idleSamplePeriod); err != nil {
		return err
	}
	idle := p.proxy.Bytes() - sent - bytes
	afterBodies, afterLinks, err := p.rowsChanged(ctx)
	if err != nil {
		return err
	}
	written := float64(afterBodies - bodies + afterLinks - links)
	b.Record(measurement.Measurement{
		Description: component + " restarts: rows written in cats_v1_*",
		Value:       written,
		Unit:        "rows",
		Target:      "0",
		Met:         measurement.AtMost(written, 0),
	})
	limit := float64(1024 + p.objectCount())
	b.Record(measurement.Measurement{
		Description: component + " restarts: bytes between agent and bridge, both ways, TLS included",
		Value:       float64(bytes),
		Unit:        "B",
		Target:      fmt.Sprintf("≤ 1 KiB + 1 B for each of %d objects", p.objectCount()),
		Met:         measurement.AtMost(float64(bytes), limit),
	})
	b.Record(measurement.Measurement{
		Description: fmt.Sprintf("… of them for heartbeats and checks of applications, by what passed in %s afterwards",
			idleSamplePeriod),
		Value: float64(idle) * took.Seconds() / idleSamplePeriod.Seconds(),
		Unit:  "B",
	})
	b.Record(measurement.Measurement{
		Description: component + " restarts: until " + what, Value: took.Seconds(), Unit: "s",
	})
	return nil
}

// truncateCache empties the cache tables. The agent must be stopped.
func (p *fixture) truncateCache(ctx context.Context) error {
	tables, err := p.env.RowsChanged(ctx)
	if err != nil {
		return err
	}
	for name := range tables {
		if isCacheTable(name) {
			if _, err := p.db.ExecContext(ctx, "TRUNCATE TABLE `"+name+"`"); err != nil {
				return err
			}
		}
	}
	return nil
}
