package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/session"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// runIdleAgents runs agents with real sessions and idle fake clusters, so that one machine can run thousands of agents.
func runIdleAgents(ctx context.Context, arguments []string) error {
	flags := flag.NewFlagSet("agent-fleet resting", flag.ContinueOnError)
	bridge := addBridgeFlags(flags)
	count := flags.Int("agents", 1, "number of agents")
	accounts := flags.Int("accounts", 1, "total number of accounts across all agents")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	group, ctx := errgroup.WithContext(ctx)
	agents := make([]*fakeAssignments, *count)
	for i := range agents {
		var served []session.Account
		for n := i; n < *accounts; n += *count {
			served = append(served, newIdleAccount(fmt.Sprintf("fleet-%04d", n)))
		}
		name := fmt.Sprintf("agent-%04d", i)
		agents[i] = newFakeAssignments(served, log)
		cfg := bridge.sessionConfig(name, log)
		cfg.AssignmentHandler = agents[i]
		var err error
		agents[i].session, err = session.New(cfg, served)
		if err != nil {
			return err
		}
	}
	for _, a := range agents {
		group.Go(func() error {
			defer a.syncWorker.Stop()
			return a.session.Run(ctx)
		})
	}
	return group.Wait()
}

func newIdleAccount(name string) session.Account {
	return session.Account{
		Declaration: &linkv1.Account{Name: name, Kinds: []string{"deployment", "pod"}},
		Inventory:   cats.NewInventory(name, cats.Options{}),
		Cluster:     idleCluster{},
		Executor:    rejectingExecutor{},
	}
}

// fakeObject returns the object of the given kind that every idleCluster contains.
func fakeObject(kind cats.Type) map[string]any {
	o := map[string]any{
		"apiVersion": "v1", "kind": "Pod",
		"metadata": map[string]any{"name": "web", "namespace": "team", "resourceVersion": "1"},
	}
	if kind == "deployment" {
		o["apiVersion"], o["kind"] = "apps/v1", "Deployment"
	}
	return o
}

// idleCluster is a fake cluster with one deployment and one pod that never change.
type idleCluster struct{}

// Run implements session.Cluster.
func (idleCluster) Run(ctx context.Context, sink cluster.Sink) error {
	kinds := []cats.Type{"deployment", "pod"}
	sink.SetWatchedKinds(kinds)
	for _, kind := range kinds {
		sink.Begin(kind)
		if err := sink.Put(ctx, fakeObject(kind)); err != nil {
			return nil //nolint:nilerr // ctx has ended
		}
		sink.MarkSynced(kind)
	}
	<-ctx.Done()
	return nil
}

// SetCachePolicy implements session.Cluster.
func (idleCluster) SetCachePolicy(*linkv1.CachePolicy) {}

// Fetch implements session.Cluster.
func (idleCluster) Fetch(_ context.Context, kind cats.Type, keys []cats.Key,
	found func(cats.Key, map[string]any, error) error) error {
	for _, key := range keys {
		if err := found(key, fakeObject(kind), nil); err != nil {
			return err
		}
	}
	return nil
}

// Status implements session.Cluster.
func (idleCluster) Status() cluster.Status { return cluster.Status{} }

// SetStandby implements session.Cluster.
func (idleCluster) SetStandby(bool) {}

// SetOtherReplicaCaches implements session.Cluster.
func (idleCluster) SetOtherReplicaCaches(bool) {}

// Relist implements session.Cluster. An idle cluster has no API server to list from.
func (idleCluster) Relist(context.Context, cats.Type) []*linkv1.ListFailure { return nil }

// ListDuration implements session.Cluster.
func (idleCluster) ListDuration() (time.Duration, bool) { return 0, false }

// CatchUp implements session.Cluster.
func (idleCluster) CatchUp(context.Context, cats.Type, time.Time) error { return nil }

// rejectingExecutor rejects every operation.
type rejectingExecutor struct{}

// Run implements session.Executor.
func (rejectingExecutor) Run(context.Context, *linkv1.Operation, io.Writer) *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_NOT_STARTED}
}
