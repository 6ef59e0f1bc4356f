package hub

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/stubs"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// templateAccount belongs to the only real agent of an installation, whose metrics the stubs send.
const templateAccount = "template"

// installation is a database with its bridges, their clients and a generator of stub agents.
type installation struct {
	bench    *bench
	cleanups setup.Cleanups
	dir      string

	env       *testenv.Env
	database  *database
	clients   []*bridgeClient
	cgroups   []cgroup
	servers   *fakekube.Fleet
	generator *stubs.Generator

	// accounts excludes templateAccount, whereas pods counts the pods of all clusters.
	accounts []string
	pods     int
	// changedAt is the end of the last first sync or restart.
	changedAt     time.Time
	recordedKills float64
}

func agentOptions() stubs.Options {
	return stubs.Options{Permissions: testenv.DefaultPermissions()}
}

// installationSpec describes an installation to start.
type installationSpec struct {
	bridges                       int
	withWarmUp, withoutReconnects bool
}

// startInstallation starts an installation without stub agents. The caller must stop it.
func (b *bench) startInstallation(ctx context.Context, spec installationSpec) (*installation, error) {
	dir, err := os.MkdirTemp(b.dir, b.Figure+"-")
	if err != nil {
		return nil, err
	}
	b.Logf("starting %d bridges on %s; addresses and logs: %s", spec.bridges, testenv.DefaultDatabase(),
		filepath.Join(dir, "env", "env.json"))
	i := &installation{bench: b, dir: dir}
	if err := i.start(ctx, spec); err != nil {
		return nil, errors.Join(err, i.stop())
	}
	return i, nil
}

func (i *installation) stop() error { return i.cleanups.Run() }

func (i *installation) start(ctx context.Context, spec installationSpec) (err error) {
	if spec.withWarmUp {
		if err := i.enableWarmUp(); err != nil {
			return err
		}
	}
	launcher, err := i.createLauncher(spec.bridges)
	if err != nil {
		return fmt.Errorf("cannot limit the memory of the bridges, which needs root and cgroup v1: %w", err)
	}
	for _, name := range []string{testenv.BridgeProgram, testenv.AgentProgram, testenv.CLIProgram} {
		if err := i.linkProgram(ctx, name); err != nil {
			return err
		}
	}
	if i.servers, err = setup.StartClusters(ctx, &i.cleanups); err != nil {
		return err
	}
	if err := i.prepareForRealAgent(i.newCluster(templateAccount, i.bench.resources)); err != nil {
		return err
	}

	if i.env, err = testenv.Up(ctx, i.envOptions(spec.bridges, launcher)); err != nil {
		return err
	}
	i.cleanups.Add(func() error { return i.env.Down(context.WithoutCancel(ctx)) })
	if i.database, err = openDatabase(ctx, i.env.MySQL); err != nil {
		return err
	}
	i.cleanups.Add(i.database.db.Close)
	if err := i.startClients(ctx); err != nil {
		return err
	}

	// The real agent has all of its series only after its first sync.
	if err := i.awaitCached(ctx); err != nil {
		return err
	}
	agents := agentOptions()
	agents.WithoutReconnects = spec.withoutReconnects
	if i.generator, err = stubs.Start(ctx, i.env, agents); err != nil {
		return err
	}
	i.cleanups.Add(i.generator.Stop)
	return nil
}

func (i *installation) envOptions(bridges int, launcher string) testenv.Options {
	options := testenv.Options{
		Dir: filepath.Join(i.dir, "env"), Clouddriver: testenv.NoClouddriver, Bridges: bridges,
		WithoutCluster: true, WithoutKubectl: true, DiesWithParent: true, OneTimeTokens: true,
		Programs: map[string]string{
			testenv.BridgeProgram: launcher,
			testenv.AgentProgram:  i.program(testenv.AgentProgram),
		},
		MemoryLimits: map[string]int{testenv.BridgeProgram: i.bench.memoryMiB * mebibyte},
		DatabaseArgs: databaseArguments(i.bench.databaseMiB),
		ConfigureAgent: func(config map[string]any) {
			account := map[string]any{"name": templateAccount, "kubeconfigFile": i.kubeconfig(templateAccount)}
			config["kubernetes"] = map[string]any{"cacheFields": "reduced", "accounts": []any{account}}
		},
	}
	return options
}

// program returns the path of the link to a program.
func (i *installation) program(name string) string { return filepath.Join(i.dir, name) }

func (i *installation) linkProgram(ctx context.Context, name string) error {
	if i.bench.programDir != "" {
		return i.replaceProgram(name, filepath.Join(i.bench.programDir, name))
	}
	_, err := testenv.FindProgram(ctx, i.dir, name)
	return err
}

// replaceProgram changes the file that runs when the program starts next.
func (i *installation) replaceProgram(name, file string) error {
	target, err := filepath.Abs(file)
	if err != nil {
		return err
	}
	if _, err := os.Stat(target); err != nil {
		return err
	}
	if err := os.RemoveAll(i.program(name)); err != nil {
		return err
	}
	return os.Symlink(target, i.program(name))
}
