package replicas

import (
	"maps"
	"slices"
	"time"
)

// processRetention is how long a disconnected process is remembered. If it reconnects later, it counts as new.
const processRetention = time.Minute

// Graph records which processes serve which accounts. The plan for an account depends only on its component: the
// accounts that it is connected to through shared processes. A Graph is not safe for concurrent use.
type Graph struct {
	replicasByAccount map[string][]string
	processes         map[string]*process
	// disconnectedAt holds the processes without accounts.
	disconnectedAt map[string]time.Time
}

type process struct {
	firstSeen time.Time
	accounts  []string
}

// NewGraph returns an empty Graph.
func NewGraph() *Graph {
	return &Graph{
		replicasByAccount: map[string][]string{},
		processes:         map[string]*process{},
		disconnectedAt:    map[string]time.Time{},
	}
}

// Replicas returns the instance IDs of the processes that serve an account.
func (g *Graph) Replicas(account string) []string { return g.replicasByAccount[account] }

// FirstSeen returns when a process that serves an account connected. Brief disconnects do not count.
func (g *Graph) FirstSeen(instance string) time.Time { return g.processes[instance].firstSeen }

// Update replaces the distinct replicas of some accounts. It returns the accounts of each component whose plan may have
// changed.
func (g *Graph) Update(replicasByAccount map[string][]string, now time.Time) (components [][]string) {
	for instance, since := range g.disconnectedAt {
		if now.Sub(since) > processRetention {
			delete(g.disconnectedAt, instance)
			delete(g.processes, instance)
		}
	}

	var affected []string
	for account, replicas := range replicasByAccount {
		affected = append(affected, g.replicasByAccount[account]...)
		affected = append(affected, replicas...)
		g.setReplicas(account, replicas, now)
	}

	visited := map[string]bool{}
	for _, instance := range affected {
		if accounts := g.collectComponent(instance, visited); len(accounts) > 0 {
			components = append(components, accounts)
		}
	}
	return components
}

func (g *Graph) setReplicas(account string, replicas []string, now time.Time) {
	if slices.Equal(g.replicasByAccount[account], replicas) {
		return
	}
	for _, instance := range g.replicasByAccount[account] {
		p := g.processes[instance]
		p.accounts = slices.DeleteFunc(p.accounts, func(name string) bool { return name == account })
		if len(p.accounts) == 0 {
			g.disconnectedAt[instance] = now
		}
	}
	if len(replicas) == 0 {
		delete(g.replicasByAccount, account)
		return
	}

	g.replicasByAccount[account] = replicas
	for _, instance := range replicas {
		if g.processes[instance] == nil {
			g.processes[instance] = &process{firstSeen: now}
		}
		g.processes[instance].accounts = append(g.processes[instance].accounts, account)
		delete(g.disconnectedAt, instance)
	}
}

// collectComponent returns the sorted accounts in the component of a process, or nil if the process was visited.
func (g *Graph) collectComponent(start string, visited map[string]bool) []string {
	accounts := map[string]bool{}
	for queue := []string{start}; len(queue) > 0; queue = queue[1:] {
		instance := queue[0]
		if visited[instance] {
			continue
		}
		visited[instance] = true
		for _, account := range g.processes[instance].accounts {
			if !accounts[account] {
				accounts[account] = true
				queue = append(queue, g.replicasByAccount[account]...)
			}
		}
	}
	return slices.Sorted(maps.Keys(accounts))
}
