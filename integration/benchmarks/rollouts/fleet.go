package rollouts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/testing/simulation"
)

// This file defines the simulated fleet, and verifies its state.

const (
	oldImage = "registry.example.com/shop/web:2.4.0"
	newImage = "registry.example.com/shop/web:2.4.1"
	// namespace contains all Deployments.
	namespace = "default"
	// settleTimeout is how long the cache and the history may take to show the state of the clusters.
	settleTimeout = 5 * time.Minute
)

func (b *bench) clusterCount() int { return b.groups * clustersPerGroup }

func (b *bench) memberDeployCount() int { return b.groups * membersPerGroup }

// groupName is the name of a group, and of the Deployment that its rollout updates.
func groupName(group int) string { return fmt.Sprintf("shop-%02d", group) }

// memberPrefixes returns the name prefixes of a group's members. Each prefix selects clustersPerGroup clusters, and
// neighboring groups overlap, so every cluster is in ten groups.
func (b *bench) memberPrefixes(group int) (prefixes []string) {
	for i := range membersPerGroup / clustersPerGroup {
		prefixes = append(prefixes, fmt.Sprintf("fleet-%02d", (group+i)%b.groups))
	}
	return prefixes
}

func (b *bench) members(group int) (names []string) {
	for _, prefix := range b.memberPrefixes(group) {
		for i := range clustersPerGroup {
			names = append(names, fmt.Sprint(prefix, i))
		}
	}
	return names
}

// groupSettings returns accounts.groups of the bridge's configuration. The default waves have 1, 9 and 90 members.
func (b *bench) groupSettings() (groups []any) {
	for group := range b.groups {
		var patterns []string
		for _, prefix := range b.memberPrefixes(group) {
			patterns = append(patterns, prefix+"*")
		}
		groups = append(groups, map[string]any{"name": groupName(group), "accounts": patterns,
			"waves": []any{map[string]any{"size": 1, "soak": "0s"}, "10%"}})
	}
	return groups
}

func (b *bench) startSimulator(ctx context.Context, cleanups *setup.Cleanups) error {
	fleet := simulation.Fleet{ReadyDelay: b.readyDelay}
	for group := range b.groups {
		fleet.Deployments = append(fleet.Deployments,
			simulation.Seed{Manifest: deploymentManifest(groupName(group), oldImage), Clusters: b.members(group)})
	}
	content, err := json.Marshal(fleet)
	if err != nil {
		return err
	}
	input, token := filepath.Join(b.dir, "fleet.json"), filepath.Join(b.dir, "token")
	_, tokenErr := setup.WriteFleetToken(ctx, b.env, token)
	pin, pinErr := setup.ReadCAPin(b.env)
	if err := errors.Join(tokenErr, pinErr, os.WriteFile(input, content, 0o600)); err != nil {
		return err
	}
	if b.simulator, err = setup.StartAgents(b.dir, "simulated", "-address="+b.env.Bridges[0].Agents, "-pin="+pin,
		"-token-file="+token, "-input="+input, "-output="+b.reportFile()); err != nil {
		return fmt.Errorf(`cannot start the simulator; run "make bin/agent-fleet": %w`, err)
	}
	cleanups.Add(func() error {
		_ = b.simulator.Process.Kill() // The process has already exited after a complete run.
		_ = b.simulator.Wait()
		return nil
	})
	return nil
}

func (b *bench) reportFile() string { return filepath.Join(b.dir, "report.json") }

// awaitCachedImage waits until the cache shows an image in every Deployment of the simulated clusters.
func (b *bench) awaitCachedImage(ctx context.Context, image string) error {
	return b.awaitRows(ctx, "cached Deployments with image "+image,
		`SELECT COUNT(*) FROM cats_v1_deployment WHERE agent LIKE 'fleet-%' AND LOCATE(?, body) > 0`, image)
}

// awaitHistory waits until the history has every apply to a member, with the digest that its receipt needs.
func (b *bench) awaitHistory(ctx context.Context) error {
	return b.awaitRows(ctx, "applies in the history", `SELECT COUNT(*) FROM fairlead_operation
 WHERE account LIKE 'fleet-%' AND mutation AND outcome = 'succeeded' AND digest IS NOT NULL`)
}

// awaitRows waits until a query counts one row for each member deploy.
func (b *bench) awaitRows(ctx context.Context, what, query string, args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for found := 0; ; {
		// Retry after an error, because the table may not exist yet.
		queryErr := b.db.QueryRowContext(ctx, query, args...).Scan(&found)
		if queryErr == nil && found == b.memberDeployCount() {
			return nil
		}
		if err := backoff.Sleep(ctx, time.Second); err != nil {
			return fmt.Errorf("found %d of %d %s: %w", found, b.memberDeployCount(), what, errors.Join(err, queryErr))
		}
	}
}

// verifyClusters stops the simulator, and returns an error unless every Deployment was updated exactly once and is
// available. It returns the number of operations that the clusters ran, by Orca task.
func (b *bench) verifyClusters() (operationsByTask map[string]int, err error) {
	if err := errors.Join(b.simulator.Process.Signal(syscall.SIGTERM), b.simulator.Wait()); err != nil {
		return nil, fmt.Errorf("cannot stop the simulator: %w", err)
	}
	var clusters map[string]simulation.ClusterReport
	content, err := os.ReadFile(b.reportFile())
	if err == nil {
		err = json.Unmarshal(content, &clusters)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the simulator's report: %w", err)
	}
	want := simulation.Deployment{Image: newImage, Available: true, Applies: 1}
	for group := range b.groups {
		for _, member := range b.members(group) {
			if got := clusters[member].Deployments[namespace+"/"+groupName(group)]; got != want {
				return nil, fmt.Errorf("cluster %s: Deployment %s is %+v, want %+v", member, groupName(group), got, want)
			}
		}
	}
	operationsByTask = map[string]int{}
	for _, c := range clusters {
		for task, n := range c.OperationsByTask {
			operationsByTask[task] += n
		}
	}
	return operationsByTask, nil
}
