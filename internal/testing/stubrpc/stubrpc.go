// Package stubrpc defines the net/rpc calls between a benchmark and "agent-fleet stubs". The benchmark holds the
// clusters, and the stub agents hold only what a real agent holds.
package stubrpc

import "fmt"

// The generator inherits one socket for each direction.
const (
	AgentsDescriptor   = 3
	ClustersDescriptor = 4
)

// The generator serves AgentsService, and the benchmark serves ClustersService.
const (
	AgentsService   = "Agents"
	ClustersService = "Clusters"
)

// None is the request or response of a call that has none.
type None bool

// Agent is the request of Agents.Add.
type Agent struct{ Account, Token, CAPin string }

// Key identifies an object of a known kind.
type Key struct{ Namespace, Name string }

// Change is the request of Agents.Notify. It names an object that was created, updated or deleted.
type Change struct {
	Account, Plural string
	Key             Key
}

// Query is the request of Clusters.Read. Without keys, it selects all objects of the kind.
type Query struct {
	Account, Group, Plural string
	Keys                   []Key
}

// Object is an item in the response of Clusters.Read.
type Object struct {
	Key Key
	UID string
	// JSON has no apiVersion or kind. It is empty if the object does not exist.
	JSON []byte
}

// Status is the response of Agents.Status.
type Status struct {
	// Agents counts all agents, and Connected counts those that have a session.
	Agents, Connected int
	// Sessions counts the sessions that were ever established.
	Sessions int
	// Comparisons counts the digests of row groups that were ever sent.
	Comparisons int
}

// CRDCount is the number of CRDs in every cluster.
const CRDCount = 100

// CRD returns the group and kind of the nth CRD.
func CRD(n int) (group, kind string) {
	return fmt.Sprintf("operator%d.example.com", n/10), fmt.Sprintf("Widget%d", n)
}
