// Command bench compares Fairlead's performance with what it replaces. "bench NAME -h" lists the flags of a benchmark.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/fairlead/fairlead/integration/benchmarks/accounts"
	"github.com/fairlead/fairlead/integration/benchmarks/cache"
	"github.com/fairlead/fairlead/integration/benchmarks/deploy"
	"github.com/fairlead/fairlead/integration/benchmarks/failover"
	"github.com/fairlead/fairlead/integration/benchmarks/fleet"
	"github.com/fairlead/fairlead/integration/benchmarks/hub"
	"github.com/fairlead/fairlead/integration/benchmarks/operations"
	"github.com/fairlead/fairlead/integration/benchmarks/outages"
	"github.com/fairlead/fairlead/integration/benchmarks/pipelines"
	"github.com/fairlead/fairlead/integration/benchmarks/providers"
	"github.com/fairlead/fairlead/integration/benchmarks/release"
	"github.com/fairlead/fairlead/integration/benchmarks/rollouts"
	"github.com/fairlead/fairlead/integration/benchmarks/search"
	"github.com/fairlead/fairlead/integration/benchmarks/watchcheck"
)

var benchmarks = []struct {
	name, what string
	run        func(ctx context.Context, arguments []string) error
}{
	{"deploy", "deploy, read and freshness beside a stock account; this one runs if no name is given", deploy.Run},
	{"providers", "what a growing fleet costs with the built-in provider and with Fairlead", providers.Run},
	{"pipelines", "pipeline times and failure reasons through Orca, beside a stock account", pipelines.Run},
	{"operations", "many operations at once beside kubectl processes", operations.Run},
	{"cache", "the caching's figures on a fleet of fake API servers", cache.Run},
	{"watchcheck", "the API server's cost of a watch check, beside a full list", watchcheck.Run},
	{"accounts", "two thousand accounts: Clouddriver's startup, and adding one more", accounts.Run},
	{"outages", "Clouddriver's start and a built-in account while the bridge is broken", outages.Run},
	{"release", "a release of five applications to groups through Orca, beside built-in stages", release.Run},
	{"rollouts", "100 concurrent rollouts, each to 100 of 1,000 simulated clusters", rollouts.Run},
	{"search", "the console's search and application pages with 500,000 cached resources", search.Run},
	{"fleet", "2,000 clusters with a million resources, through Clouddriver, Gate, Fiat and Orca", fleet.Run},
	{"hub", "four bridges and their database with 10,000 agents", hub.Run},
	{"failover", "three bridges and hundreds of agents when parts of them go away", failover.Run},
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	name, arguments := "deploy", os.Args[1:]
	if len(arguments) > 0 && !strings.HasPrefix(arguments[0], "-") {
		name, arguments = arguments[0], arguments[1:]
	}
	for _, b := range benchmarks {
		if b.name != name {
			continue
		}
		err := b.run(ctx, arguments)
		if err != nil && ctx.Err() != nil {
			err = fmt.Errorf("interrupted: %w", err)
		}
		stop()
		if err != nil {
			fmt.Fprintf(os.Stderr, "bench %s: %v\n", name, err)
			os.Exit(1)
		}
		return
	}
	fmt.Fprintf(os.Stderr, "bench: there is no %q. These are there:\n", name)
	for _, b := range benchmarks {
		fmt.Fprintf(os.Stderr, "  %-11s %s\n", b.name, b.what)
	}
	os.Exit(2)
}
