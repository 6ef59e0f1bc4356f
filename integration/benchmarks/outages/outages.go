// Package outages measures what a broken bridge costs the accounts that Fairlead does not serve. For each fault, it
// uses a built-in account through a running Clouddriver, and again after a restart. Clouddriver, the bridge, the agents
// and MariaDB are real. The built-in account has an embedded cluster, and the fleet's API servers are fakes.
package outages

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/testenv"
)

// options holds the command-line flags.
type options struct {
	clouddriver string
	cache       string
	accounts    int
}

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) (err error) {
	flags := flag.NewFlagSet("bench outages", flag.ExitOnError)
	var o options
	flags.StringVar(&o.clouddriver, "clouddriver", testenv.DefaultClouddriver, "version of Clouddriver")
	flags.StringVar(&o.cache, "cache", testenv.SQLCache, "Clouddriver's cache: sql or redis")
	flags.IntVar(&o.accounts, "accounts", 100, "agent accounts on fake API servers")
	names := flags.String("run", strings.Join(faultNames(), ","), "faults to measure")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	selected, err := selectFaults(strings.Split(*names, ","))
	if err != nil {
		return err
	}

	f := &fixture{options: o}
	defer func() { err = errors.Join(err, f.cleanups.Run()) }()
	if err := f.setUp(ctx); err != nil {
		return err
	}

	fmt.Println("| Fault | Clouddriver | Start | Views | Search | Deploy | Moved account |")
	fmt.Println("|---|---|---|---|---|---|---|")
	for _, fault := range selected {
		if err := f.measure(ctx, fault); err != nil {
			return fmt.Errorf("%s: %w", fault.name, err)
		}
	}
	return nil
}

func faultNames() []string {
	var names []string
	for _, fault := range faults() {
		names = append(names, fault.name)
	}
	return names
}

// selectFaults returns the named faults in the order of faults.
func selectFaults(names []string) ([]fault, error) {
	for _, name := range names {
		if !slices.Contains(faultNames(), name) {
			return nil, fmt.Errorf("unknown fault %q; use %s", name, strings.Join(faultNames(), ", "))
		}
	}
	return slices.DeleteFunc(faults(), func(f fault) bool { return !slices.Contains(names, f.name) }), nil
}

// measure prints one row for each state of Clouddriver during a fault. A failed request is a result, not an error.
func (f *fixture) measure(ctx context.Context, fault fault) (err error) {
	if err := f.awaitAllAccounts(ctx); err != nil {
		return err
	}

	logf("injecting the fault %q", fault.name)
	var repairs setup.Cleanups
	defer func() { err = errors.Join(err, repairs.Run()) }()
	if err := fault.inject(f, ctx, &repairs); err != nil {
		return err
	}

	for _, state := range fault.states {
		start := "-"
		if state != running {
			took, err := f.restartClouddriver(ctx, state)
			if err != nil {
				return err
			}
			start = fmt.Sprintf("%.0f s", took.Seconds())
		}
		cells := []string{fault.title, string(state), start, describe(ctx, f.readViews), describe(ctx, f.search),
			describe(ctx, f.deploy), f.describeMovedAccount(ctx)}
		fmt.Println("| " + strings.Join(cells, " | ") + " |")
	}
	return nil
}

// logf prints a progress message to standard error.
func logf(format string, arguments ...any) {
	fmt.Fprintf(os.Stderr, "%s %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, arguments...))
}
