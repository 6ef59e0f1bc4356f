package release

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/cputime"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	meterInterval = 250 * time.Millisecond
	// maxIdleCores is the CPU use below which the previous release has ended. idleTimeout limits the wait for that.
	maxIdleCores, idleTimeout = 0.6, time.Minute
	// processNames has the column headings for usage.cpuSeconds.
	processNames = "Clusters | Agents | Bridge | Database | Clouddriver | Orca | kubectl"
)

// usage has the CPU times and the peaks of one release.
type usage struct {
	cpuSeconds                                    []float64
	bridgeMiB, clouddriverMiB, clouddriverThreads float64
}

func (b *bench) readCPUSeconds() (seconds []float64) {
	for _, pid := range []int{os.Getpid(), b.agents.Process.Pid, b.env.Bridges[0].PID, b.env.MySQL.PID,
		b.env.Clouddriver.PID, b.env.Orca.PID} {
		used, _ := cputime.Process(pid) // A stopped process uses nothing.
		seconds = append(seconds, used.Seconds())
	}
	kubectl, _ := cputime.Children(b.env.Clouddriver.PID) // Without Clouddriver, the release fails.
	return append(seconds, kubectl.Seconds())
}

// awaitIdle waits until the processes have finished their earlier work, such as caching the previous release.
func (b *bench) awaitIdle(ctx context.Context) error {
	for start := time.Now(); time.Since(start) < idleTimeout; {
		before, used := b.readCPUSeconds(), 0.0
		if err := backoff.Sleep(ctx, meterInterval); err != nil {
			return err
		}
		for i, seconds := range b.readCPUSeconds() {
			used += seconds - before[i]
		}
		if used < maxIdleCores*meterInterval.Seconds() {
			return nil
		}
	}
	logf("the processes are still busy after %s", idleTimeout)
	return nil
}

// startMeter returns a function that returns the usage since this call.
func (b *bench) startMeter() (stop func() usage) {
	before, peaks := b.readCPUSeconds(), make(chan usage)
	go func() {
		for u := (usage{}); ; {
			// Errors mean that a process has exited, which fails the release.
			bridge, _, _ := measurement.ResidentMemory(b.env.Bridges[0].PID)
			clouddriver, _, _ := measurement.ResidentMemory(b.env.Clouddriver.PID)
			threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", b.env.Clouddriver.PID))
			u.bridgeMiB, u.clouddriverMiB = max(u.bridgeMiB, bridge), max(u.clouddriverMiB, clouddriver)
			u.clouddriverThreads = max(u.clouddriverThreads, float64(len(threads)))
			select {
			case peaks <- u:
				return
			case <-time.After(meterInterval):
			}
		}
	}()
	return func() usage {
		u := <-peaks
		for i, seconds := range b.readCPUSeconds() {
			u.cpuSeconds = append(u.cpuSeconds, seconds-before[i])
		}
		return u
	}
}
