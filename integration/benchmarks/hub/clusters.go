package hub

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/recorded"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/stubs"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

const accountPrefix = "hub-"

const (
	// workloadResources counts a workload's Deployment, ReplicaSet and Service.
	workloadResources = 3
	workloadBytes     = 3000
	platformPods      = 2
	minResources      = workloadResources + platformPods
	teamsPerCluster   = 10
	clustersPerTeam   = 25
)

const (
	// progressAgents is the number of agents between two progress messages.
	progressAgents = 500
	syncTimeout    = 10 * time.Minute
)

// populate fills the nth cluster with as many whole workloads as fit into a number of resources. With 501, the result
// has the applications of the fleet benchmark.
func populate(cluster *fakekube.Cluster, n, resources int) {
	install := func(application string, maxWorkloads, pods int, hasPolicy bool) {
		workloads := min(maxWorkloads, resources/(workloadResources+pods))
		if workloads == 0 {
			return
		}
		population := fakekube.Population{
			Application: application, Prefix: application + "-", NamespacePrefix: application, Namespaces: 1,
			Applications: workloads, Pods: pods, Bytes: workloadBytes, Pod: recorded.Pod,
		}
		added := cluster.Populate(population)
		resources -= population.Objects()
		if hasPolicy && resources > 0 {
			added[0].AddNetworkPolicy()
			resources--
		}
	}

	install("platform", 2, platformPods, false)
	for team := range teamsPerCluster {
		install(fmt.Sprintf("team%04d", n/clustersPerTeam*teamsPerCluster+team), 2, 3, true)
	}
	install(fmt.Sprintf("batch%04d", n/clustersPerTeam), resources, 9, true)
	cluster.Compact() // No watch needs the history of the initial objects.
}

func (i *installation) newCluster(name string, resources int) *fakekube.Cluster {
	cluster := i.servers.Add(name)
	populate(cluster, len(i.accounts), resources)
	i.pods += cluster.Count("pods")
	return cluster
}

// addClusters creates clusters without agents until the fleet has the given size.
func (i *installation) addClusters(size, resources int) (added []*fakekube.Cluster) {
	for len(i.accounts) < size {
		name := fmt.Sprintf("%s%05d", accountPrefix, len(i.accounts))
		added = append(added, i.newCluster(name, resources))
		i.accounts = append(i.accounts, name)
	}
	return added
}

func (i *installation) kubeconfig(account string) string {
	return filepath.Join(i.dir, account+".kubeconfig")
}

func (i *installation) prepareForRealAgent(cluster *fakekube.Cluster) error {
	return errors.Join(stubs.DefineCRDs(cluster), setup.WriteKubeconfig(cluster, i.kubeconfig(cluster.Name)))
}

// grow adds stub agents until the fleet has the given size, and waits for their first sync.
func (i *installation) grow(ctx context.Context, size, resources int) error {
	began := time.Now()
	finishProfiles := i.profileActivity(ctx)
	err := i.offer(ctx, size, resources)
	if err == nil {
		err = i.awaitCached(ctx)
	}
	if err == nil {
		i.bench.record(fmt.Sprintf("time to grow to %d agents", len(i.accounts)), time.Since(began).Seconds(), "s")
	}
	return errors.Join(err, finishProfiles(), i.recordMemory("while agents join"))
}

// offer adds stub agents until the fleet has the given size, whether or not the bridges accept them.
func (i *installation) offer(ctx context.Context, size, resources int) error {
	for batch := range slices.Chunk(i.addClusters(size, resources), progressAgents) {
		offerErr := i.generator.Offer(ctx, batch)
		status, err := i.generator.Status(ctx)
		i.bench.Logf("%d of %d agents are connected; CPU seconds so far: %s", status.Connected, status.Agents,
			i.readCPU())
		if err := errors.Join(offerErr, err, i.checkOOMKills()); err != nil {
			return err
		}
		if status.Sessions == 0 {
			return errors.New("no agent could connect; run with -dir, and read stubs.log")
		}
	}
	i.changedAt = time.Now()
	return nil
}

// awaitCached waits until the pods of all clusters are in the cache. A stub lists its pods last.
func (i *installation) awaitCached(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	cached := 0
	for range wake.NowAndEvery(ctx, 2*time.Second) {
		// The query fails until a bridge has created the table.
		err = i.database.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM cats_v1_pod").Scan(&cached)
		if err == nil && cached == i.pods {
			i.changedAt = time.Now()
			return nil
		}
	}
	return fmt.Errorf("%d of %d pods are cached: %w", cached, i.pods, errors.Join(ctx.Err(), err))
}
