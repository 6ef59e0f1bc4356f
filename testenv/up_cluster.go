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
	GivenCluster = prepare.Given
)

// ClusterKinds are the words for Options.Cluster.
func ClusterKinds() []string { return prepare.Kinds() }

// chooseCluster settles which kind of cluster there will be.
func (u *up) chooseCluster(ctx context.Context) error {
	if u.options.WithoutCluster || u.options.Kubeconfig != "" {
		return nil
	}
	chosen, err := prepare.Choose(ctx, u.cache, u.options.Cluster)
	u.options.Cluster, u.env.ClusterKind = chosen, chosen
	return err
}

func (u *up) startCluster(ctx context.Context, c *clusterPart) error {
	name := partName("kube", c.n)
	if c.kube == nil {
		u.progress.Begin(name, "checking the cluster")
		if err := probe(ctx, kubeHealth+c.kubeconfig); err != nil {
			return fmt.Errorf("the cluster of %s: %w", c.kubeconfig, err)
		}
		u.progress.Ready(name, "using the cluster in %s", c.kubeconfig)
	} else if err := u.startPlane(ctx, name, c); err != nil {
		return err
	}
	c.admin.set(struct{}{})
	if u.options.Stock {
		if err := u.makeStockAccess(ctx, c); err != nil {
			return err
		}
	}
	switch {
	case c.kube == nil || u.options.Cluster == EmbeddedCluster:
		return nil // it has nodes of its own
	case u.options.Cluster == DockerCluster || c.prebuilt:
		return u.startNodes(ctx, c)
	}
	return u.startKwok(ctx, c)
}

// startNodes plays nodes without kwok, which would have to be compiled.
func (u *up) startNodes(ctx context.Context, c *clusterPart) error {
	name := partName("nodes", c.n)
	program, err := u.cache.Go(ctx, build.Embedded())
	if err != nil {
		return err
	}
	p, err := u.start(ctx, nodesSpec(name, program, c.kubeconfig, u.file("cluster-"+c.name), u.log(name)))
	if err != nil {
		return err
	}
	client, err := newKubeClient(c.kubeconfig)
	if err != nil {
		return err
	}
	if err := awaitPart(ctx, p, time.Minute, func(ctx context.Context) error {
		return nodesReady(ctx, client)
	}); err != nil {
		return err
	}
	u.progress.Ready(name, "%d nodes ready", len(nodeNames))
	return nil
}

// startPlane starts an API server with its controllers.
func (u *up) startPlane(ctx context.Context, name string, c *clusterPart) error {
	u.progress.Begin(name, "locating or building")
	spec, err := u.planeSpec(ctx, c, u.log(name))
	if err != nil {
		return err
	}
	u.progress.Begin(name, "starting the %s cluster", u.options.Cluster)
	spec.Name, spec.Health = name, kubeHealth+c.kubeconfig
	p, err := u.start(ctx, spec)
	if err != nil {
		return err
	}
	if err := c.kube.ready(ctx, p); err != nil {
		return err
	}
	u.progress.Ready(name, "cluster %s ready on %s", c.name, loopback(c.kube.port))
	return nil
}

func (u *up) planeSpec(ctx context.Context, c *clusterPart, log string) (process.Spec, error) {
	switch u.options.Cluster {
	case EmbeddedCluster:
		program, err := u.cache.Go(ctx, build.Embedded())
		return c.kube.embeddedSpec(program, log), err
	case DockerCluster:
		return c.kube.dockerSpec(log)
	}
	plane, err := u.cache.ControlPlane(ctx)
	c.prebuilt = plane.Prebuilt
	return c.kube.spec(plane, log), err
}

func (u *up) startKwok(ctx context.Context, c *clusterPart) error {
	name := partName("kwok", c.n)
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
	p, err := u.start(ctx, kwokSpec(name, program, stages, c.kubeconfig, u.file("cluster-"+c.name), u.log(name),
		c.kwokPort))
	if err != nil {
		return err
	}
	if err := awaitHealth(ctx, p); err != nil {
		return err
	}
	client, err := newKubeClient(c.kubeconfig)
	if err != nil {
		return err
	}
	if err := awaitPart(ctx, p, time.Minute, func(ctx context.Context) error {
		return makeNodes(ctx, client)
	}); err != nil {
		return err
	}
	u.progress.Ready(name, "%d nodes ready", len(nodeNames))
	return nil
}
