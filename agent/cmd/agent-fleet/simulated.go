package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"runtime"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/internal/session"
	"github.com/fairlead/fairlead/internal/testing/simulation"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// runSimulatedAgents runs one agent for each simulated cluster. The sessions are real, so they enforce an agent's
// limits on operations and cache updates. When ctx is done, it writes the state of every cluster to a file.
func runSimulatedAgents(ctx context.Context, arguments []string) error {
	flags := flag.NewFlagSet("agent-fleet simulated", flag.ContinueOnError)
	bridge := addBridgeFlags(flags)
	input := flags.String("input", "", "file with the clusters and their initial Deployments, as JSON")
	output := flags.String("output", "", "file to which the final state of the clusters is written, as JSON")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	// The simulator needs less than one core. A second thread would mostly spin, on a core that the bridge needs.
	runtime.GOMAXPROCS(1)
	var fleet simulation.Fleet
	content, err := os.ReadFile(*input)
	if err == nil {
		err = json.Unmarshal(content, &fleet)
	}
	if err != nil {
		return fmt.Errorf("-input: %w", err)
	}
	clusters, err := newSimulatedClusters(fleet)
	if err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	var sessions []*session.Session
	for name, c := range clusters {
		s, err := session.New(bridge.sessionConfig("agent-"+name, log), []session.Account{{
			Declaration: &linkv1.Account{Name: name, Kinds: []string{"deployment"}},
			Inventory:   cats.NewInventory(name, cats.Options{}),
			Cluster:     c,
			Executor:    simulatedExecutor{c},
		}})
		if err != nil {
			return err
		}
		sessions = append(sessions, s)
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, s := range sessions {
		group.Go(func() error { return s.Run(ctx) })
	}
	<-ctx.Done()
	return errors.Join(writeReport(*output, clusters), group.Wait())
}

func newSimulatedClusters(fleet simulation.Fleet) (map[string]*simulatedCluster, error) {
	clusters, revisions := map[string]*simulatedCluster{}, &revisionCache{byManifest: map[string]*revision{}}
	for _, seed := range fleet.Deployments {
		r, err := revisions.get(seed.Manifest)
		if err != nil {
			return nil, err
		}
		for _, name := range seed.Clusters {
			if clusters[name] == nil {
				clusters[name] = newSimulatedCluster(name, revisions, fleet.ReadyDelay)
			}
			clusters[name].seed(r)
		}
	}
	return clusters, nil
}

func writeReport(file string, clusters map[string]*simulatedCluster) error {
	report := map[string]simulation.ClusterReport{}
	for name, c := range clusters {
		report[name] = c.report()
	}
	content, err := json.Marshal(report)
	if err != nil {
		return err
	}
	return os.WriteFile(file, content, 0o600)
}
