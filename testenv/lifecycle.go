package testenv

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/process"
	"github.com/fairlead/fairlead/testenv/internal/sandbox"
	"github.com/fairlead/fairlead/testenv/wallclock"
)

// shutdownGracePeriod is how long a component may take to exit on SIGTERM before it is killed. Clouddriver takes four
// seconds, or twice that on a busy machine.
const shutdownGracePeriod = 20 * time.Second

// Components returns the names of the components that can be stopped and restarted.
func Components() []string {
	return append([]string{"agent", "bridge", "clouddriver", "mysql"}, serviceNames()...)
}

// Restart stops a component and starts it again with the same configuration and ports. It returns when all components
// are healthy; for example, an agent is unhealthy until it has reconnected to a restarted bridge. If another component
// is stopped, it waits only for the restarted one.
//
// component is one of Components, and n is its zero-based index in env.json. With kill, the component gets no graceful
// shutdown.
func (e *Env) Restart(ctx context.Context, component string, n int, kill bool) error {
	if err := e.Stop(ctx, component, n, kill); err != nil {
		return err
	}
	if err := e.Start(ctx, component, n); err != nil {
		return err
	}
	all, err := e.table.List()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(p *process.Process) bool { return !p.Alive() }) {
		return nil // stopped on purpose, and other components may depend on it
	}
	for _, p := range all {
		if err := awaitHealthy(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// Pause suspends a component with SIGSTOP until Resume is called.
func (e *Env) Pause(component string, n int) error { return e.signal(component, n, syscall.SIGSTOP) }

// Resume continues a paused component.
func (e *Env) Resume(component string, n int) error { return e.signal(component, n, syscall.SIGCONT) }

// SetClock offsets a component's wall clock by d, until the component exits or SetClock is called again. It works only
// for Go programs on linux/amd64. See package wallclock.
func (e *Env) SetClock(component string, n int, d time.Duration) error {
	p, err := e.findProcess(component, n)
	if err != nil {
		return err
	}
	if !p.Alive() {
		return fmt.Errorf("%s has exited", p.Name)
	}
	return wallclock.Shift(p.PID, d)
}

func (e *Env) signal(component string, n int, s syscall.Signal) error {
	p, err := e.findProcess(component, n)
	if err != nil {
		return err
	}
	if !p.Alive() {
		return fmt.Errorf("%s has exited", p.Name)
	}
	if component == "mysql" {
		return SignalDatabase(p.PID, s)
	}
	return syscall.Kill(p.PID, s)
}

// DatabaseCPUTime returns the CPU time that a database server and its children have used.
func DatabaseCPUTime(pid int) time.Duration { return process.CPUTime(pid) }

// Stop stops a component without restarting it.
func (e *Env) Stop(ctx context.Context, component string, n int, kill bool) error {
	p, err := e.findProcess(component, n)
	if err != nil {
		return err
	}
	if kill {
		return p.Kill(ctx)
	}
	return p.Stop(ctx, shutdownGracePeriod)
}

// Start starts a stopped component and waits until it is healthy.
func (e *Env) Start(ctx context.Context, component string, n int) error {
	return e.StartProgram(ctx, component, n, "")
}

// StartProgram is like Start, but the component runs another program from now on, such as a result of Release. An
// empty path keeps the program.
func (e *Env) StartProgram(ctx context.Context, component string, n int, path string) error {
	old, err := e.findProcess(component, n)
	if err != nil {
		return err
	}
	if component == "orca" {
		if err := e.expireOrcaMessages(ctx); err != nil {
			return err
		}
	}
	spec := old.Spec
	if path != "" {
		spec.Args = append([]string{path}, spec.Args[1:]...)
	}
	spec.DiesWithParent = e.diesWithParent
	p, err := e.table.Start(spec)
	if err != nil {
		return err
	}
	if err := e.setPID(ctx, component, n, p.PID); err != nil {
		return err
	}
	return awaitHealthy(ctx, p)
}

// findProcess returns the process of a restartable component.
func (e *Env) findProcess(component string, n int) (*process.Process, error) {
	counts := map[string]int{"agent": len(e.Agents), "bridge": len(e.Bridges), "mysql": 1,
		"clouddriver": len(e.Clouddrivers)}
	count := counts[component]
	if e.service(component) != nil {
		count = 1
	}
	switch {
	case !slices.Contains(Components(), component):
		return nil, fmt.Errorf("unknown component %q: choose from %s", component, strings.Join(Components(), ", "))
	case count == 0:
		return nil, fmt.Errorf("this environment has no %s", component)
	case n < 0 || n >= count:
		return nil, fmt.Errorf("no %s %d: they count from 0 to %d", component, n, count-1)
	}
	return e.table.Get(processName(component, n))
}

// processName returns the name of a component's process.
func processName(component string, n int) string {
	if component == "mysql" || slices.Contains(serviceNames(), component) || component == "clouddriver" && n == 0 {
		return component
	}
	return component + "-" + strconv.Itoa(n)
}

// setPID records a component's new PID.
func (e *Env) setPID(ctx context.Context, component string, n, pid int) error {
	return e.update(ctx, func(env *Env) {
		switch component {
		case "agent":
			env.Agents[n].PID = pid
		case "bridge":
			env.Bridges[n].PID = pid
		case "clouddriver":
			env.Clouddrivers[n].PID = pid
			env.Clouddriver = &env.Clouddrivers[0]
		case "mysql":
			env.MySQL.PID = pid
		default:
			env.service(component).PID = pid
		}
	})
}

// update applies a change to e and to env.json. It rereads env.json first, because another process may have changed
// other fields.
func (e *Env) update(ctx context.Context, change func(*Env)) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var unlock func()
	err := Wait(ctx, func(context.Context) (err error) {
		unlock, err = lockDir(e.dir)
		return err
	})
	if err != nil {
		return err
	}
	defer unlock()
	stored, err := Open(e.dir)
	if err != nil {
		return err
	}
	change(e)
	change(stored)
	return stored.write()
}

// Down stops all processes of the environment. Logs and configuration remain in its directory.
func (e *Env) Down(ctx context.Context) error { return Down(ctx, e.dir) }

// Down stops all processes that were started in dir, even if the environment never became ready. It affects no other
// process, and succeeds if nothing is running.
func Down(ctx context.Context, dir string) error {
	if _, err := os.Stat(filepath.Join(dir, processesDir)); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s is not the directory of an environment", dir)
		}
		return err
	}
	table, err := process.OpenTable(filepath.Join(dir, processesDir))
	if err != nil {
		return err
	}
	processes, err := table.List()
	if err != nil {
		return err
	}
	if err := table.StopAll(ctx, gracePeriodFor(processes)); err != nil {
		return err
	}
	cleanupErr := errors.Join(deleteNamespaces(ctx, dir), sandbox.Clean(filepath.Join(dir, nodeName)))
	if err := os.Remove(filepath.Join(dir, envFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(cleanupErr, err)
	}
	return cleanupErr
}

// gracePeriodFor returns how long the processes of an environment may take to exit. It is normally zero, because the
// data is discarded and components would wait for each other. However, a container only stops if its Docker client is
// terminated gracefully.
func gracePeriodFor(processes []*process.Process) time.Duration {
	isDockerClient := func(p *process.Process) bool { return filepath.Base(p.Args[0]) == "docker" }
	if slices.ContainsFunc(processes, isDockerClient) {
		return shutdownGracePeriod
	}
	return 0
}
