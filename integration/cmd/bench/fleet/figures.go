package fleet

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/internal/backoff"
)

// start starts all bridges and agents at once.
func (b *bench) start(ctx context.Context) error {
	for i := range b.env.Bridges {
		if err := b.env.Stop(ctx, "bridge", i, false); err != nil {
			return err
		}
	}
	began, before := time.Now(), figure.Processor(b.env.MySQL.PID)
	if err := b.begin(); err != nil {
		return err
	}
	for i := range b.env.Bridges {
		if err := b.env.Start(ctx, "bridge", i); err != nil {
			return err
		}
	}
	if err := b.connected(ctx, b.accounts-b.dynamic, ""); err != nil {
		return err
	}
	b.since(began, "all bridges and agents start at once: all accounts are connected", 60, b.bare.connect)
	used := [3]float64{0, figure.Processor(b.env.MySQL.PID) - before, figure.Processor(b.fleet.Process.Pid)}
	for _, bridge := range b.env.Bridges {
		used[0] += figure.Processor(bridge.PID)
	}
	for i, what := range []string{"the bridges", "MariaDB", "the agents, which are elsewhere in service"} {
		b.Note(figure.Line{What: "… processor time of " + what, Value: used[i], Unit: "s"})
	}
	most := 0.0
	for _, bridge := range b.env.Bridges {
		_, peak, err := figure.Resident(bridge.PID)
		if err != nil {
			return err
		}
		most = max(most, peak)
	}
	b.Note(figure.Line{What: "… peak memory of a bridge", Value: most, Unit: "MiB",
		Wanted: fmt.Sprintf("≤ %d MiB", shipped), Met: figure.AtMost(most, shipped)})
	return nil
}

// rest measures what agents cost while nothing happens in their clusters.
func (b *bench) rest(ctx context.Context) error {
	began := time.Now()
	if err := b.settled(ctx); err != nil {
		return err
	}
	b.Tell("everything is in the tables, and compared, after another %s", time.Since(began).Round(time.Second))
	pids := map[string]int{"MariaDB": b.env.MySQL.PID, "all agents": b.fleet.Process.Pid}
	for i, bridge := range b.env.Bridges {
		pids[fmt.Sprintf("bridge %d", i)] = bridge.PID
	}
	used := map[string]float64{}
	for name, pid := range pids {
		used[name] = figure.Processor(pid)
	}
	began = time.Now()
	if err := backoff.Sleep(ctx, b.idle); err != nil {
		return err
	}
	percent := time.Since(began).Seconds() * float64(runtime.NumCPU()) / 100
	bridges := 0.0
	for name, pid := range pids {
		share := (figure.Processor(pid) - used[name]) / percent
		if strings.HasPrefix(name, "bridge") {
			bridges += share
		}
		b.Tell("%s: %.2f %% of the machine", name, share)
	}
	b.Note(figure.Line{What: "nothing happens: three bridges use of the machine", Value: bridges, Unit: "%",
		Beside: b.bare.answer, Wanted: "≤ 2 %", Met: figure.AtMost(bridges, 2)})
	now, err := b.use(ctx)
	if err != nil {
		return err
	}
	memory, goroutines := 0.0, 0.0
	for i := range now {
		memory += (now[i].memory - b.empty[i].memory) / float64(b.agents)
		goroutines += (now[i].goroutines - b.empty[i].goroutines) / float64(b.agents)
	}
	b.Note(figure.Line{What: "… memory of an agent at its bridge", Value: memory, Unit: "KiB", Wanted: "≤ 150 KiB",
		Met: figure.AtMost(memory, 150)})
	b.Note(figure.Line{What: "… goroutines", Value: goroutines, Wanted: "≤ 10", Met: figure.AtMost(goroutines, 10)})
	return nil
}

// settled waits until the bridges have written nothing for a while: what a start leaves to do.
func (b *bench) settled(ctx context.Context) error {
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

// kill kills a bridge, where a third of the agents are.
func (b *bench) kill(ctx context.Context) error {
	began := time.Now()
	if err := b.env.Stop(ctx, "bridge", 1, true); err != nil {
		return err
	}
	if err := b.connected(ctx, b.accounts*99/100, "bridge-1"); err != nil {
		return err
	}
	b.since(began, "a bridge is killed: 99 % of the accounts are connected again", 20,
		b.bare.connect/float64(len(b.env.Bridges)))
	if err := b.connected(ctx, b.accounts, "bridge-1"); err != nil {
		return err
	}
	b.since(began, "… all are", 60, b.bare.connect/float64(len(b.env.Bridges)))
	return nil
}

// use is what a bridge uses at a moment.
type use struct {
	memory     float64 // KiB of heap and stacks
	goroutines float64
}

// use asks each bridge, after a collection of its heap.
func (b *bench) use(ctx context.Context) ([]use, error) {
	all := make([]use, 0, len(b.env.Bridges))
	for _, bridge := range b.env.Bridges {
		now, err := figure.Metrics(ctx, bridge)
		if err != nil {
			return nil, err
		}
		all = append(all, use{(now["go_memstats_heap_alloc_bytes"] + now["go_memstats_stack_inuse_bytes"]) / 1024,
			now["go_goroutines"]})
	}
	return all, nil
}
