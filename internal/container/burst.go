package container

import (
	"math"
	"os"
	"runtime/debug"
	"sync"
)

// burstGCPercent is the GC target percentage during a burst. The soft memory limit usually applies first.
const burstGCPercent = 400

// BurstTracker trades memory for CPU time while many tasks run: it lets the heap grow up to the soft memory limit, so
// that garbage is collected less often. It has no effect without a memory limit, or if GOGC is set.
type BurstTracker struct {
	// MinTasks is the number of running tasks from which a burst begins.
	MinTasks int

	mu      sync.Mutex
	tasks   int
	isBurst bool
	// normalGCPercent is the percentage to restore after the burst.
	normalGCPercent int
}

// Add records the start (1) or end (-1) of a task.
func (b *BurstTracker) Add(delta int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.tasks += delta
	switch isBurst := b.tasks >= b.MinTasks; {
	case isBurst && !b.isBurst && hasMemoryLimit() && os.Getenv("GOGC") == "":
		b.isBurst, b.normalGCPercent = true, debug.SetGCPercent(burstGCPercent)
	case !isBurst && b.isBurst:
		b.isBurst = false
		debug.SetGCPercent(b.normalGCPercent)
	}
}

func hasMemoryLimit() bool { return debug.SetMemoryLimit(-1) != math.MaxInt64 }
