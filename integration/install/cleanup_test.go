package install

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

var failAfterSetup = flag.Bool("fail", false, "fail as soon as an environment is up, to see what is left then")

// failIfRequested fails the test if -fail is set. Tests call it once their environment is running.
func failIfRequested(t *testing.T) {
	t.Helper()
	if *failAfterSetup {
		t.Fatal("fails, as it was told to")
	}
}

// TestSuite_CleansUpAfterAbort runs the suite twice in the same kind of environment: one run fails and the other is
// interrupted, both while components are running. No process, container, network, volume, image or temporary file may
// remain.
func TestSuite_CleansUpAfterAbort(t *testing.T) {
	if *environment == "container" {
		// Skip for the same reasons as the nested run would.
		_, err := testenv.FindContainerArtifacts(t.Context(), testenv.AvailableVersions(t)[0], io.Discard)
		testenv.SkipIfMissing(t, "an environment in containers", err)
		requireImages(t)
	}
	t.Run("a failure", func(t *testing.T) {
		r := newAbortedRun(t, "-fail")
		done := r.start(t)
		r.awaitResources(t)
		r.awaitExit(t, done)
		if code := r.cmd.ProcessState.ExitCode(); code != 1 ||
			!strings.Contains(r.output.String(), "fails, as it was told to") {
			t.Errorf("exit code %d, want 1 for failed tests: %s", code, tail(r.output.String()))
		}
		r.checkCleanedUp(t)
	})
	t.Run("an interrupt", func(t *testing.T) {
		r := newAbortedRun(t)
		done := r.start(t)
		r.awaitResources(t)
		must.NoError(t, r.cmd.Process.Signal(os.Interrupt))
		r.awaitExit(t, done)
		if code := r.cmd.ProcessState.ExitCode(); code != 130 {
			t.Errorf("exit code %d, want 130 for an interrupt: %s", code, tail(r.output.String()))
		}
		r.checkCleanedUp(t)
	})
}

// abortedRun is a nested run of the suite that fails or is interrupted.
type abortedRun struct {
	cmd    *exec.Cmd
	name   string
	tmp    string
	output logbuffer.Buffer
	// volumes lists the volumes of the containers that were observed.
	volumes []string
}

func newAbortedRun(t *testing.T, extraArgs ...string) *abortedRun {
	t.Helper()
	suite, err := os.Executable()
	must.NoError(t, err)
	// t.TempDir is unsuitable, because the database user needs access to the directory.
	tmp, err := os.MkdirTemp("", "fairlead-left-")
	must.NoError(t, err)
	must.NoError(t, os.Chmod(tmp, 0o711))
	t.Cleanup(func() { must.NoError(t, os.RemoveAll(tmp)) })
	what := map[string]string{"process": "^TestAgent_InstallsOnRealAPIServer$",
		"container": "^TestDeploy_EachInstallPathAndMode$/Operator"}[*environment]
	r := &abortedRun{name: fmt.Sprintf("bad.%d.%d", os.Getpid(), time.Now().UnixNano()), tmp: tmp}
	r.cmd = exec.CommandContext(t.Context(), "./run", append([]string{"-env=" + *environment, "-test.run", what},
		extraArgs...)...)
	r.cmd.Env = append(os.Environ(), "FAIRLEAD_SUITE="+suite, "FAIRLEAD_RUN="+r.name, imagesEnvVariable+"="+
		imageVersion(), "TMPDIR="+tmp)
	if *environment == "container" {
		r.cmd.Env = append(r.cmd.Env, "FAIRLEAD_TEST_CLOUDDRIVERS="+testenv.AvailableVersions(t)[0])
	}
	r.cmd.Stdout, r.cmd.Stderr = &r.output, &r.output
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return r
}

func (r *abortedRun) start(t *testing.T) <-chan error {
	t.Helper()
	must.NoError(t, r.cmd.Start())
	done := make(chan error, 1)
	go func() { done <- r.cmd.Wait() }()
	return done
}

