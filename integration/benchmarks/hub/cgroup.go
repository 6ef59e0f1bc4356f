package hub

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

const memoryHierarchy = "/sys/fs/cgroup/memory"

// cgroup is the directory of a memory cgroup (v1).
type cgroup string

// currentCgroup returns the memory cgroup of this process.
func currentCgroup() (cgroup, error) {
	content, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(content)) {
		if _, path, found := strings.Cut(strings.TrimSpace(line), ":memory:"); found {
			return cgroup(filepath.Join(memoryHierarchy, path)), nil
		}
	}
	return "", errors.New("cgroup v1 has no memory controller, and cgroup v2 is not supported")
}

// createChild creates a cgroup whose processes are killed if they exceed a limit.
func (c cgroup) createChild(name string, limitBytes int) (cgroup, error) {
	child := cgroup(c.file(name))
	if err := os.Mkdir(string(child), 0o755); err != nil {
		return "", err
	}
	err := errors.Join(
		child.write("memory.limit_in_bytes", limitBytes),
		child.write("memory.swappiness", 0),
		child.write("memory.oom_control", 0), // The new cgroup may have inherited a setting that pauses it instead.
	)
	if err != nil {
		return "", errors.Join(err, child.remove())
	}
	return child, nil
}

func (c cgroup) file(name string) string { return filepath.Join(string(c), name) }

func (c cgroup) write(name string, value int) error {
	return os.WriteFile(c.file(name), []byte(strconv.Itoa(value)), 0o644)
}

func (c cgroup) remove() error { return os.Remove(string(c)) }

// readNumber returns the number that follows key in a file.
func (c cgroup) readNumber(name, key string) (number float64, err error) {
	content, err := os.ReadFile(c.file(name))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(content), key)
	if _, err := fmt.Sscan(rest, &number); err != nil {
		return 0, fmt.Errorf("read %q from %s: %w", key, c.file(name), err)
	}
	return number, nil
}

func (c cgroup) oomKills() (float64, error) { return c.readNumber("memory.oom_control", "oom_kill ") }

// takePeakBytes returns the highest usage since the last call, including kernel memory and the page cache.
func (c cgroup) takePeakBytes() (float64, error) {
	const name = "memory.max_usage_in_bytes"
	peak, err := c.readNumber(name, "")
	return peak, errors.Join(err, c.write(name, 0))
}
