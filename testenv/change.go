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
	"syscall"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/process"
	"github.com/fairlead/fairlead/testenv/wallclock"
)

// graceToEnd is how long a part may take to end on SIGTERM before it is killed. Clouddriver takes four seconds, twice
// that on a busy machine.
const shutdownGracePeriod = 20 * time.Second

// Restart ends a part and starts it again with the same configuration, on the same ports; it returns when the part and
// all others that run are healthy: an agent whose bridge was restarted is not, until it has found it again. part is
// agent, bridge, clouddriver, mysql or orca; n counts from 0, as in env.json. With kill, the part gets no chance to
// say goodbye.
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
		return nil // ended by somebody on purpose: the others may well depend on it
	}
	for _, p := range all {
		if err := awaitHealthy(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// Pause stops a part as it is, in the middle of whatever it does (SIGSTOP), until Resume.
func (e *Env) Pause(component string, n int) error { return e.signal(component, n, syscall.SIGSTOP) }

// Resume lets a part that was paused go on.
func (e *Env) Resume(component string, n int) error { return e.signal(component, n, syscall.SIGCONT) }

// SetClock has a part's wall clock differ from the machine's by d, until it ends or is set again (package wallclock:
// parts in Go, on linux/amd64).
func (e *Env) SetClock(component string, n int, d time.Duration) error {
	p, err := e.findProcess(component, n)
	if err != nil {
		return err
	}
	if !p.Alive() {
		return fmt.Errorf("%s has ended", p.Name)
	}
	return wallclock.Shift(p.PID, d)
}

func (e *Env) signal(component string, n int, s syscall.Signal) error {
	p, err := e.findProcess(component, n)
	if err != nil {
		return err
	}
	if !p.Alive() {
		return fmt.Errorf("%s has ended", p.Name)
	}
	return syscall.Kill(p.PID, s)
}

// Stop ends a part, and leaves it so.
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

// Start starts a part that has ended, and returns when it is healthy.
func (e *Env) Start(ctx context.Context, component string, n int) error {
	old, err := e.findProcess(component, n)
	if err != nil {
		return err
	}
	spec := old.Spec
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

// find returns the process of a part that can be restarted.
func (e *Env) findProcess(component string, n int) (*process.Process, error) {
	counts := map[string]int{"agent": len(e.Agents), "bridge": len(e.Bridges), "mysql": 1,
		"clouddriver": len(e.Clouddrivers), "orca": 0}
	if e.Orca != nil {
		counts["orca"] = 1
	}
	count, ok := counts[component]
	switch {
	case !ok:
		return nil, fmt.Errorf("no part %q: choose agent, bridge, clouddriver, mysql or orca", component)
	case count == 0:
		return nil, fmt.Errorf("this environment has no %s", component)
	case n < 0 || n >= count:
		return nil, fmt.Errorf("no %s %d: they count from 0 to %d", component, n, count-1)
	}
	return e.table.Get(processName(component, n))
}

// partName is the name of a part's process.
func processName(component string, n int) string {
	if component == "mysql" || component == "orca" || component == "clouddriver" && n == 0 {
		return component
	}
	return component + "-" + strconv.Itoa(n)
}

// setPID writes down a part's new process, here and in env.json, where another program may have changed other ones.
func (e *Env) setPID(ctx context.Context, component string, n, pid int) error {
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
	for _, env := range []*Env{e, stored} {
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
		case "orca":
			env.Orca.PID = pid
		}
	}
	return stored.write()
}

// Down ends everything that the environment started. Logs and configuration stay in its directory.
func (e *Env) Down(ctx context.Context) error { return Down(ctx, e.dir) }

// Down ends everything that was started in dir, whether or not all of it ever came up. It ends nothing else, and it is
// no error if nothing runs.
func Down(ctx context.Context, dir string) error { return stopAll(ctx, dir, shutdownGracePeriod) }

// end is Down with a time that processes have to end by themselves.
func stopAll(ctx context.Context, dir string, grace time.Duration) error {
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
	if err := table.End(ctx, grace); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(dir, envFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
