package hub

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// phaseTimeout limits each phase.
const phaseTimeout = 2 * time.Hour

// phase is a part of a run that can fail independently.
type phase func(context.Context) error

// findPhase returns the phase for a command, which is a name and an optional argument.
func (b *bench) findPhase(command string) (phase, error) {
	name, argument, _ := strings.Cut(command, " ")
	switch name {
	case "validate":
		return b.withWindow(argument, b.validateStubs)
	case "marginal":
		return b.withWindow(argument, b.measureMarginalCost)
	case "capacity":
		return b.withWindow(argument, b.measureCapacity)
	case "idle":
		run, err := b.withWindow(argument, b.measureIdle)
		return b.withFleet(run), err
	case "kill":
		return b.withFleet(b.measureBridgeKill), nil
	case "restart":
		return b.withFleet(func(ctx context.Context) error { return b.measureRestart(ctx, argument) }), nil
	case "grow":
		size, err := parseCount(argument)
		return b.withFleet(func(ctx context.Context) error { return b.fleet.grow(ctx, size, b.resources) }), err
	}
	return nil, fmt.Errorf("unknown phase %q; choose from validate, marginal, capacity, idle, kill, restart, grow", name)
}

// withWindow passes the duration in argument to run, or -window if argument is empty.
func (b *bench) withWindow(argument string, run func(context.Context, time.Duration) error) (_ phase, err error) {
	period := b.windowPeriod
	if argument != "" {
		period, err = time.ParseDuration(argument)
	}
	if err != nil || period < time.Second {
		return nil, fmt.Errorf("invalid window %q: must be a duration of at least 1s", argument)
	}
	return func(ctx context.Context) error { return run(ctx, period) }, nil
}

// withFleet starts the main installation before run, and records the bridges' memory afterward.
func (b *bench) withFleet(run phase) phase {
	return func(ctx context.Context) error {
		if err := b.ensureFleet(ctx); err != nil {
			return err
		}
		return errors.Join(run(ctx), b.fleet.recordMemory("in this phase"))
	}
}

// runCommand runs a phase unless the run was interrupted, prints its table and logs its error.
func (b *bench) runCommand(ctx context.Context, command string) error {
	run, err := b.findPhase(command)
	if err = errors.Join(err, ctx.Err()); err != nil {
		b.Logf("%v", err)
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, phaseTimeout)
	defer cancel()
	b.Figure = strings.Fields(command)[0]
	b.Lines = nil
	b.violations = nil

	err = run(ctx)
	b.PrintTable("results")
	if err = errors.Join(append(b.violations, err)...); err != nil {
		b.Logf("FAILED: %v", err)
		return fmt.Errorf("%s: %w", b.Figure, err)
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
		b.Logf("waiting for a phase or quit")
		select {
		case command := <-commands:
			if command == "quit" {
				return
			}
			_ = b.runCommand(ctx, command) // The error is logged, and only -phases decides the exit status.
		case <-ctx.Done():
		}
	}
}
