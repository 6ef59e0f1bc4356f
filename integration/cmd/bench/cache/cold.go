package cache

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// objectBytes is what the figures' objects have.
const objectBytes = 4096

// twenties are applications of twenty objects: a deployment, a replica set, a service, 17 pods.
func populationOf(objects int) fakekube.Population {
	return fakekube.Population{Applications: max(objects/20, 1), Pods: 17, Bytes: objectBytes}
}

// cold measures how long it takes until everything is in the tables, and what restarts cost after that.
func measureColdStart(ctx context.Context, b *bench) (err error) {
	p, err := b.newFixture(ctx, b.coldAccounts, noClouddriver,
		func(_ int, c *fakekube.Cluster) { c.Populate(populationOf(b.coldObjects)) })
	if err != nil {
		return err
	}
	defer func() { err = joinErrors(err, p.close()) }()
	if err := p.resetCache(ctx); err != nil {
		return err
	}
	// The API servers are in this process: they share the machine with the rest, as real ones would not.
	cpuSeconds := func() [4]float64 {
		return [4]float64{figure.CPUSeconds(p.env.Agents[0].PID), figure.CPUSeconds(p.env.Bridges[0].PID),
			figure.CPUSeconds(p.env.MySQL.PID), figure.CPUSeconds(os.Getpid())}
	}
	defer p.startCPUProfile("cold", 30*time.Second)()
	before := cpuSeconds()
	before[0] = 0 // another process
	began, sent := time.Now(), p.proxy.bytes()
	if err := p.env.Start(ctx, "agent", 0); err != nil {
		return err
	}
	if err := p.awaitLive(ctx); err != nil {
		return err
	}
	took := time.Since(began)
	after := cpuSeconds()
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
	beforeRaw := cpuSeconds()
	raw, err := upsertRaw(ctx, p.env.MySQL.DSN, tables)
	if err != nil {
		return err
	}
	afterRaw := cpuSeconds()
	l := figure.Measurement{
		Description: fmt.Sprintf("%d objects cold over %d accounts: %d rows and %d links", p.objectCount(), b.coldAccounts, rows,
			links),
		Value:    took.Seconds(),
		Unit:     "s",
		Baseline: raw.Seconds(),
		Target:   "≤ 2× raw upserts",
	}
	l.Met = figure.AtMost(l.Value, 2*l.Baseline)
	b.Record(l)
	b.Record(figure.Measurement{Description: "objects a second", Value: float64(p.objectCount()) / took.Seconds(), Unit: "/s"})
	for i, name := range []string{"agent", "bridge", "MariaDB (beside: with raw upserts)",
		"API servers and bench (beside: with raw upserts)"} {
		b.Record(figure.Measurement{
			Description: "processor time of the " + name,
			Value:       after[i] - before[i],
			Unit:        "s",
			Baseline:    afterRaw[i] - beforeRaw[i],
		})
	}
	b.Record(figure.Measurement{Description: "sent meanwhile", Value: float64(p.proxy.bytes()-sent) / mebibyte, Unit: "MiB"})
	for _, component := range []string{"agent", "bridge"} {
		if err := measureRestart(ctx, b, p, component); err != nil {
			return err
		}
	}
	return nil
}

// empty has everything go that the agent has brought since the environment was up, so that it comes again under the
// clock. The agent is stopped then.
func (p *fixture) resetCache(ctx context.Context) error {
	if err := p.awaitLive(ctx); err != nil {
		return err
	}
	if err := p.env.Stop(ctx, "agent", 0, false); err != nil {
		return err
	}
	return p.truncateCache(ctx)
}

// afterwards is how long is watched what a part does that has come back.
const idleSamplePeriod = 10 * time.Second

// restart measures what a part's restart writes and sends, when nothing has changed.
func measureRestart(ctx context.Context, b *bench, p *fixture, component string) error {
	bodies, links, err := p.rowsChanged(ctx)
	if err != nil {
		return err
	}
	if err := p.env.Stop(ctx, component, 0, false); err != nil {
		return err
	}
	sent := p.proxy.bytes()
	began := time.Now()
	if err := p.env.Start(ctx, component, 0); err != nil {
		return err
	}
	// After the bridge's own restart agents go on where they were: no kind is compared before its usual check.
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
	bytes := p.proxy.bytes() - sent
	if err := backoff.Sleep(ctx, idleSamplePeriod); err != nil {
		return err
	}
	idle := p.proxy.bytes() - sent - bytes
	afterBodies, afterLinks, err := p.rowsChanged(ctx)
	if err != nil {
		return err
	}
	written := float64(afterBodies - bodies + afterLinks - links)
	b.Record(figure.Measurement{
		Description: component + " restarts: rows written in cats_v1_*",
		Value:       written,
		Unit:        "rows",
		Target:      "0",
		Met:         figure.AtMost(written, 0),
	})
	limit := float64(1024 + p.objectCount())
	b.Record(figure.Measurement{
		Description: component + " restarts: bytes between agent and bridge, both ways, TLS included",
		Value:       float64(bytes),
		Unit:        "B",
		Target:      fmt.Sprintf("≤ 1 KiB + 1 B for each of %d objects", p.objectCount()),
		Met:         figure.AtMost(float64(bytes), limit),
	})
	b.Record(figure.Measurement{
		Description: fmt.Sprintf("… of them for heartbeats and checks of applications, by what passed in %s afterwards",
			idleSamplePeriod),
		Value: float64(idle) * took.Seconds() / idleSamplePeriod.Seconds(),
		Unit:  "B",
	})
	b.Record(figure.Measurement{Description: component + " restarts: until " + what, Value: took.Seconds(), Unit: "s"})
	return nil
}

// truncate empties the cache's tables while the agent is away.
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
