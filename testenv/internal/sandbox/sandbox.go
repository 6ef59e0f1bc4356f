// Package sandbox runs a process in private Linux namespaces and cgroups, so that a kubelet and a container runtime can
// run without changing the machine. It is no security boundary: the process is root and sees the machine's files.
//
// Invariants:
//   - All processes, mounts and network devices of a sandbox end with its first process.
//   - Its cgroups are children of the caller's, so the caller's limits apply. They are recorded before they are
//     created, so that Clean can remove them after the caller was killed.
package sandbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

func processAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS |
			unix.CLONE_NEWCGROUP,
		// With this flag, Go also stops the propagation of mounts to the machine.
		Unshareflags: unix.CLONE_NEWNS,
		Pdeathsig:    syscall.SIGKILL,
	}
}

// Check returns the reason why this machine does not allow a sandbox, or nil.
func Check() error {
	if os.Geteuid() != 0 {
		return errors.New("the user is not root")
	}
	hierarchies, err := currentHierarchies()
	if err != nil {
		return err
	}
	for _, h := range hierarchies {
		if err := unix.Access(h.dir(), unix.W_OK); err != nil {
			return fmt.Errorf("cannot create a cgroup in %s: %w", h.dir(), err)
		}
	}
	probe := exec.Command("true")
	probe.SysProcAttr = processAttributes()
	if err := probe.Run(); err != nil {
		return fmt.Errorf("cannot create namespaces: %w", err)
	}
	return nil
}

// Run runs command as the first process of a new sandbox until it exits or ctx is done. The command must call Isolate.
// dir holds the files of the sandbox.
func Run(ctx context.Context, dir string, command *exec.Cmd) (err error) {
	defer func() { err = errors.Join(err, Clean(dir)) }()
	parents, groups, err := createCgroups(dir)
	if err != nil {
		return err
	}
	// The root of a new cgroup namespace is the cgroup of its creator.
	if err = joinCgroups(groups); err == nil {
		command.SysProcAttr = processAttributes()
		if err = command.Start(); err == nil {
			defer func() { _ = command.Process.Kill() }()
		}
	}
	if err := errors.Join(err, joinCgroups(parents)); err != nil {
		return err
	}
	exited := make(chan error, 1)
	go func() { exited <- command.Wait() }()
	select {
	case err := <-exited:
		return err
	case <-ctx.Done():
		return nil // Clean waits for the processes, after it has thawed any that are frozen.
	}
}
