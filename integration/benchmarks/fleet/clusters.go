package fleet

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/recorded"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// The application tiny runs in the first cluster, and platform runs in every cluster.
const (
	tiny     = "tiny"
	platform = "platform"
)

// With platform's ten resources, these values give each cluster 501 cached resources. Pods are per workload, and no
// workload has more than batchPods.
const (
	teamsPerCluster = 10
	teamWorkloads   = 2
	teamPods        = 3
	batchWorkloads  = 30
	batchPods       = 9
	workloadBytes   = 3000
)

// The team applications of a cluster are spread over sharedNamespaces, so every other application has neighbors.
const (
	batchNamespace = iota
	platformNamespace
	tinyNamespace
	sharedNamespaces
)

// One change in podReplacementOdds replaces a pod, and one in workloadChangeOdds adds or removes a workload.
const (
	podReplacementOdds = 10
	workloadChangeOdds = 200
)

// applicationSize counts the permanent resources of an application in the whole fleet.
type applicationSize struct{ workloads, pods, policies int }

// clusters holds the fake clusters and the expected size of each application.
type clusters struct {
	servers      *fakekube.Fleet
	prefix       string
	teamClusters int
	names        []string
	sizes        map[string]applicationSize
	resources    int
	// probes are the workloads in which the lag measurement creates pods. Churn does not change them.
	probes []*fakekube.Application

	// mu guards workloads, and the writes to names, against churn.
	mu        sync.Mutex
	workloads []*fakekube.Application
}

func teamName(n int) string { return fmt.Sprintf("team%04d", n) }

func batchName(n int) string { return fmt.Sprintf("batch%04d", n) }

func (c *clusters) teamCount() int { return ((len(c.names)-1)/c.teamClusters + 1) * teamsPerCluster }

// growTo adds clusters until there are size, and returns the new clusters.
func (c *clusters) growTo(size int) (added []*fakekube.Cluster) {
	for len(c.names) < size {
		added = append(added, c.add())
	}
	return added
}

// add creates and fills the next cluster.
func (c *clusters) add() *fakekube.Cluster {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.names)
	cluster := c.servers.Add(fmt.Sprintf("%s-%04d", c.prefix, n))
	c.names = append(c.names, cluster.Name)
	c.install(cluster, platform, platformNamespace, 2, 2)
	if n == 0 {
		c.install(cluster, tiny, tinyNamespace, 2, 2)
	}
	for team := range teamsPerCluster {
		name := teamName(n/c.teamClusters*teamsPerCluster + team)
		c.install(cluster, name, team%sharedNamespaces, teamWorkloads, teamPods)
	}
	c.install(cluster, batchName(n/c.teamClusters), batchNamespace, batchWorkloads, batchPods)
	if n%10 == 0 {
		c.probes = append(c.probes, cluster.Populate(population("probe", "probe", 1, 0))...)
	}
	for _, plural := range []string{"deployments", "replicasets", "pods", "services", "networkpolicies"} {
		c.resources += cluster.Count(plural)
	}
	cluster.Compact() // No watch needs the history of the initial objects.
	return cluster
}

// population returns workloads in the namespace whose name is namespacePrefix followed by "-0".
func population(application, namespacePrefix string, workloads, pods int) fakekube.Population {
	return fakekube.Population{Application: application, Prefix: application + "-", NamespacePrefix: namespacePrefix,
		Namespaces: 1, Applications: workloads, Pods: pods, Bytes: workloadBytes, Pod: recorded.Pod}
}

func (c *clusters) install(cluster *fakekube.Cluster, application string, namespace, workloads, pods int) {
	added := cluster.Populate(population(application, fmt.Sprint("shared", namespace), workloads, pods))
	c.workloads = append(c.workloads, added...)
	size := c.sizes[application]
	size.workloads += workloads
	size.pods += workloads * pods
	if application != platform {
		added[0].AddNetworkPolicy()
		size.policies++
	}
	c.sizes[application] = size
}

// churn makes rate changes per second for each cluster until ctx is canceled. At most one temporary workload exists at
// a time, so that responses can be validated.
func (c *clusters) churn(ctx context.Context, rate float64) {
	random := rand.New(rand.NewPCG(1, 0))
	var temporary *fakekube.Application
	due, last := 0.0, time.Now()
	for range wake.Every(ctx, 10*time.Millisecond) {
		c.mu.Lock()
		due += time.Since(last).Seconds() * rate * float64(len(c.names))
		for last = time.Now(); due >= 1; due-- {
			switch {
			case random.IntN(workloadChangeOdds) > 0:
				c.changePod(random)
			case temporary != nil:
				temporary.Remove()
				temporary = nil
			default:
				sibling := c.workloads[random.IntN(len(c.workloads))]
				namespacePrefix := strings.TrimSuffix(sibling.Namespace, "-0")
				p := population(sibling.SpinnakerApplication, namespacePrefix, 1, len(sibling.Pods))
				p.Prefix += "temporary"
				temporary = sibling.Cluster.Populate(p)[0]
			}
		}
		c.mu.Unlock()
	}
}

// changePod updates or replaces a pod. Every pod is equally likely, regardless of the size of its workload.
func (c *clusters) changePod(random *rand.Rand) {
	for {
		w, i := c.workloads[random.IntN(len(c.workloads))], random.IntN(batchPods)
		switch {
		case i >= len(w.Pods):
			continue
		case random.IntN(podReplacementOdds) == 0:
			w.AddPod()
			w.RemovePod(i)
		default:
			w.Cluster.Touch("pods", w.Namespace, w.Pods[i])
		}
		return
	}
}
