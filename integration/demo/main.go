// Command demo starts a complete environment and demonstrates the main scenario: a deploy through a real Clouddriver
// reaches a cluster through its agent and appears in the cached views, a broken deploy fails with its reason, and a bad
// release to five clusters is rolled back after it fails in the canary.
package main

import (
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
	keep := os.Getenv("KEEP") != ""
	dir := os.Getenv("DIR")
	if dir == "" {
		var err error
		if dir, err = os.MkdirTemp("", "fairlead-demo-"); err != nil {
			return err
		}
	}
	options := testenv.Options{
		Dir:            dir,
		Clouddriver:    os.Getenv("CLOUDDRIVER"),
		Cluster:        os.Getenv("CLUSTER"),
		Progress:       os.Stderr,
		DiesWithParent: !keep,
	}
	if options.Cluster == "" {
		options.Cluster = testenv.FastestCluster
	}
	if err := testenv.CheckClouddriver(ctx, options.Clouddriver, os.Stderr); testenv.IsClouddriverMissing(err) {
		printStep("spinnaker", "Running without Clouddriver, which was not found. See testenv/README.md#clouddriver.")
		options.Clouddriver = testenv.NoClouddriver
	} else if err != nil {
		return err
	}
	options.WithoutKubectl = options.Clouddriver == testenv.NoClouddriver
	options.Stock = !options.WithoutKubectl && os.Getenv("COMPARE") != ""
	scenario.AddFleet(&options)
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
	printStep("cluster", clusterDescriptions[env.ClusterKind])
	if env.Clouddriver != nil {
		err = runDemo(ctx, env)
	} else {
		err = runDemoWithoutClouddriver(ctx, env)
	}
	if err == nil {
		err = showFleetRollout(ctx, env)
	}
	if ctx.Err() != nil {
		err = errInterrupted // any other error is a result of the interrupt
	}
	if keep && err == nil {
		printStep("", "The demo is still running. Try these commands:")
		printNextSteps(env)
		return nil
	}
	if err == nil && term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stdout.Fd())) {
		printStep("", "The demo runs until you press Ctrl-C. Try these commands in another terminal:")
		printNextSteps(env)
		<-ctx.Done()
	} else if err == nil {
		printStep("", "To leave the demo running, use KEEP=1 make demo.")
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

// clusterDescriptions explains each kind of cluster and how to select a different one.
var clusterDescriptions = map[string]string{
	testenv.EmbeddedCluster: "Using an embedded, in-memory cluster. For a real one, set CLUSTER=full (the first build takes about 10 minutes) or CLUSTER=kubeconfig.",
	testenv.FullCluster:     "Using a full control plane. To change this, set CLUSTER=embedded or CLUSTER=kubeconfig.",
	testenv.DockerCluster:   "Using k3s in Docker. To change this, set CLUSTER to embedded, full or kubeconfig.",
	testenv.ExistingCluster: "Using the cluster in KUBECONFIG. To change this, set CLUSTER=embedded or CLUSTER=full.",
}

// printNextSteps prints commands to try on a running environment.
func printNextSteps(env *testenv.Env) {
	b := env.Bridges[0]
	printStep("", `  export PATH="$PWD/bin:$PATH" FAIRLEAD_BRIDGE=`+b.Admin+
		" FAIRLEAD_ADMIN_TOKEN_FILE="+shell.Quote(b.AdminTokenFile))
	printStep("", "  fairlead status")
	printStep("", fmt.Sprintf("  fairlead kubectl %s -- get deployment,pod -n %s", env.Clusters[0].Account, namespace))
	printStep("", "  fairlead group show "+scenario.FleetGroup)
	printStep("", "  fairlead console")
	printStep("", "  bin/testenv status --dir "+env.Dir())
	printStep("", "  bin/testenv down --dir "+env.Dir())
}

func printStep(heading, text string) {
	fmt.Printf("%-10s %s\n", heading, text)
}
