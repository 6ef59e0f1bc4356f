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

// unlimitedBytes is the size from which a limit means that there is none.
const unlimitedBytes = 1 << 50

// SetMemoryLimit sets Go's soft memory limit to 80% of the container's limit, unless GOMEMLIMIT is set.
func SetMemoryLimit() {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	if limit := readMemoryLimit(cgroupLimitFiles); limit > 0 {
		debug.SetMemoryLimit(limit / 10 * 8)
	}
}

// MemoryLimit returns how many bytes the process may use, or 0 if there is no limit. Go's soft limit counts as 80% of a
// container's limit, so GOMEMLIMIT can lower the container's limit or replace a missing one.
func MemoryLimit() int64 {
	return effectiveLimit(readMemoryLimit(cgroupLimitFiles), debug.SetMemoryLimit(-1))
}

func effectiveLimit(containerLimit, softLimit int64) int64 {
	if softLimit <= 0 || softLimit >= unlimitedBytes {
		return containerLimit
	}
	if containerLimit > 0 && softLimit >= containerLimit/10*8 {
		return containerLimit
	}
	return softLimit / 8 * 10
}

// readMemoryLimit returns the first limit in the files, in bytes, or 0 if there is no limit.
func readMemoryLimit(files []string) int64 {
	for _, file := range files {
		content, _ := os.ReadFile(file)
		// Both "max" and a number near 2^63 mean unlimited.
		n, err := strconv.ParseInt(strings.TrimSpace(string(content)), 10, 64)
		if err == nil && n > 0 && n < unlimitedBytes {
			return n
		}
	}
	return 0
}
