// Package command runs external programs, and stops them together with their children when the context is canceled.
package command

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// stopTimeout is how long a canceled program may take to exit before it is killed.
const stopTimeout = 10 * time.Second

// Options configure how a program runs. The zero value uses the directory and environment of this process.
type Options struct {
	Dir string
	// Env is added to the environment of this process.
	Env   []string
	Stdin io.Reader
	// Stderr receives the program's standard error. If Stderr is nil, the error of a failed run includes that output.
	Stderr io.Writer
}

// Run runs a program and returns its standard output. Errors do not include the arguments.
func Run(ctx context.Context, opts Options, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env, cmd.Stdin = opts.Dir, append(os.Environ(), opts.Env...), opts.Stdin
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = stopTimeout
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if opts.Stderr != nil {
		cmd.Stderr = opts.Stderr
	}
	err := cmd.Run()
	switch detail := strings.TrimSpace(stderr.String()); {
	case err == nil:
		return stdout.String(), nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case detail != "":
		return "", fmt.Errorf("%s: %w: %s", filepath.Base(program), err, detail)
	}
	return "", fmt.Errorf("%s: %w", filepath.Base(program), err)
}
