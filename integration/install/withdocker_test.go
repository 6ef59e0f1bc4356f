package install

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// TestWithDocker_LeavesHostUnchanged uses a new network namespace as the host, so that a failure changes no real one.
func TestWithDocker_LeavesHostUnchanged(t *testing.T) {
	if *environment != "container" {
		t.Skip("needs docker: run with -env=container")
	}
	// This run downloads the script's dependencies, which is impossible in the namespace.
	if out, err := exec.CommandContext(t.Context(), "go", "run", "-C", "../..", "./testenv/cmd/prepare", "path",
		"docker").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, test := range []struct {
		name, lastCommand string
		signal            syscall.Signal
		exitCode          int
	}{
		{"exit", "exit 7", 0, 7},
		{"interrupt", "sleep infinity", syscall.SIGINT, 130},
		{"kill", "sleep infinity", syscall.SIGKILL, -1},
	} {
		t.Run(test.name, func(t *testing.T) {
			host := newFakeHost(t)
			before := host.networkState(t)
			// The socket does not exist, so the script starts a daemon. Every process inherits the mark.
			mark := "FAIRLEAD_RUN=" + t.TempDir()
			script := host.command(t, "./with-docker", "sh", "-ec",
				"docker network create test; echo command started; "+test.lastCommand)
			script.Env = append(os.Environ(), mark, "DOCKER_HOST=unix://"+filepath.Join(sharedDir, "none"))
			var output logbuffer.Buffer
			script.Stdout, script.Stderr, script.WaitDelay = &output, &output, time.Minute
			must.NoError(t, script.Start())
			must.NoError(t, testenv.Wait(must.Context(t, 5*time.Minute), func(context.Context) error {
				if !strings.Contains(output.String(), "command started") {
					return fmt.Errorf("the command has not started: %s", output.String())
				}
				return nil
			}))
			if test.signal != 0 {
				must.NoError(t, script.Process.Signal(test.signal))
			}
			if err := script.Wait(); script.ProcessState.ExitCode() != test.exitCode {
				t.Errorf("got %v, want exit code %d: %s", err, test.exitCode, output.String())
			}
			if after := host.networkState(t); after != before {
				t.Errorf("the host's network changed from\n%s\nto\n%s", before, after)
			}
			must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(context.Context) error {
				return checkNoProcessHas(mark)
			}))
		})
	}
}

// fakeHost is the path of a network namespace.
type fakeHost string

func newFakeHost(t *testing.T) fakeHost {
	t.Helper()
	holder := exec.CommandContext(t.Context(), "sleep", "infinity")
	holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	must.NoError(t, holder.Start())
	t.Cleanup(func() { _ = holder.Wait() }) // The test's context kills the process.
	host := fakeHost(fmt.Sprintf("/proc/%d/ns/net", holder.Process.Pid))
	// A new namespace inherits this setting.
	must.NoError(t, host.command(t, "sh", "-c", "echo 0 >/proc/sys/net/ipv4/ip_forward").Run())
	return host
}

func (h fakeHost) command(t *testing.T, args ...string) *exec.Cmd {
	return exec.CommandContext(must.Context(t, 10*time.Minute), "nsenter",
		append([]string{"--net=" + string(h)}, args...)...)
}

// networkState returns the forwarding setting of each device, the routes, and the firewall tables that have been used.
func (h fakeHost) networkState(t *testing.T) string {
	t.Helper()
	out, err := h.command(t, "sh", "-ec", `grep . /proc/sys/net/ipv4/conf/*/forwarding /proc/net/route
if [ -e /proc/net/ip_tables_names ]; then cat /proc/net/ip_tables_names; fi`).Output()
	must.NoError(t, err)
	return string(out)
}

// checkNoProcessHas returns an error if the environment of a process contains variable.
func checkNoProcessHas(variable string) error {
	files, err := filepath.Glob("/proc/[0-9]*/environ")
	for _, file := range files {
		content, _ := os.ReadFile(file) // The process may have exited.
		if strings.Contains(string(content), variable+"\x00") {
			return fmt.Errorf("process %s is still running", filepath.Dir(file))
		}
	}
	return err
}
