package hub

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

const (
	// maxStubDeviation is how much the hub's counts may differ between stubs and real agents.
	maxStubDeviation = 0.15
	// realAgentsPerProcess is the number of real agents that start at a time.
	realAgentsPerProcess = 50
)

// validateStubs compares what real agents and stubs cost one bridge, in two installations with the same clusters.
func (b *bench) validateStubs(ctx context.Context, period time.Duration) error {
	agents, err := b.measureAgents(ctx, (*installation).growWithRealAgents, period)
	if err != nil {
		return fmt.Errorf("real agents: %w", err)
	}
	stubs, err := b.measureAgents(ctx, (*installation).grow, period)
	if err != nil {
		return fmt.Errorf("stubs: %w", err)
	}

	compare := func(name, unit string, value func(*window) float64) measurement.Measurement {
		return measurement.Measurement{
			Description: name + " with stubs, beside real agents", Value: value(stubs), Baseline: value(agents),
			Unit: unit,
		}
	}
	b.recordSessions(agents, b.realAgents)
	hasGoals := b.realAgents == goalRealAgents && b.fullResources == goalFullResources && isGoalWindow(period)
	for _, m := range []measurement.Measurement{
		compare("sessions", "", (*window).sessions),
		compare("statements", "/min", func(w *window) float64 { return w.database.statements }),
		compare("rows outside the cache", "", (*window).rowsOutsideCache),
		compare("cache rows for each check", "", (*window).cacheRowsPerCheck),
		compare("forwarded series", "", func(w *window) float64 { return w.series }),
		compare("goroutines", "", func(w *window) float64 { return w.after.sum("go_goroutines") }),
		compare("live heap and stacks", "MiB", (*window).liveMiB),
	} {
		m.Target = fmt.Sprintf("within %.0f%%", 100*maxStubDeviation)
		m.Met = measurement.AtMost(math.Abs(m.Value/m.Baseline-1), maxStubDeviation)
		b.recordGoal(hasGoals, m)
	}
	b.Record(compare("rows examined", "/min", func(w *window) float64 { return w.database.rows }))
	b.Record(compare("CPU time of the bridge", "s/min", func(w *window) float64 { return w.cpu.bridges }))
	b.Record(compare("CPU time of the database", "s/min", func(w *window) float64 { return w.cpu.database }))
	return nil
}

func (w *window) rowsOutsideCache() (rows float64) {
	for _, s := range w.statements {
		if !s.usesCache() {
			rows += s.rows
		}
	}
	return rows
}

// cacheRowsPerCheck returns the rows read from the cache tables, divided by the checked accounts. The total is not
// comparable, because the time of day selects those accounts, and their number varies by a quarter between windows.
func (w *window) cacheRowsPerCheck() (rows float64) {
	for _, s := range w.statements {
		if s.usesCache() {
			rows += s.rows
		}
	}
	return rows / w.increase("fairlead_bridge_cache_audits_total")
}

func (b *bench) measureAgents(ctx context.Context, grow growFunc, period time.Duration) (_ *window, err error) {
	// New real agents do not reconnect either.
	i, err := b.startInstallation(ctx, installationSpec{bridges: 1, withWarmUp: true, withoutReconnects: true})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, i.stop()) }()
	if err := i.growWithWarmUp(ctx, grow, b.realAgents); err != nil {
		return nil, err
	}
	return i.measureWindow(ctx, period)
}

// growWithRealAgents is like grow, with complete agents that watch fake API servers.
func (i *installation) growWithRealAgents(ctx context.Context, size, resources int) error {
	if _, err := testenv.FindProgram(ctx, i.dir, testenv.FleetProgram); err != nil {
		return err
	}
	for len(i.accounts) < size {
		var configFiles []string
		for _, cluster := range i.addClusters(min(size, len(i.accounts)+realAgentsPerProcess), resources) {
			file, err := i.configureRealAgent(ctx, cluster)
			if err != nil {
				return err
			}
			configFiles = append(configFiles, file)
		}
		if err := i.startRealAgents(configFiles); err != nil {
			return err
		}
		if err := i.awaitCached(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (i *installation) configureRealAgent(ctx context.Context, cluster *fakekube.Cluster) (string, error) {
	if err := i.prepareForRealAgent(cluster); err != nil {
		return "", err
	}
	agent, err := agentOptions().CreateToken(ctx, i.env.Bridges[0], cluster.Name)
	if err != nil {
		return "", err
	}
	return agentOptions().WriteAgentConfig(i.dir, i.env.Bridges[0], agent)
}

func (i *installation) startRealAgents(configFiles []string) error {
	log, err := os.OpenFile(filepath.Join(i.dir, "agents.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	process := exec.Command(i.program(testenv.FleetProgram), configFiles...)
	process.Stderr = log
	process.Env = []string{"GOGC=400", "GOMAXPROCS=1"}
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := process.Start(); err != nil {
		return err
	}
	i.cleanups.Add(func() error {
		err := process.Process.Kill()
		_ = process.Wait() // The error is the signal.
		return err
	})
	return nil
}
