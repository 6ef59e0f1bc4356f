package memory

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"
)

func TestShouldFreeMemory_RequiresIdleHeapWithSurplus(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		before, now heapStats
		want        bool
	}{
		"lists finished": {heapStats{totalAllocatedBytes: 900 * mib},
			heapStats{liveBytes: 40 * mib, residentBytes: 90 * mib, totalAllocatedBytes: 901 * mib}, true},
		"lists running": {heapStats{totalAllocatedBytes: 800 * mib},
			heapStats{liveBytes: 40 * mib, residentBytes: 90 * mib, totalAllocatedBytes: 901 * mib}, false},
		"small surplus": {heapStats{totalAllocatedBytes: 901 * mib},
			heapStats{liveBytes: 4 * mib, residentBytes: 7 * mib, totalAllocatedBytes: 901 * mib}, false},
		"small surplus relative to the heap": {heapStats{totalAllocatedBytes: 901 * mib},
			heapStats{liveBytes: 400 * mib, residentBytes: 430 * mib, totalAllocatedBytes: 901 * mib}, false},
		"high allocation rate": {heapStats{totalAllocatedBytes: 900 * mib},
			heapStats{liveBytes: 10 * mib, residentBytes: 20 * mib, totalAllocatedBytes: 906 * mib}, false},
		"no collection yet": {heapStats{}, heapStats{liveBytes: 0, residentBytes: 3 * mib,
			totalAllocatedBytes: 3 * mib}, false},
		"live is above resident": {heapStats{}, heapStats{liveBytes: 9, residentBytes: 3}, false},
	} {
		if got := shouldFreeMemory(c.before, c.now); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestTrimHeap_DoesNotRepeatForFragmentedMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		stats, collections := heapStats{liveBytes: 34 << 20, residentBytes: 90 << 20}, 0
		trimHeap(ctx, func() heapStats { return stats }, func() {
			collections++
			stats.residentBytes = 45 << 20
		})
		if collections != 1 {
			t.Errorf("got %d forced collections in an idle hour, want 1", collections)
		}
	})
}

var retained []byte

func TestReadHeapStats_TracksAllocations(t *testing.T) {
	debug.FreeOSMemory()
	before := readHeapStats()
	retained = make([]byte, 64<<20)
	for i := range retained {
		retained[i] = 1
	}
	runtime.GC()
	allocated := readHeapStats()
	retained = nil
	runtime.GC()
	after := readHeapStats()
	debug.FreeOSMemory()
	freed := readHeapStats()
	if grown := allocated.liveBytes - before.liveBytes; grown < 60<<20 ||
		allocated.totalAllocatedBytes-before.totalAllocatedBytes < 60<<20 {
		t.Errorf("live grew by %d", grown)
	}
	if after.reclaimableBytes() < 60<<20 || !shouldFreeMemory(after, after) || freed.reclaimableBytes() > 10<<20 {
		t.Errorf("surplus %d, after freeing: %d", after.reclaimableBytes(), freed.reclaimableBytes())
	}
}

func TestListTracker_LowersGCPercentUnlessGOGCIsSet(t *testing.T) {
	const configured = 300
	defer debug.SetGCPercent(debug.SetGCPercent(configured))
	for gogc, want := range map[string][]uint64{
		"":    {listGCPercent, listGCPercent, listGCPercent, defaultGCPercent, listGCPercent, defaultGCPercent},
		"300": {configured, configured, configured, configured, configured, configured},
	} {
		t.Setenv("GOGC", gogc)
		debug.SetGCPercent(configured)
		var listings ListTracker
		for i, delta := range []int{1, 1, -1, -1, 1, -1} {
			listings.Add(delta)
			sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
			metrics.Read(sample)
			if got := sample[0].Value.Uint64(); got != want[i] {
				t.Errorf("GOGC=%s, step %d: %d %%, want %d", gogc, i, got, want[i])
			}
		}
	}
}
