// Command demo runs pipelines through a real Orca and Clouddriver. One deploys an application through an agent and
// through a built-in account, one fails with its cause, and one rolls back a bad release to five clusters.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"golang.org/x/term"

	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

var errInterrupted = errors.New(
	"interrupted; all processes were stopped")

func run(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	keep := os.Getenv("KEEP") != ""
	dir := os.Getenv("DIR")
	if dir == "" {
		if dir, err = os.MkdirTemp("", "fairlead-demo-"); err != nil {
			return err
		}
	}
	options := newOptions(os.Getenv("CLOUDDRIVER"), cmp.Or(os.Getenv("CLUSTER"), testenv.EmbeddedCluster))
	options.Dir = dir
	options.Progress = os.Stderr
	options.DiesWithParent = !keep
	env, err := testenv.Up(ctx, options)
	if ctx.Err() != nil && os.Getenv("DIR") == "" {
		return errors.Join(errInterrupted, os.RemoveAll(dir)) // Up leaves nothing running when it fails
	}
	if err != nil {
		if logs := filepath.Join(dir, "logs"); exists(logs) {
			fmt.Fprintln(os.Stderr, "logs are in", logs)
		} else if os.Getenv("DIR") == "" {
			_ = os.Remove(dir) // nothing was started
		}
		return err
	}

	// "make demo" puts the CLI next to this program.
	d := newDemo(env, filepath.Join(filepath.Dir(self), "fairlead"), os.Stdout)
	err = d.run(ctx)
	if ctx.Err() != nil {
		err = errInterrupted // any other error is a result of the interrupt
	}
	if keep && err == nil {
		d.printStep("next", "The demo is still running. Try these commands:")
		d.printNextSteps()
		return nil
	}
	if err == nil && term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stdout.Fd())) {
		d.printStep("next", "The demo runs until you press Ctrl-C. Try these commands in another terminal:")
		d.printNextSteps()
		<-ctx.Done()
	} else if err == nil {
		d.printStep("next", "To leave the demo running, use KEEP=1 make demo.")
	}
	down := env.Down(context.WithoutCancel(ctx))
	if down != nil {
		return errors.Join(fmt.Errorf("failed to stop the demo: %w", down), err)
	}
	if interrupted := errors.Is(err, errInterrupted); (err == nil || interrupted) && os.Getenv("DIR") == "" {
		err = errors.Join(err, os.RemoveAll(dir))
	} else if err != nil && !interrupted {
		fmt.Fprintln(os.Stderr, "logs are in", filepath.Join(dir, "logs"))
	}
	return err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// printNextSteps prints commands to try on a running environment.
func (d *demo) printNextSteps() {
	b := d.env.Bridges[0]
	d.printStep("", `  export PATH="$PWD/bin:$PATH" FAIRLEAD_BRIDGE=`+b.Admin+
		" FAIRLEAD_ADMIN_TOKEN_FILE="+shell.Quote(b.AdminTokenFile))
	d.printStep("", "  fairlead status")
	d.printStep("", fmt.Sprintf("  fairlead kubectl %s -- get deployment,pod -n %s", d.env.Clusters[0].Account, namespace))
	d.printStep("", "  fairlead group show "+scenario.FleetGroup)
	d.printStep("", "  fairlead console")
	d.printStep("", "  bin/testenv status --dir "+d.env.Dir())
	d.printStep("", "  bin/testenv down --dir "+d.env.Dir())
}
