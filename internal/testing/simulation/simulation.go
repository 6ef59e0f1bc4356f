// Package simulation defines the files that "bench rollouts" and "agent-fleet simulated" exchange.
package simulation

import (
	"encoding/json"
	"time"
)

// Fleet is the initial state of the simulated clusters.
type Fleet struct {
	// ReadyDelay is how long a changed Deployment takes to become available.
	ReadyDelay  time.Duration
	Deployments []Seed
}

// Seed is a Deployment that is already available in some clusters.
type Seed struct {
	Manifest json.RawMessage
	Clusters []string
}

// ClusterReport is the final state of one simulated cluster.
type ClusterReport struct {
	// Deployments is keyed by "NAMESPACE/NAME".
	Deployments map[string]Deployment
	// OperationsByTask counts the cluster's operations by the last part of their caller's execution header.
	OperationsByTask map[string]int
}

// Deployment is the final state of one Deployment.
type Deployment struct {
	Image     string
	Available bool
	// Applies counts the applies that were not dry runs.
	Applies int
}
