package fleet

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/testenv"
)

// phaseTimeout limits each phase.
const phaseTimeout = 45 * time.Minute

// phase is a part of a run that can fail independently.
type phase func(context.Context) error

// findPhase returns the phase for a command: a name, and for restarts an optional file.
func (b *bench) findPhase(command string) (phase, error) {
	name, file, _ := strings.Cut(command, " ")
	phases := map[string]phase{
		"reads":       b.measureReads,
		"usage":       b.measureUsage,
		"deploy":      b.measureFleetStage,
		"load":        b.measureLoad,
		"kill":        b.measureBridgeKill,
		"baseline":    b.measureBaseline,
		"rows":        b.compareRows,
		"disconnect":  b.stopAgents,
		"check":       b.checkObjectives,
		"clouddriver": func(ctx context.Context) error { return b.restartClouddriver(ctx, file, true) },
		"bridges":     func(ctx context.Context) error { return b.restartBridges(ctx, file) },
	}
	if phases[name] == nil {
		return nil, fmt.Errorf("unknown phase %q; choose from %s", name,
			strings.Join(slices.Sorted(maps.Keys(phases)), ", "))
	}
	return phases[name], nil
}

func (b *bench) runCommand(ctx context.Context, command string) error {
	run, err := b.findPhase(command)
	if err != nil {
		b.Logf("%v", err)
		return err
	}
	return b.runPhase(ctx, strings.Fields(command)[0], run)
}

// runPhase runs a phase unless the run was interrupted, and logs its error.
func (b *bench) runPhase(ctx context.Context, name string, run phase) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	ctx, cancel := context.WithTimeout(ctx, phaseTimeout)
	defer cancel()
	runtime.GC()
	b.Figure = name
	defer b.printNewObjectives()
	if err := run(ctx); err != nil {
		b.Logf("FAILED: %v", err)
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// serveCommands runs a phase for each line of input, until "quit" or the end of the keep period.
func (b *bench) serveCommands(ctx context.Context, input io.Reader) {
	ctx, cancel := context.WithTimeout(ctx, b.keepPeriod)
	defer cancel()
	commands := make(chan string)
	go func() { // A read of standard input cannot be canceled, so this goroutine can last until the process exits.
		for lines := bufio.NewScanner(input); lines.Scan(); {
			commands <- strings.TrimSpace(lines.Text())
		}
	}()
	for ctx.Err() == nil {
		b.Figure = "keep"
		b.printAddresses()
		b.Logf("waiting for a phase or quit")
		select {
		case command := <-commands:
			if command == "quit" {
				return
			}
			_ = b.runCommand(ctx, command) // The error is logged, and only the run itself decides the exit status.
		case <-ctx.Done():
		}
	}
}

func (b *bench) printAddresses() {
	e := b.env
	b.Logf("Clouddriver %s (PID %d), Gate %s (PID %d), user %s", e.Clouddriver.URL, e.Clouddriver.PID, e.Gate.URL,
		e.Gate.PID, testenv.DeveloperUser)
	b.Logf("bridges %s (PID %d) and %s (PID %d)", e.Bridges[0].Admin, e.Bridges[0].PID, e.Bridges[1].Admin,
		e.Bridges[1].PID)
	if !testenv.IsPostgresDSN(e.MySQL.DSN) {
		b.Logf("database %s (PID %d)", filepath.Join(e.Dir(), "mysql", "data", "server.sock"), e.MySQL.PID)
	}
	b.Logf("all addresses, PIDs and logs: %s", filepath.Join(e.Dir(), "env.json"))
}
