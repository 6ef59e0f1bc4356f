package outages

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// setupTimeout limits each wait for the installation to become healthy.
const setupTimeout = 5 * time.Minute

// builtInEnvironment is the environment of the built-in definitions, by which a response identifies them.
const builtInEnvironment = "built-in"

// clouddriverState determines whether and how Clouddriver starts during a fault.
type clouddriverState string

const (
	// running is a Clouddriver that was started before the fault.
	running clouddriverState = "Running"
	// restarted is a restarted container, which has the saved account list.
	restarted clouddriverState = "Restarted"
	// newPod is a Clouddriver with an empty state directory.
	newPod clouddriverState = "New pod"
)

// fixture is an installation with a built-in account, an account that has moved to an agent, and a fleet.
type fixture struct {
	options

	env      *testenv.Env
	cleanups setup.Cleanups
	// application is deployed to the built-in account.
	application  *scenario.Application
	movedAccount string
	deployCount  int
}

func (f *fixture) setUp(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "fairlead-bench-outages-")
	if err != nil {
		return err
	}
	f.cleanups.Add(func() error { return os.RemoveAll(dir) })

	logf("starting the environment in %s", dir)
	f.env, err = testenv.Up(ctx, testenv.Options{
		Dir: filepath.Join(dir, "env"), Clouddriver: f.clouddriver, Cache: f.cache, Database: testenv.MariaDBDatabase,
		Cluster: testenv.EmbeddedCluster, Clusters: 2, Stock: true, DiesWithParent: true,
		Configure: func(config map[string]any) {
			for _, account := range config["kubernetes"].(map[string]any)["accounts"].([]any) {
				account.(map[string]any)["environment"] = builtInEnvironment
			}
		},
	})
	if err != nil {
		return err
	}
	f.cleanups.Add(func() error { return f.env.Down(context.WithoutCancel(ctx)) })

	if err := f.moveAccount(ctx); err != nil {
		return fmt.Errorf("cannot move an account to an agent: %w", err)
	}
	if err := f.joinFleet(ctx, dir); err != nil {
		return fmt.Errorf("cannot start the fleet: %w", err)
	}
	return f.deployApplication(ctx)
}

// moveAccount replaces the built-in account of the second cluster, whose definition stays in Clouddriver.
func (f *fixture) moveAccount(ctx context.Context) error {
	f.movedAccount = f.env.Clusters[1].StockAccount
	admin, err := f.env.Bridges[0].AdminClient()
	if err != nil {
		return err
	}

	request := &adminv1.AllowReplacementRequest{
		Name: f.movedAccount, Approve: []string{"defaultNamespace", "environment"},
	}
	err = await(ctx, func(ctx context.Context) error { // The bridge must have Clouddriver's report.
		_, err := admin.AllowReplacement(ctx, connect.NewRequest(request))
		return err
	})
	if err != nil {
		return err
	}

	_, err = f.env.JoinAgent(ctx, 1, f.movedAccount, testenv.Permissions{})
	return err
}

// joinFleet starts one agent that serves all fake clusters.
func (f *fixture) joinFleet(ctx context.Context, dir string) error {
	fleet, err := setup.StartClusters(ctx, &f.cleanups)
	if err != nil {
		return err
	}

	var accounts []any
	for n := range f.accounts {
		name := fleetAccount(n)
		cluster := fleet.Add(name)
		cluster.Populate(fakekube.Population{Applications: 1, Pods: 1, Namespaces: 3, Bytes: 1024})
		file := filepath.Join(dir, name+".kubeconfig")
		if err := setup.WriteKubeconfig(cluster, file); err != nil {
			return err
		}
		accounts = append(accounts, map[string]any{"name": name, "kubeconfigFile": file, "kinds": []any{"deployment"}})
	}

	_, err = f.env.JoinConfiguredAgent(ctx, func(config map[string]any) {
		config["kubernetes"].(map[string]any)["accounts"] = accounts
	})
	return err
}

func fleetAccount(n int) string { return fmt.Sprintf("fleet-%04d", n) }

// deployApplication deploys to the built-in account, and waits until Clouddriver has polled the result.
func (f *fixture) deployApplication(ctx context.Context) error {
	f.application = &scenario.Application{REST: f.env.REST(), Account: f.env.Clusters[0].StockAccount, App: "shop",
		Namespace: "default"}
	if err := f.deploy(ctx); err != nil {
		return err
	}
	return await(ctx, f.readViews)
}

// awaitAllAccounts waits until Clouddriver has the whole fleet, and an agent serves the moved account.
func (f *fixture) awaitAllAccounts(ctx context.Context) error {
	return await(ctx, func(ctx context.Context) error {
		names, err := f.env.REST().Accounts(ctx)
		if err != nil {
			return err
		}
		for n := range f.accounts {
			if !slices.Contains(names, fleetAccount(n)) {
				return fmt.Errorf("account %s is not loaded", fleetAccount(n))
			}
		}
		if state := f.describeMovedAccount(ctx); state != servedByAgent {
			return fmt.Errorf("account %s: %s", f.movedAccount, state)
		}
		return nil
	})
}

// restartClouddriver returns the time from the start of the process until /health reports UP.
func (f *fixture) restartClouddriver(ctx context.Context, state clouddriverState) (time.Duration, error) {
	if err := f.env.Stop(ctx, "clouddriver", 0, true); err != nil {
		return 0, err
	}
	if state == newPod {
		if err := os.RemoveAll(f.clouddriverFile("plugin-state", "accounts.json")); err != nil {
			return 0, err
		}
	}

	startedAt := time.Now()
	if err := f.env.Start(ctx, "clouddriver", 0); err != nil {
		return 0, err
	}
	err := await(ctx, func(ctx context.Context) error { return f.env.REST().Get(ctx, "/health", nil) })
	return time.Since(startedAt), err
}

func (f *fixture) clouddriverFile(elements ...string) string {
	return filepath.Join(f.env.Dir(), "clouddriver", filepath.Join(elements...))
}

func await(ctx context.Context, condition func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	return testenv.Wait(ctx, condition)
}
