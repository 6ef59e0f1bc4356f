// Package hub measures the bridges and their database with thousands of agents. The bridges, the database and the
// sessions are real. The clusters behind the sessions are stubs (package stubs), and there is no Spinnaker.
//
// A failed phase does not stop the run, but fails it, as does a missed requirement. A missed goal is only reported.
// README.md describes the method.
package hub

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/internal/measurement"
)

// bench is the state of a run. Only one phase runs at a time.
type bench struct {
	measurement.Report
	options

	cleanups setup.Cleanups
	// fleet is the installation of -agents and -bridges. It is nil until a phase needs it.
	fleet *installation
	// violations has the requirements that the current phase has missed.
	violations []error
}

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) (err error) {
	b := &bench{}
	if b.options, err = parseOptions(arguments); err != nil {
		return err
	}
	for _, command := range b.phases {
		if _, err := b.findPhase(command); err != nil {
			return err
		}
	}
	defer func() { err = errors.Join(err, b.cleanups.Run()) }()
	if err := b.createDir(); err != nil {
		return err
	}

	var errs []error
	for _, command := range b.phases {
		errs = append(errs, b.runCommand(ctx, command))
	}
	if b.keepPeriod > 0 {
		b.serveCommands(ctx, os.Stdin)
	}
	return errors.Join(errs...)
}

func (b *bench) createDir() (err error) {
	if b.dir == "" {
		if b.dir, err = os.MkdirTemp("", "fairlead-bench-hub-"); err != nil {
			return err
		}
		b.cleanups.Add(func() error { return os.RemoveAll(b.dir) })
	}
	if b.dir, err = filepath.Abs(b.dir); err != nil {
		return err
	}
	return os.MkdirAll(b.dir, 0o755)
}

// ensureFleet starts the main installation, unless it is running.
func (b *bench) ensureFleet(ctx context.Context) (err error) {
	if b.fleet != nil {
		return nil
	}
	fleet, err := b.startInstallation(ctx, installationSpec{bridges: b.bridges})
	if err != nil {
		return err
	}
	b.fleet = fleet
	b.cleanups.Add(fleet.stop)
	return fleet.grow(ctx, b.agents, b.resources)
}

// record prints a measurement without a goal.
func (b *bench) record(description string, value float64, unit string) {
	b.Record(measurement.Measurement{Description: description, Value: value, Unit: unit})
}
