// Package container lets a program keep to what its container allows.
package container

import (
	"os"
	"runtime/debug"
	"strconv"
	"strings"
)

// files are where Linux says how much memory a container may have: cgroups version 2, and 1.
var cgroupLimitFiles = []string{"/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"}

// BoundMemory has Go collect earlier when the container's limit comes near, unless GOMEMLIMIT says it.
func SetMemoryLimit() {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	if limit := readMemoryLimit(cgroupLimitFiles); limit > 0 {
		debug.SetMemoryLimit(limit / 10 * 8)
	}
}

// limit is what the first of the files says, in bytes; 0: there is none.
func readMemoryLimit(files []string) int64 {
	for _, file := range files {
		content, _ := os.ReadFile(file)
		// "max" and a number near 2^63 say that there is none.
		n, err := strconv.ParseInt(strings.TrimSpace(string(content)), 10, 64)
		if err == nil && n > 0 && n < 1<<50 {
			return n
		}
	}
	return 0
}
