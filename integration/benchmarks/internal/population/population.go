// Package population fills fake clusters with the applications of a typical fleet, and changes them. The fleet
// benchmark's README.md describes them.
package population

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

// The application Tiny runs in the first cluster, and Platform runs in every cluster.
const (
	Tiny     = "tiny"
	Platform = "platform"
)

// With Platform's ten resources, these values give each cluster 501 cached resources. Pods are per workload, and no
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
	BatchNamespace = iota
	platformNamespace
	tinyNamespace
	sharedNamespaces
)

// These are the defaults for the number of clusters of a team, and for the changes per second in each cluster.
const (
	DefaultTeamClusters = 25
	DefaultChurnRate    = 0.1
)

// One change in PodReplacementOdds replaces a pod, and one in workloadChangeOdds adds or removes a workload.
const (
	PodReplacementOdds = 10
	workloadChangeOdds = 200
)

// ApplicationSize counts the permanent resources of an application in the whole fleet.
type ApplicationSize struct{ Workloads, Pods, Policies int }

// Clusters holds the fake clusters and the expected size of each application.
type Clusters struct {
	Servers *fakekube.Fleet
	// Prefix begins the name of each cluster.
	Prefix string
	// TeamClusters is the number of clusters in which a team's application runs.
	TeamClusters int
	Names        []string
	Sizes        map[string]ApplicationSize
	Resources    int
	// Probes are the workloads in which the lag measurement creates pods. Churn does not change them.
	Probes []*fakekube.Application

	// mu guards Workloads, and the writes to Names, against churn.
	mu        sync.Mutex
	Workloads []*fakekube.Application
}

// New returns a fleet without clusters.
func New(servers *fakekube.Fleet, prefix string, teamClusters int) *Clusters {
	return &Clusters{Servers: servers, Prefix: prefix, TeamClusters: teamClusters, Sizes: map[string]ApplicationSize{}}
}

// TeamName returns the name of the nth team application.
func TeamName(n int) string { return fmt.Sprintf("team%04d", n) }

// BatchName returns the name of the nth batch application.
func BatchName(n int) string { return fmt.Sprintf("batch%04d", n) }

// TeamCount returns the number of team applications.
func (c *Clusters) TeamCount() int { return ((len(c.Names)-1)/c.TeamClusters + 1) * teamsPerCluster }

// PodCount returns the number of permanent pods.
func (c *Clusters) PodCount() (count int) {
	for _, size := range c.Sizes {
		count += size.Pods
	}
	return count
}

// GrowTo adds clusters until there are size, and returns the new clusters.
func (c *Clusters) GrowTo(size int) (added []*fakekube.Cluster) {
	for len(c.Names) < size {
		added = append(added, c.add())
	}
	return added
}

// add creates and fills the next cluster.
func (c *Clusters) add() *fakekube.Cluster {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.Names)
	cluster := c.Servers.Add(fmt.Sprintf("%s-%04d", c.Prefix, n))
	c.Names = append(c.Names, cluster.Name)
	c.install(cluster, Platform, platformNamespace, 2, 2)
	if n == 0 {
		c.install(cluster, Tiny, tinyNamespace, 2, 2)
	}
	for team := range teamsPerCluster {
		name := TeamName(n/c.TeamClusters*teamsPerCluster + team)
		c.install(cluster, name, team%sharedNamespaces, teamWorkloads, teamPods)
	}
	c.install(cluster, BatchName(n/c.TeamClusters), BatchNamespace, batchWorkloads, batchPods)
	if n%10 == 0 {
		c.Probes = append(c.Probes, cluster.Populate(newPopulation("probe", "probe", 1, 0))...)
	}
	for _, plural := range []string{"deployments", "replicasets", "pods", "services", "networkpolicies"} {
		c.Resources += cluster.Count(plural)
	}
	cluster.Compact() // No watch needs the history of the initial objects.
	return cluster
}

// newPopulation returns workloads in the namespace whose name is namespacePrefix followed by "-0".
func newPopulation(application, namespacePrefix string, workloads, pods int) fakekube.Population {
	return fakekube.Population{Application: application, Prefix: application + "-", NamespacePrefix: namespacePrefix,
		Namespaces: 1, Applications: workloads, Pods: pods, Bytes: workloadBytes, Pod: recorded.Pod}
}

func (c *Clusters) install(cluster *fakekube.Cluster, application string, namespace, workloads, pods int) {
	added := cluster.Populate(newPopulation(application, fmt.Sprint("shared", namespace), workloads, pods))
	c.Workloads = append(c.Workloads, added...)
	size := c.Sizes[application]
	size.Workloads += workloads
	size.Pods += workloads * pods
	if application != Platform {
		added[0].AddNetworkPolicy()
		size.Policies++
	}
	c.Sizes[application] = size
}

// Churn makes rate changes per second for each cluster until ctx is canceled. At most one temporary workload exists at
// a time, so that responses can be validated.
func (c *Clusters) Churn(ctx context.Context, rate float64) {
	random := rand.New(rand.NewPCG(1, 0))
	var temporary *fakekube.Application
	due, last := 0.0, time.Now()
	for range wake.Every(ctx, 10*time.Millisecond) {
		c.mu.Lock()
		due += time.Since(last).Seconds() * rate * float64(len(c.Names))
		for last = time.Now(); due >= 1; due-- {
			switch {
			case random.IntN(workloadChangeOdds) > 0:
				c.changePod(random)
			case temporary != nil:
				temporary.Remove()
				temporary = nil
			default:
				sibling := c.Workloads[random.IntN(len(c.Workloads))]
				namespacePrefix := strings.TrimSuffix(sibling.Namespace, "-0")
				p := newPopulation(sibling.SpinnakerApplication, namespacePrefix, 1, len(sibling.Pods))
				p.Prefix += "temporary"
				temporary = sibling.Cluster.Populate(p)[0]
			}
		}
		c.mu.Unlock()
	}
}

// changePod updates or replaces a pod. Every pod is equally likely, regardless of the size of its workload.
func (c *Clusters) changePod(random *rand.Rand) {
	for {
		w, i := c.Workloads[random.IntN(len(c.Workloads))], random.IntN(batchPods)
		switch {
		case i >= len(w.Pods):
			continue
		case random.IntN(PodReplacementOdds) == 0:
			w.AddPod()
			w.RemovePod(i)
		default:
			w.Cluster.Touch("pods", w.Namespace, w.Pods[i])
		}
		return
	}
}
