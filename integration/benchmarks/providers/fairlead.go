package providers

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/lag"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/stubs"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// joinBatchSize is the number of stubs that connect before the next ones start.
const joinBatchSize = 100

// fairleadProvider is a Clouddriver with the plugin and two bridges. Every cluster has its own agent and connection.
// The first realAgents are processes, and the others are stubs, because thousands of agents need more than one machine.
type fairleadProvider struct {
	realAgents int
	cleanups   *setup.Cleanups
	// stubs is nil until a cluster needs one.
	stubs *stubs.Generator
}

func (*fairleadProvider) configure(options *testenv.Options) {
	options.Bridges = 2
	options.WithoutKubectl = true
	options.MemoryLimits = map[string]int{testenv.BridgeProgram: setup.BridgeMemoryLimitMiB << 20}
}

func (p *fairleadProvider) connect(ctx context.Context, env *testenv.Env, added []cluster) error {
	var stubbed []*fakekube.Cluster
	for _, c := range added {
		if len(fleetAgents(env)) == p.realAgents {
			stubbed = append(stubbed, c.fake)
			continue
		}
		bridge := env.Bridges[len(env.Agents)%len(env.Bridges)]
		if _, err := env.JoinConfiguredAgent(ctx, func(config object) {
			config["clouddriver"].(object)["grpc"] = bridge.Agents
			config["kubernetes"] = object{"cacheFields": cachefields.Reduced,
				"accounts": []any{object{"name": c.name, "kubeconfigFile": c.kubeconfig}}}
		}); err != nil {
			return fmt.Errorf("start the agent of %s: %w", c.name, err)
		}
	}
	return p.connectStubs(ctx, env, stubbed)
}

func (p *fairleadProvider) connectStubs(ctx context.Context, env *testenv.Env, added []*fakekube.Cluster) (err error) {
	if len(added) > 0 && p.stubs == nil {
		if p.stubs, err = stubs.Start(ctx, env, stubs.Options{}); err != nil {
			return err
		}
		p.cleanups.Add(p.stubs.Stop)
	}
	for batch := range slices.Chunk(added, joinBatchSize) {
		if err := p.stubs.Join(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

func (p *fairleadProvider) countedClusters(size int) int { return min(size, p.realAgents) }

func (*fairleadProvider) lagResolution() time.Duration { return lag.PollInterval }

// fleetAgents returns the real agents, except the agent of the account to which pipelines deploy.
func fleetAgents(env *testenv.Env) []testenv.Agent { return env.Agents[min(1, len(env.Agents)):] }
