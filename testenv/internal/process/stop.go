package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
)

// pollInterval is how often Wait checks a process. There is no portable way to be notified when a process that is not a
// child exits.
const pollInterval = 20 * time.Millisecond

// abortTimeout is how long a process may take to exit on its AbortSignal.
const abortTimeout = 10 * time.Second

// killTimeout is how long a process may take to exit on SIGKILL. Each of its threads must run once more, and the kernel
// must free its memory. For a large JVM on a saturated machine, that takes longer than ten seconds.
const killTimeout = 2 * time.Minute

// Signal sends a signal to the process if it is alive, and reports whether the signal was sent.
func (p *Process) Signal(signal syscall.Signal) bool {
	// Open the handle (a pidfd) before checking the identity, so that the handle cannot refer to a process that reused
	// the PID.
	handle, err := os.FindProcess(p.PID)
	if err != nil {
		return false
	}
	defer func() { _ = handle.Release() }()
	return p.Alive() && handle.Signal(signal) == nil
}

// Wait returns nil when the process has exited, or the context's error if ctx ends first.
func (p *Process) Wait(ctx context.Context) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for p.Alive() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
	return nil
}

// Stop sends SIGTERM and, after grace, SIGKILL. It does not stop the process's children; use Table.StopAll for that.
func (p *Process) Stop(ctx context.Context, grace time.Duration) error {
	if !p.Signal(cmp.Or(p.StopSignal, syscall.SIGTERM)) {
		return nil
	}
	waitCtx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	if p.Wait(waitCtx) == nil {
		return nil
	}
	return p.Kill(ctx)
}

// Kill sends SIGKILL and waits for the process to exit.
func (p *Process) Kill(ctx context.Context) error {
	if p.AbortSignal != 0 && p.Signal(p.AbortSignal) {
		abortCtx, cancel := context.WithTimeout(ctx, abortTimeout)
		defer cancel()
		_ = p.Wait(abortCtx) // A process that keeps running is killed below.
	}
	if !p.Signal(syscall.SIGKILL) {
		return nil
	}
	waitCtx, cancel := context.WithTimeout(ctx, killTimeout)
	defer cancel()
	if err := p.Wait(waitCtx); err != nil {
		return fmt.Errorf("process %d (%s) does not end on SIGKILL", p.PID, p.Name)
	}
	return nil
}

// StopAll stops all processes in the table and their descendants, and removes their records. It sends SIGTERM to the
// recorded processes, and after grace SIGKILL to every process with the table's mark.
func (t *Table) StopAll(ctx context.Context, grace time.Duration) error {
	all, err := t.List()
	if err != nil {
		return err
	}
	for _, p := range all {
		p.Signal(cmp.Or(p.StopSignal, syscall.SIGTERM))
	}
	waitCtx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	for _, p := range all {
		_ = p.Wait(waitCtx) // processes that keep running are killed below
	}
	var failures []error
	for _, p := range all {
		failures = append(failures, p.Kill(ctx))
	}
	// A process may start a child while it is being killed.
	for round := 0; round < 5; round++ {
		remaining := t.markedProcesses()
		if len(remaining) == 0 {
			break
		}
		for _, p := range remaining {
			failures = append(failures, p.Kill(ctx))
		}
	}
	if err := errors.Join(failures...); err != nil {
		return err
	}
	for _, p := range all {
		if err := t.Remove(p.Name); err != nil {
			return err
		}
	}
	return nil
}