// awaitResources waits until the run has created resources that could leak. These are temporary files, and either
// containers and a network, or a database, a control plane and a bridge.
func (r *abortedRun) awaitResources(t *testing.T) {
	t.Helper()
	err := testenv.Wait(must.Context(t, 2*time.Minute), func(context.Context) error {
		resources := r.listResources(t)
		missing := slices.DeleteFunc(map[string][]string{"process": {"processes", "files"},
			"container": {"containers", "networks", "files"}}[*environment], func(what string) bool {
			return len(resources[what]) > 0
		})
		if *environment == "process" && !slices.ContainsFunc(resources["processes"], func(name string) bool {
			return strings.HasSuffix(name, " mariadbd")
		}) {
			missing = append(missing, "database")
		}
		if *environment == "process" && len(resources["processes"]) < 5 {
			missing = append(missing, "five processes")
		}
		if len(missing) > 0 {
			return fmt.Errorf("the run has no %v yet", missing)
		}
		for _, id := range resources["containers"] {
			out, err := exec.CommandContext(t.Context(), "docker", "inspect", "--format",
				"{{range .Mounts}}{{.Name}} {{end}}", id).Output()
			if err == nil { // the container may have been removed
				r.volumes = append(r.volumes, strings.Fields(string(out))...)
			}
		}
		return nil
	})
	if err != nil {
		_ = r.cmd.Process.Signal(os.Interrupt) // the test fails regardless
		t.Fatalf("%v: %s", err, tail(r.output.String()))
	}
}

func (r *abortedRun) awaitExit(t *testing.T, done <-chan error) {
	t.Helper()
	select {
	case <-done: //nolint:errcheck // An aborted run fails.
	case <-time.After(3 * time.Minute):
		must.NoError(t, r.cmd.Process.Kill())
		t.Errorf("the run did not exit: %s", tail(r.output.String()))
	}
}

// checkCleanedUp fails the test if any resource remains. It waits, because killed processes take a moment to exit.
func (r *abortedRun) checkCleanedUp(t *testing.T) {
	t.Helper()
	must.NoError(t, testenv.Wait(must.Context(t, 2*time.Minute), func(context.Context) (err error) {
		for what, left := range r.listResources(t) {
			if len(left) > 0 {
				err = errors.Join(err, fmt.Errorf("%s are left: %v", what, left))
			}
		}
		return err
	}))
}

// listResources returns the run's existing resources by type.
func (r *abortedRun) listResources(t *testing.T) map[string][]string {
	t.Helper()
	found := map[string][]string{}
	docker := func(what string, command ...string) {
		out, err := exec.CommandContext(t.Context(), "docker", command...).Output()
		var exit *exec.ExitError
		if err != nil && !errors.As(err, &exit) {
			t.Fatal(err)
		}
		found[what] = strings.Fields(string(out))
	}
	if *environment == "container" {
		docker("containers", "ps", "-aq", "--filter", "label=fairlead.run="+r.name)
		docker("networks", "network", "ls", "-q", "--filter", "label=fairlead.run="+r.name)
		docker("images", "image", "ls", "-q", imagePrefix+"/*:"+r.name)
		for _, name := range r.volumes {
			if exec.CommandContext(t.Context(), "docker", "volume", "inspect", name).Run() == nil {
				found["volumes"] = append(found["volumes"], name)
			}
		}
	}
	processes, err := filepath.Glob("/proc/[0-9]*/environ")
	must.NoError(t, err)
	for _, file := range processes {
		// The components of an environment inherit no variables, but their arguments contain its directory.
		variables, err := os.ReadFile(file)
		arguments, _ := os.ReadFile(filepath.Join(filepath.Dir(file), "cmdline"))
		if err != nil || !strings.Contains(string(variables), "FAIRLEAD_RUN="+r.name+"\x00") &&
			!strings.Contains(string(arguments), r.tmp) {
			continue
		}
		name, _ := os.ReadFile(filepath.Join(filepath.Dir(file), "comm")) // the process may have exited
		found["processes"] = append(found["processes"], filepath.Base(filepath.Dir(file))+" "+
			strings.TrimSpace(string(name)))
	}
	files, err := os.ReadDir(r.tmp)
	must.NoError(t, err)
	for _, f := range files {
		found["files"] = append(found["files"], f.Name())
	}
	return found
}
