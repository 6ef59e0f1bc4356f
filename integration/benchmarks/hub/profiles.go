package hub

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// activityProfilePeriod is the length of the CPU profiles while agents join or reconnect.
const activityProfilePeriod = 30 * time.Second

// profileActivity starts to profile the bridges and the database if -profiles is set. The result finishes that.
func (i *installation) profileActivity(ctx context.Context) (finish func() error) {
	if i.bench.profileDir == "" {
		return func() error { return nil }
	}
	began := time.Now()
	resetErr := i.database.resetStatements(ctx)
	finishCPU := i.startCPUProfiles(ctx, activityProfilePeriod)
	return func() error {
		statements, listErr := i.database.listStatements(ctx)
		i.bench.logTopStatements(statements, time.Since(began).Minutes())
		_, cpuErr := finishCPU()
		_, memoryErr := i.measureLiveMemory(ctx)
		return errors.Join(resetErr, listErr, cpuErr, memoryErr)
	}
}

// fetchProfile returns a profile of the nth bridge, and saves it if -profiles is set.
func (i *installation) fetchProfile(ctx context.Context, n int, kind, path string,
	timeout time.Duration) (profile []byte, err error) {
	c := i.clients[n]
	err = c.get(ctx, c.bridge.Admin+"/debug/pprof/"+path, timeout, func(body io.Reader) (err error) {
		profile, err = io.ReadAll(body)
		return err
	})
	dir := i.bench.profileDir
	if err != nil || dir == "" {
		return profile, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	name := fmt.Sprintf("%s-%s-%s-%s.pprof", time.Now().Format("150405"), i.bench.Figure, bridgeName(n), kind)
	return profile, os.WriteFile(filepath.Join(dir, name), profile, 0o644)
}

// startCPUProfiles profiles all bridges for a period. The result waits, and returns the garbage collector's share.
func (i *installation) startCPUProfiles(ctx context.Context, period time.Duration) (finish func() (float64, error)) {
	var group errgroup.Group
	var gcSamples, allSamples atomic.Uint64
	for n := range i.clients {
		group.Go(func() error {
			path := fmt.Sprintf("profile?seconds=%.0f", period.Seconds())
			profile, err := i.fetchProfile(ctx, n, "cpu", path, period+requestTimeout)
			if err != nil {
				return err
			}
			gc, all, err := countSamples(profile, "runtime.gcBgMarkWorker", "runtime.gcAssistAlloc", "runtime.bgsweep")
			gcSamples.Add(gc)
			allSamples.Add(all)
			return err
		})
	}
	return func() (float64, error) {
		err := group.Wait()
		return float64(gcSamples.Load()) / float64(max(allSamples.Load(), 1)), err
	}
}

// measureLiveMemory returns the metrics of each bridge right after a garbage collection, and logs its memory.
func (i *installation) measureLiveMemory(ctx context.Context) (all bridgeMetrics, err error) {
	for n, c := range i.clients {
		if err := i.profileMemory(ctx, n); err != nil {
			return nil, err
		}
		m, err := c.readMetrics(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, m)
		i.bench.Logf("%s: %.0f sessions, limit %.0f, live heap %.1f MiB, stacks %.1f MiB, resident %.1f MiB",
			bridgeName(n), m["fairlead_bridge_sessions"], m["fairlead_bridge_sessions_limit"],
			m["go_memstats_heap_alloc_bytes"]/mebibyte, m["go_memstats_stack_inuse_bytes"]/mebibyte,
			m["process_resident_memory_bytes"]/mebibyte)
	}
	return all, nil
}

// profileMemory makes the nth bridge collect its garbage. With -profiles, it also saves the goroutines and the heap.
func (i *installation) profileMemory(ctx context.Context, n int) error {
	if i.bench.profileDir != "" {
		if _, err := i.fetchProfile(ctx, n, "goroutine", "goroutine", requestTimeout); err != nil {
			return err
		}
	}
	_, err := i.fetchProfile(ctx, n, "heap", "heap?gc=1", requestTimeout)
	return err
}
