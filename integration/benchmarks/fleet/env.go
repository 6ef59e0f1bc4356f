package fleet

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/orca"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/population"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/stubs"
	orcatest "github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/testenv"
)

// setupTimeout limits a wait for Spinnaker between measurements.
const setupTimeout = 3 * time.Minute

// start starts an installation whose only account is the target of the pipelines.
func (b *bench) start(ctx context.Context) (err error) {
	if err := b.createDir(); err != nil {
		return err
	}
	servers, err := setup.StartClusters(ctx, &b.cleanups)
	if err != nil {
		return err
	}
	b.clusters = &clusters{population.New(servers, "fleet", b.teamClusters)}
	b.Logf("starting Spinnaker and two bridges in %s", b.dir)
	bridge, err := testenv.FindProgram(ctx, b.dir, testenv.BridgeProgram)
	if err != nil {
		return err
	}
	provider := startIdentityProvider()
	b.cleanups.Add(func() error { provider.Close(); return nil })
	if b.env, err = testenv.Up(ctx, b.envOptions(bridge, provider.URL)); err != nil {
		return err
	}
	b.cleanups.Add(func() error { return b.env.Down(context.WithoutCancel(ctx)) })
	if b.db, err = testenv.OpenDatabase(b.env.MySQL.DSN); err != nil {
		return err
	}
	b.cleanups.Add(b.db.Close)
	for _, name := range []string{orca.Application, tiny, platform, population.TeamName(0)} {
		if err := orcatest.CreateApplication(ctx, b.env, name); err != nil {
			return err
		}
	}
	b.stubs, err = stubs.Start(ctx, b.env, stubs.Options{Fields: b.fields, Permissions: testenv.DefaultPermissions()})
	if err != nil {
		return err
	}
	b.cleanups.Add(b.stubs.Stop)
	stop := startBackground(context.WithoutCancel(ctx),
		func(ctx context.Context) { b.clusters.Churn(ctx, b.churnRate) })
	b.cleanups.Add(func() error { stop(); return nil })
	b.printAddresses()
	return nil
}

// startBackground starts run. The result cancels the context of run and waits until run has returned.
func startBackground(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() { defer close(done); run(ctx) }()
	return func() { cancel(); <-done }
}

func (b *bench) createDir() (err error) {
	if b.dir == "" {
		if b.dir, err = os.MkdirTemp("", "fairlead-bench-fleet-"); err != nil {
			return err
		}
		b.cleanups.Add(func() error { return os.RemoveAll(b.dir) })
	}
	if b.dir, err = filepath.Abs(b.dir); err != nil {
		return err
	}
	return os.MkdirAll(b.dir, 0o755)
}

func (b *bench) envOptions(bridge, identityProvider string) testenv.Options {
	database := []string{fmt.Sprintf("--innodb-buffer-pool-size=%dM", b.databaseMiB), "--innodb-log-file-size=2G"}
	if testenv.DefaultDatabase() == testenv.PostgresDatabase {
		database = []string{fmt.Sprintf("--shared_buffers=%dMB", b.databaseMiB), "--max_wal_size=2GB"}
	}
	return testenv.Options{
		Dir: filepath.Join(b.dir, "env"), Clouddriver: testenv.DefaultClouddriver, Cluster: testenv.EmbeddedCluster,
		Gate: true, Fiat: true, Bridges: 2, Network: true, WithoutKubectl: true, DiesWithParent: true,
		Programs:     map[string]string{testenv.BridgeProgram: bridge},
		MemoryLimits: map[string]int{testenv.BridgeProgram: setup.BridgeMemoryLimitMiB << 20},
		DatabaseArgs: database,
		// The heap has a fixed size, so that a full collection does not change the next measurement.
		JavaArgs: []string{fmt.Sprintf("-Xms%dm", b.heapMiB), fmt.Sprintf("-Xmx%dm", b.heapMiB),
			"-XX:-UseSerialGC", "-XX:+UseG1GC", "-XX:TieredStopAtLevel=4"},
		ServiceJavaArgs: map[string][]string{"gate": {"-Xmx2g"}},
		Configure: func(config map[string]any) {
			raiseHeaderLimit(config)
			delete(config, "credentials") // Only tests reload all accounts every second.
		},
		ConfigureService: func(name string, config map[string]any) {
			raiseHeaderLimit(config)
			switch name {
			case "gate":
				configureLogin(config, identityProvider)
			case "fiat":
				config["logging.level.com.netflix.spinnaker.fiat.roles.UserRolesSyncer"] = "DEBUG"
			}
		},
	}
}

// raiseHeaderLimit sets the limit that "fairlead install" sets.
func raiseHeaderLimit(config map[string]any) {
	server := config["server"].(map[string]any)
	server["max-http-request-header-size"], server["max-http-header-size"] = "256KB", "256KB"
}

// restartClouddriver restarts Clouddriver, with another plugin if jar is set, and records the startup time.
func (b *bench) restartClouddriver(ctx context.Context, jar string, fastReads bool) error {
	dir := filepath.Join(b.env.Dir(), "clouddriver")
	if jar != "" {
		if err := replaceFile(jar, filepath.Join(dir, "plugins", testenv.PluginProgram)); err != nil {
			return err
		}
	}
	if err := setFastReads(filepath.Join(dir, "config", "clouddriver.yml"), fastReads); err != nil {
		return err
	}
	if err := b.env.Stop(ctx, "clouddriver", 0, false); err != nil {
		return err
	}
	b.isBaseline = !fastReads
	began := time.Now()
	if err := b.env.Start(ctx, "clouddriver", 0); err != nil {
		return err
	}
	if err := b.awaitAccounts(ctx, b.env.REST(), "/credentials"); err != nil {
		return err
	}
	b.record("Clouddriver startup, until it lists all accounts", time.Since(began).Seconds(), "s")
	return nil
}

func setFastReads(file string, enabled bool) error {
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var config map[string]any
	if err := yaml.Unmarshal(content, &config); err != nil {
		return err
	}
	if err := unstructured.SetNestedField(config, enabled,
		"spinnaker", "extensibility", "plugins", "Fairlead.Bridge", "config", "fastReads"); err != nil {
		return err
	}
	if content, err = yaml.Marshal(config); err != nil {
		return err
	}
	return os.WriteFile(file, content, 0o600)
}

// restartBridges restarts the bridges in turn, with another binary if program is set.
func (b *bench) restartBridges(ctx context.Context, program string) error {
	if program != "" {
		if err := replaceFile(program, filepath.Join(b.dir, testenv.BridgeProgram)); err != nil {
			return err
		}
	}
	for n := range b.env.Bridges {
		if err := b.env.Restart(ctx, "bridge", n, false); err != nil {
			return err
		}
	}
	if err := b.awaitBalance(ctx); err != nil {
		return err
	}
	return b.awaitHealthy(ctx, b.env.Bridges)
}

// replaceFile copies source to target, without changing the file that a running process has open.
func replaceFile(source, target string) error {
	content, err := os.ReadFile(source)
	if err != nil {
		return err
	}
	if err := os.WriteFile(target+".part", content, 0o700); err != nil {
		return err
	}
	return os.Rename(target+".part", target)
}
