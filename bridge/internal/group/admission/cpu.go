package admission

import (
	"runtime"
	"runtime/metrics"
)

// maxRunnablePerCPU is the number of goroutines that may wait for each CPU before the process counts as busy.
const maxRunnablePerCPU = 2

// IsCPUBusy reports whether goroutines of this process are waiting for a CPU.
func IsCPUBusy() bool {
	sample := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64() > uint64(maxRunnablePerCPU*runtime.GOMAXPROCS(0))
}
