package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

const (
	namespace   = "shop"
	replicas    = 3
	demoTimeout = 10 * time.Minute
)

// demo runs the scenario in a started environment.
type demo struct {
	env  *testenv.Env
	orca *orca.Client
	// cli is the path of the fairlead CLI.
	cli string
	out io.Writer
}

func newDemo(env *testenv.Env, cli string, out io.Writer) *demo {
	return &demo{env: env, orca: orca.NewClient(env), cli: cli, out: out}
}

// newOptions returns the options of the demo's environment.
func newOptions(clouddriver, cluster string) testenv.Options {
	options := testenv.Options{Clouddriver: clouddriver, Cluster: cluster, Orca: true, Stock: true, OneTimeTokens: true}
	scenario.AddFleet(&options)
	return options
}

// run runs all steps of the scenario.
func (d *demo) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, demoTimeout)
	defer cancel()
	d.printComponents()
	c, err := d.newComparison(ctx)
	if err != nil {
		return err
	}
	if err := c.showStageTimes(ctx); err != nil {
		return err
	}
	if err := c.changeCluster(ctx); err != nil {
		return err
	}

	// These steps mostly wait, and they use different resources.
	fleet := &scenario.Fleet{Env: d.env, CLI: d.cli}
	var broken *orca.Execution
	steps, stepsCtx := errgroup.WithContext(ctx)
	steps.Go(func() error { return c.showBuiltInLag(stepsCtx) })
	steps.Go(func() error { return d.deployGoodRelease(stepsCtx, fleet) })
	steps.Go(func() (err error) {
		broken, err = d.runBrokenDeploy(stepsCtx)
		return err
	})
	if err := steps.Wait(); err != nil {
		return err
	}
	d.printProcesses()
	d.printBrokenDeploy(broken)

	if err := d.showFleetRollout(ctx, fleet); err != nil {
		return err
	}
	return d.showDoctor(ctx)
}

// printProcesses prints the processes of the bridges and of the first cluster's agent.
func (d *demo) printProcesses() {
	for _, b := range d.env.Bridges {
		d.printStep("bridge", fmt.Sprintf("PID %d, %s, listening for agents on %s and for the plugin on %s", b.PID,
			scenario.ResidentMemory(b.PID), b.Agents, b.Plugin))
	}
	a := d.env.Agents[0]
	d.printStep("agent", fmt.Sprintf("PID %d, %s, one outbound connection", a.PID, scenario.ResidentMemory(a.PID)))
}

func formatDuration(d time.Duration) string {
	if d >= time.Second {
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return fmt.Sprintf("%d ms", d.Milliseconds())
}

func (d *demo) printStep(heading, text string) {
	fmt.Fprintf(d.out, "%-10s %s\n", heading, text)
}

// printIndented prints the output of a command under the current step.
func (d *demo) printIndented(output string) {
	for line := range strings.Lines(output) {
		d.printStep("", "  "+strings.TrimRight(line, "\n"))
	}
}
