package sandbox

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	cgroupRoot = "/sys/fs/cgroup"
	// cgroupRecord is the file that lists the cgroups of a sandbox.
	cgroupRecord = "cgroups"
	// cpuShares is the weight of four threads. By default, a busy machine gives the whole sandbox that of one.
	cpuShares = "4096"
	// exitTimeout is how long the killed processes of a sandbox may take to exit.
	exitTimeout = 30 * time.Second
)

// hierarchy is a cgroup v1 hierarchy, and the current process's path in it.
type hierarchy struct{ controllers, path string }

func (h hierarchy) has(controller string) bool {
	return slices.Contains(strings.Split(h.controllers, ","), controller)
}

func (h hierarchy) mountPoint() string {
	return filepath.Join(cgroupRoot, strings.TrimPrefix(h.controllers, "name="))
}

func (h hierarchy) dir() string { return filepath.Join(h.mountPoint(), h.path) }

func currentHierarchies() ([]hierarchy, error) {
	content, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	return parseHierarchies(string(content))
}

// parseHierarchies parses /proc/PID/cgroup. It returns an error if a controller that the kubelet needs is missing.
func parseHierarchies(content string) ([]hierarchy, error) {
	var all []hierarchy
	for line := range strings.Lines(content) {
		if fields := strings.SplitN(strings.TrimSpace(line), ":", 3); len(fields) == 3 && fields[1] != "" {
			all = append(all, hierarchy{controllers: fields[1], path: fields[2]})
		}
	}
	for _, controller := range []string{"memory", "cpu", "cpuacct", "cpuset", "devices", "freezer", "pids"} {
		if !slices.ContainsFunc(all, func(h hierarchy) bool { return h.has(controller) }) {
			return nil, fmt.Errorf("cgroup v1 has no %s controller, and cgroup v2 is not supported", controller)
		}
	}
	return all, nil
}

// createCgroups creates a child of each of the current process's cgroups.
func createCgroups(dir string) (parents, groups []string, err error) {
	hierarchies, err := currentHierarchies()
	if err != nil {
		return nil, nil, err
	}
	name := "fairlead-testenv-" + rand.Text()[:8]
	for _, h := range hierarchies {
		parents, groups = append(parents, h.dir()), append(groups, filepath.Join(h.dir(), name))
	}
	if err := os.WriteFile(filepath.Join(dir, cgroupRecord), []byte(strings.Join(groups, "\n")), 0o600); err != nil {
		return nil, nil, err
	}
	for i, h := range hierarchies {
		err = errors.Join(err, os.Mkdir(groups[i], 0o755))
		if h.has("cpu") {
			err = errors.Join(err, writeSetting(groups[i], "cpu.shares", cpuShares))
		}
		if h.has("cpuset") {
			err = errors.Join(err, inheritSetting(groups[i], "cpuset.cpus"), inheritSetting(groups[i], "cpuset.mems"))
		}
	}
	return parents, groups, err
}

func writeSetting(group, name, value string) error {
	return os.WriteFile(filepath.Join(group, name), []byte(value), 0o644)
}

func inheritSetting(group, name string) error {
	value, err := os.ReadFile(filepath.Join(filepath.Dir(group), name))
	if err != nil {
		return err
	}
	return writeSetting(group, name, string(value))
}

func joinCgroups(groups []string) (err error) {
	for _, group := range groups {
		err = errors.Join(err, writeSetting(group, "cgroup.procs", strconv.Itoa(os.Getpid())))
	}
	return err
}

// Clean removes the cgroups and the /var/lib of the sandbox in dir, whose first process must have been killed. It does
// nothing if there is no such sandbox.
func Clean(dir string) error {
	record := filepath.Join(dir, cgroupRecord)
	content, err := os.ReadFile(record)
	if err != nil {
		return ignoreNotExist(err)
	}
	for deadline := time.Now().Add(exitTimeout); ; time.Sleep(50 * time.Millisecond) {
		var err error
		for group := range strings.SplitSeq(string(content), "\n") {
			err = errors.Join(err, removeCgroup(group))
		}
		if err == nil {
			return errors.Join(os.RemoveAll(filepath.Join(dir, "var/lib")), os.RemoveAll(record))
		}
		if time.Now().After(deadline) {
			return err
		}
	}
}

// removeCgroup removes a cgroup and its descendants. It fails while they have processes.
func removeCgroup(group string) error {
	entries, err := os.ReadDir(group)
	if err != nil {
		return ignoreNotExist(err)
	}
	for _, entry := range entries {
		if entry.IsDir() {
			err = errors.Join(err, removeCgroup(filepath.Join(group, entry.Name())))
		} else if entry.Name() == "freezer.state" {
			// The runtime may have been killed while it had frozen a container, which then cannot exit.
			err = errors.Join(err, writeSetting(group, entry.Name(), "THAWED"))
		}
	}
	return errors.Join(err, os.Remove(group))
}

func ignoreNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
