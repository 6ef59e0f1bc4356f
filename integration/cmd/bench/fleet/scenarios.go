package fleet

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/cmd/bench/internal/setup"
	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/internal/backoff"
)

// measureStartup starts all bridges and agents at the same time.
func (b *bench) measureStartup(ctx context.Context) error {
	for i := range b.env.Bridges {
		if err := b.env.Stop(ctx, "bridge", i, false); err != nil {
			return err
		}
	}
	began, before := time.Now(), figure.CPUSeconds(b.env.MySQL.PID)
	if err := b.startFleet(); err != nil {
		return err
	}
	for i := range b.env.Bridges {
		if err := b.env.Start(ctx, "bridge", i); err != nil {
			return err
		}
	}
	if err := b.awaitConnected(ctx, b.accounts-b.dynamic, ""); err != nil {
		return err
	}
	b.recordElapsed(began, "all bridges and agents start at once: all accounts are connected", 60, b.baseline.connectSeconds)
	used := [3]float64{0, figure.CPUSeconds(b.env.MySQL.PID) - before, figure.CPUSeconds(b.fleet.Process.Pid)}
	for _, bridge := range b.env.Bridges {
		used[0] += figure.CPUSeconds(bridge.PID)
	}
	for i, what := range []string{"the bridges", "MariaDB", "the agents, which are elsewhere in service"} {
		b.Record(figure.Measurement{Description: "… CPU time of " + what, Value: used[i], Unit: "s"})
	}
	maxPeak := 0.0
	for _, bridge := range b.env.Bridges {
		_, peak, err := figure.ResidentMemory(bridge.PID)
		if err != nil {
			return err
		}
		maxPeak = max(maxPeak, peak)
	}
	b.Record(figure.Measurement{Description: "… peak memory of a bridge", Value: maxPeak, Unit: "MiB",
		Target: fmt.Sprintf("≤ %d MiB", setup.BridgeMemoryLimitMiB), Met: figure.AtMost(maxPeak,
			setup.BridgeMemoryLimitMiB)})
	return nil
}

// measureIdle measures the cost of agents whose clusters do not change.
func (b *bench) measureIdle(ctx context.Context) error {
	began := time.Now()
	if err := b.awaitQuiescence(ctx); err != nil {
		return err
	}
	b.Logf("everything is in the tables, and compared, after another %s", time.Since(began).Round(time.Second))
	pids := map[string]int{"MariaDB": b.env.MySQL.PID, "all agents": b.fleet.Process.Pid}
	for i, bridge := range b.env.Bridges {
		pids[fmt.Sprintf("bridge %d", i)] = bridge.PID
	}
	used := map[string]float64{}
	for name, pid := range pids {
		used[name] = figure.CPUSeconds(pid)
	}
	began = time.Now()
	if err := backoff.Sleep(ctx, b.idlePeriod); err != nil {
		return err
	}
	percent := time.Since(began).Seconds() * float64(runtime.NumCPU()) / 100
	bridges := 0.0
	for name, pid := range pids {
		share := (figure.CPUSeconds(pid) - used[name]) / percent
		if strings.HasPrefix(name, "bridge") {
			bridges += share
		}
		b.Logf("%s: %.2f %% of the machine", name, share)
	}
	b.Record(figure.Measurement{Description: "nothing happens: three bridges use of the machine", Value: bridges, Unit: "%",
		Baseline: b.baseline.heartbeatCPUPercent, Target: "≤ 2 %", Met: figure.AtMost(bridges, 2)})
	now, err := b.sampleUsage(ctx)
	if err != nil {
		return err
	}
	memory, goroutines := 0.0, 0.0
	for i := range now {
		memory += (now[i].memory - b.emptyUsage[i].memory) / float64(b.agents)
		goroutines += (now[i].goroutines - b.emptyUsage[i].goroutines) / float64(b.agents)
	}
	b.Record(figure.Measurement{Description: "… memory of an agent at its bridge", Value: memory, Unit: "KiB",
		Target: "≤ 150 KiB", Met: figure.AtMost(memory, 150)})
	b.Record(figure.Measurement{Description: "… goroutines", Value: goroutines, Target: "≤ 10",
		Met: figure.AtMost(goroutines, 10)})
	return nil
}

// awaitQuiescence waits until the bridges have written nothing for a while, which shows that the startup work is
// complete.
func (b *bench) awaitQuiescence(ctx context.Context) error {
	const pause = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	for before := -1.0; ; {
		written := 0.0
		for _, bridge := range b.env.Bridges {
			now, err := figure.Metrics(ctx, bridge)
			if err != nil {
				return err
			}
			written += now["fairlead_bridge_cache_transaction_duration_seconds_count"]
		}
		if written == before {
			return nil
		}
		before = written
		if err := backoff.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// measureBridgeKill kills a bridge that has a third of the agents.
func (b *bench) measureBridgeKill(ctx context.Context) error {
	began := time.Now()
	if err := b.env.Stop(ctx, "bridge", 1, true); err != nil {
		return err
	}
	if err := b.awaitConnected(ctx, b.accounts*99/100, "bridge-1"); err != nil {
		return err
	}
	b.recordElapsed(began, "a bridge is killed: 99 % of the accounts are connected again", 20,
		b.baseline.connectSeconds/float64(len(b.env.Bridges)))
	if err := b.awaitConnected(ctx, b.accounts, "bridge-1"); err != nil {
		return err
	}
	b.recordElapsed(began, "… all are", 60, b.baseline.connectSeconds/float64(len(b.env.Bridges)))
	return nil
}

// bridgeUsage is a sample of a bridge's resource usage.
type bridgeUsage struct {
	memory     float64 // heap and stacks, in KiB
	goroutines float64
}

// sampleUsage returns the usage of each bridge after a garbage collection.
func (b *bench) sampleUsage(ctx context.Context) ([]bridgeUsage, error) {
	all := make([]bridgeUsage, 0, len(b.env.Bridges))
	for _, bridge := range b.env.Bridges {
		now, err := figure.Metrics(ctx, bridge)
		if err != nil {
			return nil, err
		}
		all = append(all,
			bridgeUsage{(now["go_memstats_heap_alloc_bytes"] + now["go_memstats_stack_inuse_bytes"]) / 1024,
				now["go_goroutines"]})
	}
	return all, nil
}
