package sandbox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// CheckVisible returns an error if a sandbox mounts a private directory over path.
func CheckVisible(path string) error {
	for _, hidden := range []string{"/run/", "/var/lib/", "/var/log/"} {
		if strings.HasPrefix(path, hidden) {
			return fmt.Errorf("%s must not be in %s", path, hidden)
		}
	}
	return nil
}

// Isolate replaces the parts of the file system that a kubelet and a container runtime write to. The first process of
// the sandbox in dir calls it.
func Isolate(dir string) error {
	if os.Getpid() != 1 {
		return errors.New("this is not the first process of a sandbox")
	}
	for _, step := range []func(string) error{mountKernel, mountSysctls, mountState} {
		if err := step(dir); err != nil {
			return err
		}
	}
	// Volumes propagate to containers. The mounts have no peers outside the sandbox.
	return mount("", "/", "", unix.MS_REC|unix.MS_SHARED, "")
}

func mount(source, target, kind string, flags uintptr, options string) error {
	if err := unix.Mount(source, target, kind, flags, options); err != nil {
		return fmt.Errorf("mount %s: %w", target, err)
	}
	return nil
}

func bindReadOnly(source, target string) error {
	if err := mount(source, target, "", unix.MS_BIND, ""); err != nil {
		return err
	}
	return mount("", target, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, "")
}

// mountKernel mounts /proc, /sys and the cgroups as the new namespaces see them.
func mountKernel(string) error {
	hierarchies, err := currentHierarchies()
	if err != nil {
		return err
	}
	if err := errors.Join(
		mount("proc", "/proc", "proc", 0, ""),
		unix.Unmount("/sys", unix.MNT_DETACH),
		mount("sysfs", "/sys", "sysfs", unix.MS_RDONLY, ""),
		mount("tmpfs", cgroupRoot, "tmpfs", 0, ""),
	); err != nil {
		return err
	}
	for _, h := range hierarchies {
		options := h.controllers
		if strings.HasPrefix(options, "name=") {
			options = "none," + options
		}
		err = errors.Join(err, os.Mkdir(h.mountPoint(), 0o755), mount("cgroup", h.mountPoint(), "cgroup", 0, options))
	}
	return err
}

// mountSysctls makes the machine's sysctls read-only. The kubelet starts only if some of them have certain values, so
// it reads those from plain files.
func mountSysctls(dir string) (err error) {
	for _, path := range []string{"/proc/sys/vm", "/proc/sys/kernel", "/proc/sys/fs"} {
		err = errors.Join(err, bindReadOnly(path, path))
	}
	for name, value := range map[string]string{
		"vm/overcommit_memory": "1", "vm/panic_on_oom": "0", "kernel/panic": "10", "kernel/panic_on_oops": "1",
		"kernel/keys/root_maxkeys": "1000000", "kernel/keys/root_maxbytes": "25000000",
	} {
		file := filepath.Join(dir, "sysctl-"+filepath.Base(name))
		err = errors.Join(err, os.WriteFile(file, []byte(value), 0o644), bindReadOnly(file, "/proc/sys/"+name))
	}
	return err
}

// mountState mounts private directories for state and logs, and an empty kernel log.
func mountState(dir string) error {
	err := mount("tmpfs", "/run", "tmpfs", 0, "")
	for _, path := range []string{"/var/lib", "/var/log"} {
		err = errors.Join(err, os.MkdirAll(dir+path, 0o755), mount(dir+path, path, "", unix.MS_BIND, ""))
	}
	if err != nil {
		return err
	}
	const kernelLog = "/run/kmsg"
	if err := unix.Mkfifo(kernelLog, 0o600); err != nil {
		return err
	}
	// The descriptor stays open, because opening a FIFO for reading blocks until it has a writer.
	if _, err := unix.Open(kernelLog, unix.O_RDWR|unix.O_CLOEXEC, 0); err != nil {
		return err
	}
	return mount(kernelLog, "/dev/kmsg", "", unix.MS_BIND, "")
}
