package memory

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// defaultGCPercent replaces Go's default of 100, which would keep twice the live heap resident. An agent's live
	// heap is small and stable, and most allocations are short-lived decoded resources.
	defaultGCPercent = 50
	// listGCPercent is the GC target percentage while the agent is listing resources. Lists allocate the most, so they
	// determine the peak heap size.
	listGCPercent = 25
	// heapCheckInterval is how often the heap is sampled. Memory is freed only if little was allocated during the last
	// interval.
	heapCheckInterval = 15 * time.Second
	// minReclaimableBytes is the smallest amount of unused memory that justifies a forced garbage collection.
	minReclaimableBytes = 4 << 20
)

// ConfigureGC sets the GC target percentage, unless GOGC is set.
func ConfigureGC() { setGCPercent(defaultGCPercent) }

func setGCPercent(percent int) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
}

// ListTracker counts the Kubernetes lists that are running in the process, and lowers the GC target while any list is
// running.
type ListTracker struct {
	mu          sync.Mutex
	activeLists int
}

// Add records the start (1) or end (-1) of a list.
func (l *ListTracker) Add(delta int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.activeLists == 0 {
		setGCPercent(listGCPercent)
	}
	if l.activeLists += delta; l.activeLists == 0 {
		setGCPercent(defaultGCPercent)
	}
}

// heapStats is a sample of the heap, in bytes.
type heapStats struct {
	// liveBytes is the heap that survived the last garbage collection. residentBytes is the heap memory that has not
	// been returned to the operating system. totalAllocatedBytes is the total allocation since startup.
	liveBytes, residentBytes, totalAllocatedBytes uint64
	// fragmentedBytes is the unused memory that the last forced collection could not return.
	fragmentedBytes uint64
}

// reclaimableBytes estimates how much memory could be returned to the operating system.
func (h heapStats) reclaimableBytes() uint64 {
	return h.residentBytes - min(h.liveBytes+h.fragmentedBytes, h.residentBytes)
}

// shouldFreeMemory reports whether to return memory to the operating system. Two conditions must hold. Enough memory
// must be reclaimable. Little must have been allocated between the two samples, which suggests that the memory will not
// be needed again soon.
func shouldFreeMemory(before, current heapStats) bool {
	surplus := current.reclaimableBytes()
	return surplus >= max(minReclaimableBytes, current.liveBytes/8) &&
		current.totalAllocatedBytes-before.totalAllocatedBytes < surplus/2
}

func readHeapStats() heapStats {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) uint64 { return samples[i].Value.Uint64() }
	return heapStats{liveBytes: value(0), totalAllocatedBytes: value(1), residentBytes: value(2) + value(3) + value(4)}
}

// RunHeapTrimmer returns unused heap memory to the operating system after lists finish, until ctx is canceled. When
// idle, Go collects only every two minutes and releases memory slowly.
func RunHeapTrimmer(ctx context.Context) { trimHeap(ctx, readHeapStats, debug.FreeOSMemory) }

func trimHeap(ctx context.Context, readStats func() heapStats, freeMemory func()) {
	before := readStats()
	for range wake.Every(ctx, heapCheckInterval) {
		current := readStats()
		current.fragmentedBytes = min(before.fragmentedBytes, current.reclaimableBytes())
		if shouldFreeMemory(before, current) {
			freeMemory()
			current = readStats()
			current.fragmentedBytes = current.reclaimableBytes()
		}
		before = current
	}
}
