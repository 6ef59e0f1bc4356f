package scenario

import (
	"fmt"
	"os"
)

// ResidentMemory returns the resident memory of a process in human-readable form.
func ResidentMemory(pid int) string {
	var total, resident int
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return "gone"
	}
	if _, err = fmt.Sscan(string(content), &total, &resident); err != nil {
		return "unknown"
	}
	return fmt.Sprintf("%d MiB", resident*os.Getpagesize()>>20)
}
