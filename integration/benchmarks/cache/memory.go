package cache

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// These are the limits on resident memory, in MiB.
const (
	maxEmptyMiB      = 40.0
	maxSmallExtraMiB = 16.0 // additional memory at 10,000 resources
	maxLargeExtraMiB = 96.0 // additional memory at 100,000 resources
)

// measureMemory measures the memory of an agent with an empty cluster, and with each configured number of resources.
func measureMemory(ctx context.Context, b *bench) error {
	idle, err := b.agentMemory(ctx, 1, 0)
	if err != nil {
		return err
	}
	empty, start := idle.steady, idle.peak
	b.Record(measurement.Measurement{
		Description: "one account of an empty cluster",
		Value:       empty,
		Unit:        "MiB",
		Target:      "≤ 40 MiB",
		Met:         measurement.AtMost(empty, maxEmptyMiB),
	})
	b.Record(measurement.Measurement{Description: "… at its peak, which is its start", Value: start, Unit: "MiB"})
	for shape := range strings.SplitSeq(b.memorySizes, ",") {
		var accounts, objects int
		if _, err := fmt.Sscanf(shape, "%dx%d", &accounts, &objects); err != nil {
			return fmt.Errorf("-memory.objects %q: %w; write ACCOUNTSxOBJECTS, for instance 20x5000", shape, err)
		}
		m, err := b.agentMemory(ctx, accounts, objects)
		if err != nil {
			return err
		}
		steady, listing := m.steady, m.peak
		more := measurement.Measurement{
			Description: fmt.Sprintf("%d × %d objects: more than empty", accounts, objects),
			Value:       steady - empty,
			Unit:        "MiB",
		}
		switch accounts * objects {
		case 10_000:
			more.Target, more.Met = "≤ 16 MiB", measurement.AtMost(more.Value, maxSmallExtraMiB)
		case 100_000:
			more.Target, more.Met = "≤ 96 MiB", measurement.AtMost(more.Value, maxLargeExtraMiB)
		}
		b.Record(more)
		b.Record(measurement.Measurement{
			Description: "… peak of listing, beside what stays",
			Value:       listing,
			Unit:        "MiB",
			Baseline:    steady,
			Target:      "≤ 1.5×",
			Met:         measurement.AtMost(listing, 1.5*steady),
		})
		b.Record(measurement.Measurement{
			Description: "… the same without the pages of its file",
			Value:       m.anonymousPeak,
			Unit:        "MiB",
			Baseline:    m.anonymous,
		})
	}
	return nil
}

// listDelay is how long list requests are blocked, so that the agent's startup memory is not attributed to listing.
const listDelay = 8 * time.Second

// memoryUsage is an agent's resident memory in MiB: the total, and the anonymous part, which the kernel cannot reclaim.
type memoryUsage struct{ steady, peak, anonymous, anonymousPeak float64 }

// agentMemory returns an agent's steady-state memory after it has listed everything, and its peak since listing began.
// For an agent without resources, the peak is measured from its start.
func (b *bench) agentMemory(ctx context.Context, accounts, objects int) (m memoryUsage, err error) {
	var clearFaults []func()
	p, err := b.newFixture(ctx, accounts, func(_ int, c *fakekube.Cluster) {
		if objects > 0 {
			c.Populate(populationOf(objects))
			for _, plural := range []string{"pods", "deployments", "replicasets", "services"} {
				clearFaults = append(clearFaults, c.Fault(fakekube.Fault{Resource: plural, Verb: "list",
					Delay: time.Hour}))
			}
		}
	})
	if err != nil {
		return m, err
	}
	defer func() { err = joinErrors(err, p.close()) }()
	if len(clearFaults) > 0 {
		if err := backoff.Sleep(ctx, listDelay); err != nil {
			return m, err
		}
		if err := measurement.ResetPeakMemory(p.env.Agents[0].PID); err != nil {
			return m, err
		}
		for _, clearFault := range clearFaults {
			clearFault()
		}
	}
	stopAndGetPeak := trackAnonymousPeak(p.env.Agents[0].PID)
	defer stopAndGetPeak()
	if err := p.awaitLive(ctx); err != nil {
		return m, err
	}
	b.Logf("everything is written; the agent is left alone for %s", b.settleDelay)
	if err := backoff.Sleep(ctx, b.settleDelay); err != nil {
		return m, err
	}
	if m.steady, m.peak, err = measurement.ResidentMemory(p.env.Agents[0].PID); err != nil {
		return m, err
	}
	m.anonymous, m.anonymousPeak = anonymousMiB(p.env.Agents[0].PID), stopAndGetPeak()
	return m, p.writeHeapProfile(ctx, fmt.Sprintf("memory-%dx%d", accounts, objects))
}

// trackAnonymousPeak samples the anonymous memory of a process, because the kernel records no peak for it. The returned
// function stops sampling and returns the peak.
func trackAnonymousPeak(pid int) (stopAndGetPeak func() float64) {
	ctx, stop := context.WithCancel(context.Background())
	var peak float64
	var wg sync.WaitGroup
	wg.Go(func() {
		for backoff.Sleep(ctx, 20*time.Millisecond) == nil {
			peak = max(peak, anonymousMiB(pid))
		}
	})
	return func() float64 { stop(); wg.Wait(); return peak }
}

// anonymousMiB returns the anonymous memory of a process, or 0 if the process has exited.
func anonymousMiB(pid int) float64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	var kibibytes float64
	_, _ = fmt.Sscan(rest, &kibibytes)
	return kibibytes / 1024
}
