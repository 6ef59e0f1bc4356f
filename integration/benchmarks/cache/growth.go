package cache

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/integration/internal/measurement"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// fleetSpec describes the accounts of an agent.
type fleetSpec struct {
	accounts int
	// populate creates the resources of each cluster. customKinds is the number of custom kinds in each.
	populate    func(int, *fakekube.Cluster)
	customKinds int
}

// growthDimensions lists the dimensions in which a fleet is scaled tenfold.
var growthDimensions = []struct {
	what  string
	usual int
	of    func(n int) fleetSpec
}{
	{"objects of an account", 1000, func(n int) fleetSpec {
		return fleetSpec{accounts: 1, populate: func(_ int, c *fakekube.Cluster) { c.Populate(populationOf(n)) }}
	}},
	{"accounts of an agent, with 200 objects each", 10, func(n int) fleetSpec {
		return fleetSpec{accounts: n, populate: func(_ int, c *fakekube.Cluster) { c.Populate(populationOf(200)) }}
	}},
	{"objects of one application", 1000, func(n int) fleetSpec {
		one := populationOf(n)
		one.Application = "one"
		return fleetSpec{accounts: 1, populate: func(_ int, c *fakekube.Cluster) { c.Populate(one) }}
	}},
	{"custom kinds of an account, with 10 objects each", 50, fleetWithCustomKinds},
}

func fleetWithCustomKinds(n int) fleetSpec {
	return fleetSpec{accounts: 1, customKinds: n, populate: func(_ int, c *fakekube.Cluster) {
		for i := range n {
			plural := fmt.Sprintf("kind%ds", i)
			c.Define(fakekube.Resource{
				Group:   "example.com",
				Version: "v1",
				Kind:    fmt.Sprintf("Kind%d", i),
				Plural:  plural,
				Custom:  true,
			})
			c.CreateFromTemplate("customresourcedefinitions", "", plural+".example.com",
				func(to []byte, s fakekube.State) []byte {
					return fmt.Appendf(to, `{"metadata":{"name":%q,"uid":%q,"resourceVersion":"%d"}}`, s.Name, s.UID, s.Version)
				})
			for o := range 10 {
				c.CreateFromTemplate(plural, "default", fmt.Sprintf("object-%d", o),
					func(to []byte, s fakekube.State) []byte {
						return fmt.Appendf(to, `{"metadata":{"name":%q,"namespace":%q,"uid":%q,"resourceVersion":"%d"}}`,
							s.Name, s.Namespace, s.UID, s.Version)
					})
			}
		}
	}}
}

// maxUnitCostRatio is the factor by which the CPU time for each item may grow at ten times the size. It allows for
// periodic background work, which adds up over the longer run. Quadratic behavior would give a factor near ten.
const maxUnitCostRatio = 1.5

// measureGrowth checks whether ten times the size needs more than ten times the CPU time or memory.
func measureGrowth(ctx context.Context, b *bench) error {
	b.allKinds = true
	defer func() { b.allKinds = false }()
	baselineCPU, _, err := b.measureFillCost(ctx, fleetSpec{accounts: 1, populate: func(int, *fakekube.Cluster) {}})
	if err != nil {
		return err
	}
	for _, g := range growthDimensions {
		var cpuPerItem, memory [2]float64
		for i, n := range []int{g.usual, 10 * g.usual} {
			cpu, peak, err := b.measureFillCost(ctx, g.of(n))
			if err != nil {
				return err
			}
			cpuPerItem[i], memory[i] = 1000*(cpu-baselineCPU)/float64(n), peak
		}
		b.Record(measurement.Measurement{
			Description: fmt.Sprintf("%d %s: CPU time for each, beside %d", 10*g.usual, g.what, g.usual),
			Value:       cpuPerItem[1],
			Unit:        "ms",
			Baseline:    cpuPerItem[0],
			Target:      fmt.Sprintf("≤ %g×", maxUnitCostRatio),
			Met:         measurement.AtMost(cpuPerItem[1], maxUnitCostRatio*cpuPerItem[0]),
		})
		b.Record(measurement.Measurement{Description: "… agent and bridge at their peak", Value: memory[1], Unit: "MiB",
			Baseline: memory[0], Target: "≤ 10×", Met: measurement.AtMost(memory[1], 10*memory[0])})
	}
	return nil
}

// measureFillCost returns the cost for a starting agent to fill an empty cache: the CPU time of the agent, bridge and
// database in seconds, and the peak memory of the agent and bridge in MiB.
func (b *bench) measureFillCost(ctx context.Context, f fleetSpec) (cpu, memory float64, err error) {
	p, err := b.newFixture(ctx, f.accounts, f.populate)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = joinErrors(err, p.close()) }()
	if err := p.resetCache(ctx); err != nil {
		return 0, 0, err
	}
	bridge, database := p.env.Bridges[0].PID, p.env.MySQL.PID
	before := [2]float64{measurement.CPUSeconds(bridge), testenv.DatabaseCPUTime(database).Seconds()}
	if err := measurement.ResetPeakMemory(bridge); err != nil {
		return 0, 0, err
	}
	defer p.startCPUProfile(fmt.Sprintf("growth-%d-%d-%d", f.accounts, p.objectCount(), f.customKinds),
		10*time.Second)()
	if err := p.env.Start(ctx, "agent", 0); err != nil {
		return 0, 0, err
	}
	if err := p.awaitLive(ctx); err != nil {
		return 0, 0, err
	}
	if err := p.awaitAccounts(ctx, "complete", func(a *adminv1.Account) bool {
		return len(a.GetKindsLive()) >= f.customKinds && len(a.GetKindsPending()) == 0
	}); err != nil {
		return 0, 0, err
	}
	agent := p.env.Agents[0].PID
	used := [3]float64{measurement.CPUSeconds(agent), measurement.CPUSeconds(bridge) - before[0],
		testenv.DatabaseCPUTime(database).Seconds() - before[1]}
	b.Logf("CPU time: agent %.2f s, bridge %.2f s, database %.2f s", used[0], used[1], used[2])
	cpu = used[0] + used[1] + used[2]
	for _, pid := range []int{agent, bridge} {
		_, peak, err := measurement.ResidentMemory(pid)
		if err != nil {
			return 0, 0, err
		}
		memory += peak
	}
	return cpu, memory, nil
}
