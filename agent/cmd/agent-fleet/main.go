// Command agent-fleet runs many agents in one process, so that benchmarks do not need one process per agent. It is not
// part of a release.
//
//	agent-fleet FILE...           run one agent for each configuration file
//	agent-fleet simulated -help   run agents with simulated clusters whose Deployments can be updated
//	agent-fleet stubs -help       run real sessions for the clusters of the parent process
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/agent/internal/config"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := runCommand(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "agent-fleet:", err)
		os.Exit(1)
	}
}

func runCommand(ctx context.Context, arguments []string) error {
	if len(arguments) == 0 {
		return errors.New(`expected configuration files, "simulated" or "stubs"`)
	}
	switch arguments[0] {
	case "simulated":
		return runSimulatedAgents(ctx, arguments[1:])
	case "stubs":
		return runStubAgents(ctx, arguments[1:])
	}
	return run(ctx, arguments)
}

func run(ctx context.Context, files []string) error {
	// Create all agents before starting any, because creating an agent takes a second while hundreds of others are
	// starting.
	agents := make([]*agent.Agent, 0, len(files))
	for _, file := range files {
		source := config.Options{File: file}
		settings, err := config.Load(source)
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		level := &slog.LevelVar{}
		level.Set(settings.Logging.Level)
		a, err := agent.New(settings, agent.Options{
			Source:        source,
			SharesProcess: true,
			Log:           settings.Logging.Logger(os.Stderr, level),
		})
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		agents = append(agents, a)
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, a := range agents {
		group.Go(func() error { return a.Run(ctx) })
	}
	return group.Wait()
}
