package providers

import (
	"context"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/lag"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/population"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/stubs"
)

// fakeFleet has the clusters of the fleet benchmark.
type fakeFleet struct {
	*trafficCounter

	clusters *population.Clusters
}

func startFakeFleet(ctx context.Context, dir string, cleanups *setup.Cleanups) (fleet, error) {
	servers, err := setup.StartClusters(ctx, cleanups)
	if err != nil {
		return nil, err
	}
	servers.CompressesLists = true
	f := &fakeFleet{
		trafficCounter: newTrafficCounter(dir, cleanups),
		clusters:       population.New(servers, clusterPrefix, population.DefaultTeamClusters),
	}
	startBackground(ctx, cleanups, func(ctx context.Context) error {
		f.clusters.Churn(ctx, population.DefaultChurnRate)
		return nil
	})
	return f, nil
}

func (f *fakeFleet) growTo(_ context.Context, size int) (added []cluster, err error) {
	for _, fake := range f.clusters.GrowTo(size) {
		if err := stubs.DefineCRDs(fake); err != nil {
			return nil, err
		}
		kubeconfig, err := fake.Kubeconfig()
		if err != nil {
			return nil, err
		}
		file, err := f.writeKubeconfig(fake.Name, kubeconfig)
		if err != nil {
			return nil, err
		}
		added = append(added, cluster{name: fake.Name, kubeconfig: file, fake: fake})
	}
	return added, nil
}

func (f *fakeFleet) podCount() int { return f.clusters.PodCount() }

func (f *fakeFleet) addProbe(_ context.Context, n int) (lag.Pod, error) {
	a := f.clusters.Probes[n%len(f.clusters.Probes)]
	return lag.Pod{Account: a.Cluster.Name, Namespace: a.Namespace, Name: a.AddPod()}, nil
}

func (f *fakeFleet) removeProbes(context.Context) error {
	for _, a := range f.clusters.Probes {
		for len(a.Pods) > 0 {
			a.RemovePod(0)
		}
	}
	return nil
}
