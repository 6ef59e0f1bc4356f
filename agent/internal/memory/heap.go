package memory

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	// percent is how much may be allocated between two collections, of what is live: Go's own 100 would have twice
	// resident of what is used. An agent's live heap is small and changes little; what it allocates is objects that it
	// reads and lets go.
	defaultGCPercent = 50
	// listingPercent holds while something is listed. Nothing else allocates as much, so the heap's peak is then.
	listGCPercent = 25
	// look is how often the heap is looked at, and the time after which an agent may count as calm.
	heapCheckInterval = 15 * time.Second
	// leastSurplus is what is worth a collection.
	minSurplusBytes = 4 << 20
)

// Bound sets how far the heap may grow beyond what is live, unless GOGC says it.
func ConfigureGC() { setGCPercent(defaultGCPercent) }

func setGCPercent(percent int) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
}

// Listings bounds the heap more tightly while any listing of the process is under way.
type ListTracker struct {
	mu      sync.Mutex
	running int
}

// Add counts a listing that begins (1) or has ended (-1).
func (l *ListTracker) Add(delta int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running == 0 {
		setGCPercent(listGCPercent)
	}
	if l.running += delta; l.running == 0 {
		setGCPercent(defaultGCPercent)
	}
}

// heap is the process's heap at one moment, in bytes.
type heapStats struct {
	// live is what the last collection left, resident what the heap has from the operating system; allocated is the sum
	// since the start.
	live, resident, allocated uint64
}

// surplus is what could be given back now, about.
func (h heapStats) surplus() uint64 {
	if h.resident < h.live {
		return 0
	}
	return h.resident - h.live
}

// calm tells whether it is worth while to collect and to give back what is not used: there is much, and it would not be
// needed again soon.
func shouldFreeMemory(before, current heapStats) bool {
	surplus := current.surplus()
	return surplus >= max(minSurplusBytes, current.live/8) && current.allocated-before.allocated < surplus/2
}

func readHeapStats() heapStats {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) uint64 { return samples[i].Value.Uint64() }
	return heapStats{live: value(0), allocated: value(1), resident: value(2) + value(3) + value(4)}
}

// Settle gives back what lists have left of the heap, once they are over, until ctx ends. Go itself collects every two
// minutes when little happens, and gives back slowly.
func RunHeapTrimmer(ctx context.Context) {
	ticker := time.NewTicker(heapCheckInterval)
	defer ticker.Stop()
	for before := readHeapStats(); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		current := readHeapStats()
		if shouldFreeMemory(before, current) {
			debug.FreeOSMemory()
			current = readHeapStats()
		}
		before = current
	}
}
