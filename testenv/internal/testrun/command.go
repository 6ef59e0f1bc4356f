package testrun

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"
)

// shutdownTimeout is how long a step has to clean up after an interrupt.
const shutdownTimeout = 30 * time.Second

// execute runs command in the directory and environment of step, and passes each line of standard output to handle.
func (r *Runner) execute(ctx context.Context, step Step, command []string, handle func(line string)) error {
	if !step.NoTimeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, stepTimeout, fmt.Errorf("timed out after %s", stepTimeout))
		defer cancel()
	}
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir = filepath.Join(r.Root, step.Dir)
	cmd.Env = slices.Concat(cmd.Environ(), r.Plan.Env, step.Env)
	if step.Test != nil {
		cmd.Env = append(cmd.Env, step.Test.env()...)
	}
	stdout, stderr := &lineWriter{handle: handle}, &lineWriter{handle: r.println}
	cmd.Stdout, cmd.Stderr = stdout, stderr
	// A step starts other processes, and all of them must receive the interrupt.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error {
		if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGINT); !errors.Is(err, syscall.ESRCH) {
			return err
		}
		return os.ErrProcessDone
	}
	cmd.WaitDelay = shutdownTimeout
	err := cmd.Run()
	stdout.flush()
	stderr.flush()
	if ctx.Err() != nil {
		if cmd.Process != nil {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // The group is usually empty by now.
		}
		return context.Cause(ctx)
	}
	return err
}

// exitStatus returns the exit status in err, or -1 if the command did not exit normally.
func exitStatus(err error) int {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	return -1
}

// lineWriter passes complete lines to handle.
type lineWriter struct {
	handle  func(line string)
	pending []byte
}

func (w *lineWriter) Write(data []byte) (int, error) {
	w.pending = append(w.pending, data...)
	for {
		line, rest, found := bytes.Cut(w.pending, []byte("\n"))
		if !found {
			return len(data), nil
		}
		w.handle(string(line))
		w.pending = rest
	}
}

func (w *lineWriter) flush() {
	if len(w.pending) > 0 {
		w.handle(string(w.pending))
	}
}

// syncWriter lets concurrent steps share one writer.
type syncWriter struct {
	mu  sync.Mutex
	out io.Writer
}

func (w *syncWriter) Write(data []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.out.Write(data)
}
