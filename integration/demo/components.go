package main

import (
	"fmt"

	"github.com/fairlead/fairlead/testenv"
)

// clusterDescriptions explains each kind of cluster and how to select a different one.
var clusterDescriptions = map[string]string{
	testenv.EmbeddedCluster: "Simulated, in memory. For a real one, set CLUSTER=full (the first build takes about 10 minutes) or CLUSTER=kubeconfig.",
	testenv.FullCluster:     "Using a real control plane with simulated nodes. To change this, set CLUSTER=embedded or CLUSTER=kubeconfig.",
	testenv.DockerCluster:   "Using k3s in Docker with simulated nodes. To change this, set CLUSTER to embedded, full or kubeconfig.",
	testenv.ExistingCluster: "Using the cluster in KUBECONFIG. To change this, set CLUSTER=embedded or CLUSTER=full.",
}

// printComponents prints which components are real and which are simulated.
func (d *demo) printComponents() {
	fmt.Fprintln(d.out)
	d.printStep("real", fmt.Sprintf("Clouddriver %s with the plugin, Orca %s, the bridge, the agents, the CLI and the database.",
		d.env.Clouddriver.Version, d.env.Orca.Version))
	d.printStep("cluster", clusterDescriptions[d.env.ClusterKind])
}
