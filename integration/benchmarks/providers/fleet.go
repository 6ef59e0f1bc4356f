package providers

import (
	"context"
	"net/url"
	"path/filepath"
	"sync"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/countingproxy"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/lag"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// clusterPrefix begins the name of each account of the fleet.
const clusterPrefix = "fleet"

// cluster is a cluster of the fleet.
type cluster struct {
	name string
	// kubeconfig is a file whose requests pass a counting proxy.
	kubeconfig string
	// fake is nil for a real API server.
	fake *fakekube.Cluster
}

// fleet is a set of changing clusters.
type fleet interface {
	// growTo adds clusters until there are size, and returns the new clusters.
	growTo(ctx context.Context, size int) ([]cluster, error)
	// podCount returns the number of pods, without probes.
	podCount() int
	// addProbe creates the nth pod of a lag measurement, and removeProbes deletes all such pods.
	addProbe(ctx context.Context, n int) (lag.Pod, error)
	removeProbes(ctx context.Context) error
	// sentBytes returns the bytes that the API servers have sent to the provider.
	sentBytes() int64
}

// trafficCounter puts a counting proxy in front of each API server's address.
type trafficCounter struct {
	dir      string
	cleanups *setup.Cleanups
	proxies  map[string]*countingproxy.Proxy
}

func newTrafficCounter(dir string, cleanups *setup.Cleanups) *trafficCounter {
	c := &trafficCounter{dir: dir, cleanups: &setup.Cleanups{}, proxies: map[string]*countingproxy.Proxy{}}
	cleanups.Add(c.cleanups.Run)
	return c
}

// writeKubeconfig writes a copy of a kubeconfig whose traffic is counted, and returns its path.
func (c *trafficCounter) writeKubeconfig(name string, content []byte) (string, error) {
	kubeconfig, err := clientcmd.Load(content)
	if err != nil {
		return "", err
	}
	entry := kubeconfig.Clusters[kubeconfig.Contexts[kubeconfig.CurrentContext].Cluster]
	server, err := url.Parse(entry.Server)
	if err != nil {
		return "", err
	}
	proxy := c.proxies[server.Host]
	if proxy == nil {
		proxy = countingproxy.New(server.Host)
		c.proxies[server.Host] = proxy
		c.cleanups.Add(proxy.Close)
	}

	server.Host = proxy.Address()
	entry.Server = server.String()
	file := filepath.Join(c.dir, name+".kubeconfig")
	return file, clientcmd.WriteToFile(*kubeconfig, file)
}

func (c *trafficCounter) sentBytes() (bytes int64) {
	for _, proxy := range c.proxies {
		bytes += proxy.BytesFromTarget()
	}
	return bytes
}

// startBackground runs a function until the cleanups are run.
func startBackground(ctx context.Context, cleanups *setup.Cleanups, run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	var err error
	running.Go(func() { err = run(ctx) })
	cleanups.Add(func() error {
		cancel()
		running.Wait()
		return err
	})
}
