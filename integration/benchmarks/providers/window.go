package providers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/cputime"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/lag"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// probeInterval is long, because each probe adds a change to a fleet that may have few.
	probeInterval        = 3 * time.Second
	memorySampleInterval = time.Second
)

// counters holds what an installation has used since it started.
type counters struct {
	at           time.Time
	cpuSeconds   components
	agentSeconds float64
	sentBytes    int64
	writtenRows  int64
}

// measureWindow measures the cost and the lag of the fleet's changes.
func (i *installation) measureWindow(ctx context.Context, size int) (result, error) {
	before, err := i.readCounters(ctx)
	if err != nil {
		return result{}, err
	}
	end := before.at.Add(i.windowPeriod)
	var lags []float64
	var probing errgroup.Group
	probing.Go(func() (err error) {
		probe := lag.Probe{Interval: probeInterval, PollInterval: i.provider.lagResolution(), AddPod: i.fleet.addProbe}
		lags, err = probe.Measure(ctx, i.db, end)
		return err
	})
	memory := i.sampleMemory(ctx, end)
	after, err := i.readCounters(ctx)
	if err := errors.Join(err, probing.Wait()); err != nil {
		return result{}, err
	}

	seconds := after.at.Sub(before.at).Seconds()
	counted := float64(i.provider.countedClusters(size))
	return result{
		Provider: i.name, Clusters: size,
		Cores:                after.cpuSeconds.minus(before.cpuSeconds).times(1 / seconds),
		MemoryMiB:            memory,
		AgentCores:           (after.agentSeconds - before.agentSeconds) / seconds / counted,
		ServerBytesPerSecond: float64(after.sentBytes-before.sentBytes) / seconds / counted,
		RowsPerSecond:        float64(after.writtenRows-before.writtenRows) / seconds,
		MedianLagSeconds:     measurement.Percentile(lags, 0.5),
		MaxLagSeconds:        measurement.Percentile(lags, 1),
	}, i.fleet.removeProbes(ctx)
}

func (i *installation) readCounters(ctx context.Context) (counters, error) {
	tables, err := i.env.RowsChanged(ctx)
	if err != nil {
		return counters{}, err
	}
	clouddriver := i.env.Clouddriver.PID
	kubectl, err := cputime.Children(clouddriver)
	if err != nil {
		return counters{}, err
	}

	c := counters{at: time.Now(), sentBytes: i.fleet.sentBytes(), cpuSeconds: components{
		Clouddriver: measurement.CPUSeconds(clouddriver),
		Kubectl:     kubectl.Seconds(),
		Database:    testenv.DatabaseCPUTime(i.env.MySQL.PID).Seconds(),
	}}
	for _, bridge := range i.env.Bridges {
		c.cpuSeconds.Bridges += measurement.CPUSeconds(bridge.PID)
	}
	for _, agent := range fleetAgents(i.env) {
		c.agentSeconds += measurement.CPUSeconds(agent.PID)
	}
	for _, rows := range tables {
		c.writtenRows += rows
	}
	return c, nil
}

// sampleMemory returns the memory of the components at the time before end at which their total was highest.
func (i *installation) sampleMemory(ctx context.Context, end time.Time) (peak components) {
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	for range wake.Every(ctx, memorySampleInterval) {
		now := components{
			Clouddriver: privateMiB(i.env.Clouddriver.PID),
			Kubectl:     privateMiB(childrenOf(i.env.Clouddriver.PID)...),
			Database:    privateMiB(append(childrenOf(i.env.MySQL.PID), i.env.MySQL.PID)...),
		}
		for _, bridge := range i.env.Bridges {
			now.Bridges += privateMiB(bridge.PID)
		}
		if now.total() > peak.total() {
			peak = now
		}
	}
	return peak
}

// childrenOf returns the processes that any thread of a process has started.
func childrenOf(pid int) (children []int) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // The pattern is valid.
	for _, file := range files {
		content, _ := os.ReadFile(file) // The thread may have ended.
		for text := range strings.FieldsSeq(string(content)) {
			if child, err := strconv.Atoi(text); err == nil {
				children = append(children, child)
			}
		}
	}
	return children
}

// privateMiB returns the resident memory of processes without mapped files, which all kubectl processes share.
func privateMiB(pids ...int) (total float64) {
	for _, pid := range pids {
		content, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // The process may have ended.
		_, rest, _ := strings.Cut(string(content), "RssAnon:")
		var kibibytes float64
		if _, err := fmt.Sscan(rest, &kibibytes); err == nil {
			total += kibibytes / 1024
		}
	}
	return total
}
