// Package accounts measures what many accounts cost Clouddriver: the extra time until a cold start lists them, and the
// time until a new account is available (added in the agent configuration or through the API). The API servers are
// fakes (testenv/fakekube), because no machine can run two thousand real ones. The agent, bridge, MariaDB and
// Clouddriver are real.
package accounts

import (
	"context"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/fairlead/fairlead/testenv"
)

// options holds the command-line flags.
type options struct {
	clouddriver            string
	accounts, neverReached int
	disconnectedRatio      float64
	stockAccounts          int
	rounds                 int
	dynamicAccounts        int
}

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) error {
	flags := flag.NewFlagSet("bench accounts", flag.ExitOnError)
	var s options
	flags.StringVar(&s.clouddriver, "clouddriver", testenv.DefaultClouddriver, "version of Clouddriver")
	flags.IntVar(&s.accounts, "accounts", 2000, "accounts")
	flags.Float64Var(&s.disconnectedRatio, "absent", 0.1, "share of them whose agent is away")
	flags.IntVar(&s.neverReached, "never", 50, "how many of them were never reached")
	flags.IntVar(&s.stockAccounts, "stock", 50, "stock accounts that are loaded beside, without an agent; 0: none")
	flags.IntVar(&s.dynamicAccounts, "dynamic", 200, "accounts that are added at run time, each by a call of its own")
	flags.IntVar(&s.rounds, "rounds", 3,
		"starts of Clouddriver for its own time and for each state, of which the median counts")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	return run(ctx, s)
}

func run(ctx context.Context, s options) (err error) {
	p, err := newFixture(ctx, s)
	if err != nil {
		return err
	}
	defer func() { err = p.close(err) }()
	for _, scenario := range []func(context.Context) error{p.measureBaselineStart, p.measureStockStart,
		p.measureColdStarts, p.measureAddAccount, p.measureDynamicAccounts} {
		if err := scenario(ctx); err != nil {
			return err
		}
	}
	p.printTable()
	return nil
}

// result is one row of the results table.
type result struct{ name, measured, baseline, ratio, target, verdict string }

func (p *fixture) record(l result) {
	p.results = append(p.results, l)
	logf("%s: %s (beside %s, %s; wanted %s, %s)", l.name, l.measured, l.baseline, l.ratio, l.target, l.verdict)
}

// logf prints a progress message to standard error.
func logf(format string, arguments ...any) {
	fmt.Fprintf(os.Stderr, "%s %s\n", time.Now().Format("15:04:05"), fmt.Sprintf(format, arguments...))
}

func verdictFor(value, limit time.Duration) string {
	if value <= limit {
		return "met"
	}
	return "missed"
}

func (p *fixture) printTable() {
	fmt.Print("\n| what | measured | beside | ratio | wanted | |\n|---|---|---|---|---|---|\n")
	for _, l := range p.results {
		fmt.Printf("| %s | %s | %s | %s | %s | %s |\n", l.name, l.measured, l.baseline, l.ratio, l.target, l.verdict)
	}
}
