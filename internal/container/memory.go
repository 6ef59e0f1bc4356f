// Package container adapts the Go runtime to the limits of its container.
package container

import (
	"os"
	"runtime/debug"
	"strconv"
	"strings"
)

// cgroupLimitFiles hold the container's memory limit under cgroup v2 and cgroup v1.
var cgroupLimitFiles = []string{"/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"}

// SetMemoryLimit sets Go's soft memory limit to 80% of the container's limit, unless GOMEMLIMIT is set.
func SetMemoryLimit() {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	if limit := readMemoryLimit(cgroupLimitFiles); limit > 0 {
		debug.SetMemoryLimit(limit / 10 * 8)
	}
}

// readMemoryLimit returns the first limit in the files, in bytes, or 0 if there is no limit.
func readMemoryLimit(files []string) int64 {
	for _, file := range files {
		content, _ := os.ReadFile(file)
		// Both "max" and a number near 2^63 mean unlimited.
		n, err := strconv.ParseInt(strings.TrimSpace(string(content)), 10, 64)
		if err == nil && n > 0 && n < 1<<50 {
			return n
		}
	}
	return 0
}
