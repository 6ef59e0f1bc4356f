package operations

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/cputime"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

const (
	// laneDuration is how long each event rate is measured. During that time, each of laneCallers callers runs
	// operations sequentially.
	laneDuration = 15 * time.Second
	laneCallers  = 4
	// initialRate, in events per second, starts the search for a load of half the machine. saturatingRate is more than
	// the machine can handle.
	initialRate    = 300.0
	saturatingRate = 20_000.0
)

// measureUnderEvents measures operations while the watch events of another account pass through the same agent,
// connection and bridge.
func (b *bench) measureUnderEvents(ctx context.Context) error {
	fmt.Printf("\n| watch events/s | of the machine | operations | errors | p50 | p99 | against idle |\n|---|---|---|---|---|---|---|\n")
	idle, _, err := b.measureAtRate(ctx, 0, 0)
	if err != nil {
		return err
	}
	// Adjust the rate until the components use about half of the machine's CPU, or as much as other programs leave.
	for rate, tries := initialRate, 0; tries < 4; tries++ {
		_, cpuFraction, err := b.measureAtRate(ctx, rate, idle)
		if err != nil {
			return err
		}
		if cpuFraction > .45 {
			break
		}
		rate *= min(.5/max(cpuFraction, .05), 2)
	}
	_, _, err = b.measureAtRate(ctx, saturatingRate, idle)
	return err
}

// measureAtRate prints one table row. It returns the p99 latency and the fraction of the machine's CPU that all
// components used, including this process with its fake API server.
func (b *bench) measureAtRate(ctx context.Context, rate float64, idle time.Duration) (p99 time.Duration,
	cpuFraction float64, err error) {
	c, err := b.newCaller()
	if err != nil {
		return 0, 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, laneDuration)
	defer cancel()
	before, err := totalCPUTime(b.componentPIDs())
	if err != nil {
		return 0, 0, err
	}
	began := time.Now()
	var wg sync.WaitGroup
	events := 0
	if rate > 0 {
		wg.Go(func() { events = fakekube.Churn(ctx, b.applications, rate, 1) })
	}
	var mu sync.Mutex
	var took []time.Duration
	var failed error
	for i := range laneCallers {
		wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				stdin, argv := nthOperation(fmt.Sprint("lane-", i), n)
				start := time.Now()
				// The end of the measurement must not cancel the operation.
				err := c.execute(context.WithoutCancel(ctx), b.env.Clusters[0].Account, stdin, argv...)
				mu.Lock()
				took = append(took, time.Since(start))
				if err != nil {
					failed = err
				}
				mu.Unlock()
				select {
				case <-ctx.Done():
				// Pause, so that the operations themselves use little CPU.
				case <-time.After(50 * time.Millisecond):
				}
			}
		})
	}
	wg.Wait()
	seconds := time.Since(began).Seconds()
	after, err := totalCPUTime(b.componentPIDs())
	if err != nil || failed != nil {
		return 0, 0, fmt.Errorf("operations beside %.0f events/s: %w", rate, errors.Join(err, failed))
	}
	cpuFraction = (after - before).Seconds() / seconds / float64(runtime.NumCPU())
	slices.Sort(took)
	p99 = quantile(took, .99)
	ratio := "1×"
	if idle > 0 {
		ratio = fmt.Sprintf("%.1f×", float64(p99)/float64(idle))
	}
	fmt.Printf("| %.0f | %.0f %% | %d | 0 | %s | %s | %s |\n", float64(events)/seconds, 100*cpuFraction, len(took),
		quantile(took, .5), p99, ratio)
	return p99, cpuFraction, nil
}

// componentPIDs returns the processes that handle events and operations.
func (b *bench) componentPIDs() []int {
	return []int{os.Getpid(), b.env.Bridges[0].PID, b.env.Agents[0].PID, b.env.MySQL.PID}
}

// totalCPUTime returns the CPU time that the processes have used.
func totalCPUTime(pids []int) (total time.Duration, err error) {
	for _, pid := range pids {
		used, err := cputime.Process(pid)
		if err != nil {
			return 0, err
		}
		total += used
	}
	return total, nil
}
