package build

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// tailLines is the number of output lines in the error of a failed command.
const tailLines = 25

// Run runs a command and returns its standard output. An error includes the last lines of output. Canceling ctx
// terminates the whole process group, because compilers and Maven start child processes.
func Run(ctx context.Context, dir string, environment []string, program string, arguments ...string) (string, error) {
	return runWithStderr(ctx, dir, environment, io.Discard, program, arguments...)
}

// runWithStderr is like Run, but also streams standard error to stderrCopy.
func runWithStderr(ctx context.Context, dir string, environment []string, stderrCopy io.Writer, program string,
	arguments ...string) (string, error) {
	command := exec.CommandContext(ctx, program, arguments...)
	command.Dir = dir
	command.Env = append(os.Environ(), environment...)
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGTERM) }
	command.WaitDelay = 10 * time.Second
	var out, stderr bytes.Buffer
	command.Stdout, command.Stderr = &out, io.MultiWriter(&stderr, stderrCopy)
	if err := command.Run(); err != nil {
		if ctx.Err() != nil {
			return "", ctx.Err()
		}
		return "", fmt.Errorf("%s %s: %w\n%s", program, strings.Join(arguments, " "), err,
			Tail(out.String()+stderr.String(), tailLines))
	}
	return out.String(), nil
}

// Tail returns the last lines of text.
func Tail(text string, lines int) string {
	all := strings.Split(strings.TrimRight(text, "\n"), "\n")
	if len(all) > lines {
		all = all[len(all)-lines:]
	}
	return strings.Join(all, "\n")
}
