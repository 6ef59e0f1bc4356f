package rollouts

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"syscall"
)

// loadNiceness gives a thread about a tenth of the CPU weight of a normal thread.
const loadNiceness = 10

// lowerPriority lowers the scheduling priority of processes. A real cluster does not share its CPUs with the bridge.
// At equal priority, most of a deploy's slowdown is the embedded cluster waiting for a core.
func lowerPriority(pids ...int) error {
	for _, pid := range pids {
		// Linux has a priority for each thread. New threads inherit it.
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		if err != nil {
			return err
		}
		for _, thread := range threads {
			id, err := strconv.Atoi(thread.Name())
			if err == nil {
				err = syscall.Setpriority(syscall.PRIO_PROCESS, id, loadNiceness)
			}
			if err != nil && !errors.Is(err, syscall.ESRCH) { // The thread may have exited.
				return fmt.Errorf("cannot lower the priority of process %d: %w", pid, err)
			}
		}
	}
	return nil
}
