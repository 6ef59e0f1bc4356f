package hub

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
)

// options holds the command-line flags.
type options struct {
	agents, bridges, resources, fullResources int
	offeredAgents, realAgents                 int
	marginalBridges, marginalSizes            []int
	memoryMiB, databaseMiB                    int

	windowPeriod, settleDelay, keepPeriod time.Duration

	phases                      []string
	dir, profileDir, programDir string
}

func parseOptions(arguments []string) (options, error) {
	o := options{marginalBridges: []int{2, 6}, marginalSizes: []int{goalSmallFleet, goalLargeFleet}}
	flags := flag.NewFlagSet("bench hub", flag.ExitOnError)
	phases := flags.String("phases", "validate,marginal,capacity,idle,kill,restart", "comma-separated phases to run")
	flags.IntVar(&o.agents, "agents", goalAgents, "number of agents in the phases idle, kill and restart")
	flags.IntVar(&o.bridges, "bridges", goalBridges, "number of bridges in the phases idle, kill and restart")
	flags.IntVar(&o.resources, "resources", 5, "resources in each cluster, except in the phases marginal and validate")
	flags.IntVar(&o.fullResources, "full-resources", goalFullResources,
		"resources in each cluster in the phases marginal and validate")
	flags.IntVar(&o.offeredAgents, "capacity.agents", 6000, "number of agents that are offered to one bridge")
	flags.IntVar(&o.realAgents, "validate.agents", goalRealAgents,
		"number of real agents, and of the stubs to compare with them")
	flags.Func("marginal.bridges", "comma-separated numbers of bridges (default 2,6)", countsFlag(&o.marginalBridges))
	flags.Func("marginal.agents", "the two fleet sizes to compare (default 60,260)", countsFlag(&o.marginalSizes))
	flags.DurationVar(&o.settleDelay, "settle", 90*time.Second, "delay between a first sync or restart and a measurement")
	flags.DurationVar(&o.windowPeriod, "window", goalWindowPeriod,
		"duration of each idle measurement; goals need a multiple of the default")
	flags.IntVar(&o.memoryMiB, "memory", setup.BridgeMemoryLimitMiB, "memory limit of each bridge, in MiB")
	flags.IntVar(&o.databaseMiB, "database", 2048, "the database's buffer pool, in MiB")
	flags.StringVar(&o.programDir, "programs", os.Getenv("FAIRLEAD_TEST_PROGRAMS"),
		"directory with another fairlead, fairlead-bridge and fairlead-agent (env FAIRLEAD_TEST_PROGRAMS)")
	flags.StringVar(&o.profileDir, "profiles", "", "directory for CPU, heap and goroutine profiles of the bridges")
	flags.StringVar(&o.dir, "dir", "", "directory for data and logs, which is not deleted (default temporary)")
	flags.DurationVar(&o.keepPeriod, "keep", 0, "keep the fleet for this long, and read phases from standard input")
	if err := flags.Parse(arguments); err != nil {
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	o.phases = strings.FieldsFunc(*phases, func(r rune) bool { return r == ',' })
	return o, o.validate()
}

func (o *options) validate() error {
	if min(o.agents, o.bridges, o.offeredAgents, o.realAgents, o.memoryMiB, o.databaseMiB) < 1 {
		return errors.New("the numbers of agents and bridges, -memory and -database must be positive")
	}
	if min(o.resources, o.fullResources) < minResources {
		return fmt.Errorf("-resources and -full-resources must be at least %d", minResources)
	}
	if len(o.marginalSizes) != 2 || o.marginalSizes[0] >= o.marginalSizes[1] {
		return errors.New("-marginal.agents must be two increasing numbers, such as 60,260")
	}
	if o.windowPeriod < time.Second {
		return errors.New("-window must be at least 1s")
	}
	return nil
}

func countsFlag(counts *[]int) func(string) error {
	return func(list string) error {
		*counts = nil
		for text := range strings.SplitSeq(list, ",") {
			count, err := parseCount(text)
			if err != nil {
				return err
			}
			*counts = append(*counts, count)
		}
		return nil
	}
}

func parseCount(text string) (int, error) {
	count, err := strconv.Atoi(text)
	if err != nil || count < 1 {
		return 0, fmt.Errorf("%q is not a positive number", text)
	}
	return count, nil
}
