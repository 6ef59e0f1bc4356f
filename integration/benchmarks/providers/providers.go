// Package providers measures what a fleet costs with Clouddriver's built-in provider and with Fairlead. Each provider
// gets its own Clouddriver and database in turn, and the same clusters with the same changes. The fleet doubles until
// the provider's cache is more than a minute behind. README.md describes the method.
package providers

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/internal/measurement"
)

// These are the names of the providers.
const (
	builtInName  = "built-in"
	fairleadName = "Fairlead"
)

// realClusters is the size of the fleet of real API servers.
const realClusters = 2

// options holds the command-line flags.
type options struct {
	providers                []string
	minClusters, maxClusters int
	realAgents               int
	hasRealServers           bool
	windowPeriod             time.Duration
	dir, outputDir           string
}

// bench is the state of a run.
type bench struct {
	measurement.Report
	options

	results []result
}

func parseOptions(arguments []string) (options, error) {
	var o options
	flags := flag.NewFlagSet("bench providers", flag.ExitOnError)
	providers := flags.String("providers", builtInName+","+fairleadName, "comma-separated providers to measure")
	flags.IntVar(&o.minClusters, "min", 8, "number of clusters in the first step")
	flags.IntVar(&o.maxClusters, "max", 2048, "number of clusters after which the fleet stops doubling")
	flags.IntVar(&o.realAgents, "real-agents", 64, "number of clusters with a real agent; the others have stubs")
	flags.BoolVar(&o.hasRealServers, "real", false, "measure two real API servers instead of a growing fleet of fakes")
	flags.DurationVar(&o.windowPeriod, "window", 2*time.Minute, "duration of each measurement")
	flags.StringVar(&o.dir, "dir", "", "directory for data and logs, which is not deleted (default temporary)")
	flags.StringVar(&o.outputDir, "output", "", "directory for "+resultsFile+" and "+chartFile)
	if err := flags.Parse(arguments); err != nil {
		return o, err
	}
	if o.hasRealServers {
		o.minClusters, o.maxClusters = realClusters, realClusters
	}
	o.providers = strings.Split(*providers, ",")
	for _, name := range o.providers {
		if !slices.Contains([]string{builtInName, fairleadName}, name) {
			return o, fmt.Errorf("-providers has %q; choose from %s and %s", name, builtInName, fairleadName)
		}
	}

	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case o.minClusters < 1 || o.maxClusters < o.minClusters:
		return o, fmt.Errorf("-min is %d, but must be between 1 and -max, %d", o.minClusters, o.maxClusters)
	case o.realAgents < o.minClusters:
		return o, fmt.Errorf("-real-agents is %d, but must be at least %d", o.realAgents, o.minClusters)
	case o.windowPeriod < probeInterval:
		return o, fmt.Errorf("-window is %s, but must be at least %s", o.windowPeriod, probeInterval)
	case o.outputDir != "" && !o.canDrawChart():
		return o, errors.New("-output draws a chart, which needs both providers and a -max of at least twice -min")
	}
	return o, nil
}

// canDrawChart reports whether a run measures two sizes of each provider.
func (o options) canDrawChart() bool {
	hasBothProviders := slices.Contains(o.providers, builtInName) && slices.Contains(o.providers, fairleadName)
	return hasBothProviders && o.maxClusters >= 2*o.minClusters
}

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) (err error) {
	b := &bench{}
	if b.options, err = parseOptions(arguments); err != nil {
		return err
	}
	if b.outputDir != "" {
		if err := prepareOutput(b.outputDir); err != nil {
			return fmt.Errorf("-output is %q, but must be a writable directory: %w", b.outputDir, err)
		}
	}
	if b.dir == "" {
		if b.dir, err = os.MkdirTemp("", "fairlead-bench-providers-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	}
	if b.dir, err = filepath.Abs(b.dir); err != nil {
		return err
	}
	// Clouddriver's kubectl processes would otherwise keep the discovery of every fake in the user's home directory.
	if err := os.Setenv("KUBECACHEDIR", filepath.Join(b.dir, "kubectl-cache")); err != nil {
		return err
	}

	var errs []error
	for _, b.Figure = range b.providers {
		if err := b.measureProvider(ctx, b.Figure); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", b.Figure, err))
		}
	}
	fmt.Print(formatTable(b.results), formatRatios(b.results))
	if b.outputDir != "" {
		errs = append(errs, saveResults(b.outputDir, b.results))
	}
	return errors.Join(errs...)
}

// measureProvider doubles a fleet until the provider falls behind, or until the fleet has its maximum size.
func (b *bench) measureProvider(ctx context.Context, name string) (err error) {
	var cleanups setup.Cleanups
	defer func() { err = errors.Join(err, cleanups.Run()) }()
	i, err := b.startInstallation(ctx, name, &cleanups)
	if err != nil {
		return err
	}

	for size := b.minClusters; size <= b.maxClusters; size *= 2 {
		r, err := i.measureSize(ctx, size)
		if err != nil {
			return fmt.Errorf("%d clusters: %w", size, err)
		}
		b.results = append(b.results, r)
		b.Logf("%s", r.formatRow())
		if !r.keepsUp() {
			break
		}
	}
	return nil
}
