package testenv

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/prepare"
	"github.com/fairlead/fairlead/testenv/internal/process"
)

// The clusters that an environment may have.
const (
	// FastestCluster is a full one that is built already, k3s if Docker has its image, else an embedded one.
	FastestCluster = prepare.Fastest
	// EmbeddedCluster is an API server with controllers in memory, there within a second.
	EmbeddedCluster = prepare.Embedded
	// FullCluster is etcd, API server, controllers and scheduler of a Kubernetes release, with nodes that kwok plays.
	FullCluster = prepare.Full
	// DockerCluster is the control plane of k3s in a container, with nodes that we play.
	DockerCluster = prepare.Docker
	// GivenCluster is the one of KUBECONFIG.
	ExistingCluster = prepare.Given
)

// ClusterKinds are the words for Options.Cluster.
func ClusterKinds() []string { return prepare.Kinds() }

// chooseCluster settles which kind of cluster there will be.
func (u *launcher) chooseCluster(ctx context.Context) error {
	if u.options.WithoutCluster || u.options.Kubeconfig != "" {
		return nil
	}
	chosen, err := prepare.Choose(ctx, u.cache, u.options.Cluster)
	u.options.Cluster, u.env.ClusterKind = chosen, chosen
	return err
}

func (u *launcher) startCluster(ctx context.Context, c *clusterComponent) error {
	name := processName("kube", c.index)
	if c.plane == nil {
		u.progress.Begin(name, "checking the cluster")
		if err := probe(ctx, kubeProbePrefix+c.kubeconfig); err != nil {
			return fmt.Errorf("the cluster of %s: %w", c.kubeconfig, err)
		}
		u.progress.Ready(name, "using the cluster in %s", c.kubeconfig)
	} else if err := u.startControlPlane(ctx, name, c); err != nil {
		return err
	}
	c.apiReady.set(struct{}{})
	if u.options.Stock {
		if err := u.createStockKubeconfig(ctx, c); err != nil {
			return err
		}
	}
	switch {
	case c.plane == nil || u.options.Cluster == EmbeddedCluster:
		return nil // it has nodes of its own
	case u.options.Cluster == DockerCluster || c.prebuilt:
		return u.startNodeSimulator(ctx, c)
	}
	return u.startKwok(ctx, c)
}

// startNodes plays nodes without kwok, which would have to be compiled.
func (u *launcher) startNodeSimulator(ctx context.Context, c *clusterComponent) error {
	name := processName("nodes", c.index)
	program, err := u.cache.Go(ctx, build.Embedded())
	if err != nil {
		return err
	}
	p, err := u.start(ctx, nodeSimulatorSpec(name, program, c.kubeconfig, u.file("cluster-"+c.name), u.logPath(name)))
	if err != nil {
		return err
	}
	client, err := newKubeClient(c.kubeconfig)
	if err != nil {
		return err
	}
	if err := awaitProcess(ctx, p, time.Minute, func(ctx context.Context) error {
		return checkNodesReady(ctx, client)
	}); err != nil {
		return err
	}
	u.progress.Ready(name, "%d nodes ready", len(nodeNames))
	return nil
}

// startPlane starts an API server with its controllers.
func (u *launcher) startControlPlane(ctx context.Context, name string, c *clusterComponent) error {
	u.progress.Begin(name, "locating or building")
	spec, err := u.controlPlaneSpec(ctx, c, u.logPath(name))
	if err != nil {
		return err
	}
	u.progress.Begin(name, "starting the %s cluster", u.options.Cluster)
	spec.Name, spec.Health = name, kubeProbePrefix+c.kubeconfig
	p, err := u.start(ctx, spec)
	if err != nil {
		return err
	}
	if err := c.plane.awaitReady(ctx, p); err != nil {
		return err
	}
	u.progress.Ready(name, "cluster %s ready on %s", c.name, loopback(c.plane.port))
	return nil
}

func (u *launcher) controlPlaneSpec(ctx context.Context, c *clusterComponent, log string) (process.Spec, error) {
	switch u.options.Cluster {
	case EmbeddedCluster:
		program, err := u.cache.Go(ctx, build.Embedded())
		return c.plane.embeddedSpec(program, log), err
	case DockerCluster:
		return c.plane.dockerSpec(log)
	}
	plane, err := u.cache.ControlPlane(ctx)
	c.prebuilt = plane.Prebuilt
	return c.plane.spec(plane, log), err
}

func (u *launcher) startKwok(ctx context.Context, c *clusterComponent) error {
	name := processName("kwok", c.index)
	u.progress.Begin(name, "locating or building")
	program, err := u.cache.Go(ctx, build.Kwok())
	if err != nil {
		return err
	}
	stages, err := u.cache.KwokStages(ctx)
	if err != nil {
		return err
	}
	u.progress.Begin(name, "starting the nodes of cluster %s", c.name)
	p, err := u.start(ctx, kwokSpec(name, program, stages, c.kubeconfig, u.file("cluster-"+c.name), u.logPath(name),
		c.kwokPort))
	if err != nil {
		return err
	}
	if err := awaitHealthy(ctx, p); err != nil {
		return err
	}
	client, err := newKubeClient(c.kubeconfig)
	if err != nil {
		return err
	}
	if err := awaitProcess(ctx, p, time.Minute, func(ctx context.Context) error {
		return createNodes(ctx, client)
	}); err != nil {
		return err
	}
	u.progress.Ready(name, "%d nodes ready", len(nodeNames))
	return nil
}
