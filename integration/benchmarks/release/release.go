// Package release measures an ordinary release through a real Orca and Clouddriver: to one account, to groups, and as
// one stage for each cluster on built-in accounts. README.md describes the method.
package release

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/testenv"
)

// concurrentGroupSize is the size of the group that gets many releases at once.
const concurrentGroupSize = 20

// options holds the command-line flags.
type options struct {
	clouddriver, profileDir                           string
	members, builtIn, roundTrips                      numbers
	runs, builtInRuns, warmUpRuns, concurrentReleases int
}

// numbers is a flag with a comma-separated list.
type numbers []int

func (n *numbers) String() string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(*n), "[]"), " ", ",")
}

func (n *numbers) Set(text string) error {
	*n = nil
	for field := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		number, err := strconv.Atoi(field)
		if err != nil || number < 0 || number > 1000 {
			return fmt.Errorf("%q is not a number from 0 to 1000", field)
		}
		*n = append(*n, number)
	}
	return nil
}

func parseOptions(arguments []string) (options, error) {
	o := options{members: numbers{2, 20, 200}, builtIn: numbers{2, 20, 200}, roundTrips: numbers{0, 80}}
	flags := flag.NewFlagSet("bench release", flag.ExitOnError)
	flags.StringVar(&o.clouddriver, "clouddriver", testenv.DefaultClouddriver, "version of Clouddriver")
	flags.StringVar(&o.profileDir, "profile", "", "directory for CPU profiles of the bridge, agents and clusters")
	flags.Var(&o.members, "members", "sizes of the groups; if empty, only one account is measured")
	flags.Var(&o.builtIn, "built-in", "those of the sizes that also run on built-in accounts")
	flags.Var(&o.roundTrips, "rtt", "round-trip times between the bridge and the agents, in milliseconds")
	flags.IntVar(&o.runs, "runs", 3, "measured releases for each size and round-trip time")
	flags.IntVar(&o.builtInRuns, "built-in.runs", 3, "measured releases for each size on built-in accounts")
	flags.IntVar(&o.warmUpRuns, "warm-up", 3, "unmeasured releases after the services start")
	flags.IntVar(&o.concurrentReleases, "concurrent", 20, "releases that the group of 20 finally gets at once")
	if err := flags.Parse(arguments); err != nil {
		return o, err
	}
	o.builtIn = slices.DeleteFunc(o.builtIn, func(size int) bool { return !slices.Contains(o.members, size) })
	slices.Sort(o.members)
	o.members = slices.Compact(o.members)
	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case slices.Contains(o.members, 0) || len(o.roundTrips) == 0 || min(o.runs, o.builtInRuns) < 1:
		return o, errors.New("-members, -runs and -built-in.runs must be at least 1, and -rtt must not be empty")
	}
	return o, nil
}

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) (err error) {
	b := &bench{}
	if b.options, err = parseOptions(arguments); err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp("", "fairlead-bench-"); err != nil {
		return err
	}
	var cleanups setup.Cleanups
	if err = b.start(ctx, &cleanups); err == nil {
		err = b.measureAll(ctx)
		fmt.Printf("\nOrca %s, Clouddriver %s\n", b.env.Orca.Version, b.env.Clouddriver.Version)
		b.report.print()
	}
	if err = errors.Join(err, cleanups.Run()); err != nil {
		fmt.Fprintln(os.Stderr, "logs are in", b.dir)
		return err
	}
	return os.RemoveAll(b.dir)
}

func logf(format string, arguments ...any) {
	fmt.Fprintln(os.Stderr, time.Now().Format(time.TimeOnly), fmt.Sprintf(format, arguments...))
}
