package testenv

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/prepare"
	"github.com/fairlead/fairlead/testenv/internal/process"
)

// Cluster kinds for Options.Cluster.
const (
	// EmbeddedCluster is an in-memory API server with controllers. It starts within a second.
	EmbeddedCluster = prepare.Embedded
	// FullCluster is the etcd, API server, controllers and scheduler of a Kubernetes release, with simulated nodes.
	FullCluster = prepare.Full
	// NodeCluster runs real containers, on a local node or in the cluster of Options.Kubeconfig. All clusters of the
	// environment share it, and each has its own default namespace.
	NodeCluster = prepare.Node
	// DockerCluster is a k3s control plane in a container, with simulated nodes.
	DockerCluster = prepare.Docker
	// ExistingCluster is the cluster that KUBECONFIG refers to.
	ExistingCluster = prepare.Existing
)

// ClusterKinds returns the valid values of Options.Cluster.
func ClusterKinds() []string { return prepare.Kinds() }

// ClusterVariable is the environment variable that, with the value "full", gives a FullCluster to each test that asks
// for an EmbeddedCluster.
const ClusterVariable = "FAIRLEAD_TEST_CLUSTER"

func (o *Options) applyClusterVariable() error {
	switch kind := os.Getenv(ClusterVariable); {
	case !o.forTest || o.Cluster != EmbeddedCluster || kind == "" || kind == EmbeddedCluster:
	case kind == FullCluster:
		o.Cluster, o.replacesEmbedded = FullCluster, true
	default:
		return fmt.Errorf("%s is %q: set it to %s or %s", ClusterVariable, kind, EmbeddedCluster, FullCluster)
	}
	return nil
}

// prepareCluster records the kind of cluster to start, and pulls its image if it has one.
func (u *launcher) prepareCluster(ctx context.Context) error {
	if u.options.WithoutCluster || u.options.Kubeconfig != "" {
		return nil
	}
	u.env.ClusterKind = u.options.Cluster
	if u.options.Cluster != DockerCluster {
		return nil
	}
	return prepare.PullImage(ctx, func(text string) { u.progress.Update("kube", "%s", text) })
}

func (u *launcher) clusterKind(c *clusterComponent) string {
	if c.extra {
		return EmbeddedCluster
	}
	return u.options.Cluster
}

func (u *launcher) startCluster(ctx context.Context, c *clusterComponent) error {
	name := processName("kube", c.index)
	if c.namespace != "" {
		kubeconfig, err := u.nodeKubeconfig.get(ctx)
		if err != nil {
			return err
		}
		if err := u.createNamespace(ctx, c, kubeconfig); err != nil {
			return err
		}
		u.progress.Finish(name, "cluster %s is namespace %s", c.name, c.namespace)
	} else if c.plane == nil {
		u.progress.Update(name, "checking the cluster")
		if err := probe(ctx, kubeProbePrefix+c.kubeconfig); err != nil {
			return fmt.Errorf("the cluster of %s: %w", c.kubeconfig, err)
		}
		u.progress.Finish(name, "using the cluster in %s", c.kubeconfig)
	} else if err := u.startControlPlane(ctx, name, c); err != nil {
		return err
	}
	c.apiReady.set(struct{}{})
	if u.options.Stock && !c.extra {
		if err := u.createStockKubeconfig(ctx, c); err != nil {
			return err
		}
	}
	switch {
	case c.plane == nil || u.clusterKind(c) == EmbeddedCluster:
		return nil // the cluster already has nodes
	case u.options.Cluster == DockerCluster || c.prebuilt || u.options.replacesEmbedded:
		return u.startNodeSimulator(ctx, c)
	}
	return u.startKwok(ctx, c)
}

// startNodeSimulator simulates nodes without kwok, which would have to be compiled.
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
	if err := process.Await(ctx, p, time.Minute, func(ctx context.Context) error {
		return checkNodesReady(ctx, client)
	}); err != nil {
		return err
	}
	u.progress.Finish(name, "%d nodes ready", len(nodeNames))
	return nil
}

// startControlPlane starts an API server with its controllers.
func (u *launcher) startControlPlane(ctx context.Context, name string, c *clusterComponent) error {
	u.progress.Update(name, "locating or building")
	spec, err := u.controlPlaneSpec(ctx, c, u.logPath(name))
	if err != nil {
		return err
	}
	u.progress.Update(name, "starting the %s cluster", u.clusterKind(c))
	spec.Name, spec.Health = name, kubeProbePrefix+c.kubeconfig
	p, err := u.start(ctx, spec)
	if err != nil {
		return err
	}
	if err := c.plane.awaitReady(ctx, p); err != nil {
		return err
	}
	u.progress.Finish(name, "cluster %s ready on %s", c.name, loopback(c.plane.port))
	return nil
}

func (u *launcher) controlPlaneSpec(ctx context.Context, c *clusterComponent, log string) (process.Spec, error) {
	switch u.clusterKind(c) {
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
	u.progress.Update(name, "locating or building")
	program, err := u.cache.Go(ctx, build.Kwok())
	if err != nil {
		return err
	}
	stages, err := u.cache.KwokStages(ctx)
	if err != nil {
		return err
	}
	u.progress.Update(name, "starting the nodes of cluster %s", c.name)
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
	if err := process.Await(ctx, p, time.Minute, func(ctx context.Context) error {
		return createNodes(ctx, client)
	}); err != nil {
		return err
	}
	u.progress.Finish(name, "%d nodes ready", len(nodeNames))
	return nil
}
