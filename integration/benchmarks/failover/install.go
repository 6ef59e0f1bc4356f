package failover

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	_ "github.com/go-sql-driver/mysql" // the database
	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// setUp starts the installation and waits until all resources are cached.
func (b *bench) setUp(ctx context.Context) error {
	var err error
	if b.dir, err = os.MkdirTemp("", "fairlead-bench-failover-"); err != nil {
		return err
	}
	if b.keepDir {
		b.Logf("everything is kept in %s", b.dir)
	} else {
		b.cleanups.Add(func() error { return os.RemoveAll(b.dir) })
	}
	if err := b.createClusters(ctx); err != nil {
		return err
	}
	b.Logf("%d clusters; three bridges and MariaDB start", b.agents)
	b.env, err = testenv.Up(ctx, testenv.Options{
		Dir:            filepath.Join(b.dir, "env"),
		Clouddriver:    testenv.NoClouddriver,
		WithoutCluster: true,
		DiesWithParent: true,
		Bridges:        3,
		Network:        true,
		ConfigureAgent: func(config map[string]any) {
			// The environment's own agent only serves as the configuration template for the fleet.
			config["kubernetes"].(map[string]any)["accounts"] = []any{b.accountEntry(0)}
			config["kubernetes"].(map[string]any)["cacheFields"] = "full" // Rows are compared by resourceVersion.
		},
	})
	if err != nil {
		return err
	}
	b.cleanups.Add(func() error { return b.env.Down(context.WithoutCancel(ctx)) })
	if b.db, err = sql.Open("mysql", b.env.MySQL.DSN); err != nil {
		return err
	}
	b.cleanups.Add(b.db.Close)
	if err := b.env.Stop(ctx, "agent", 0, false); err != nil {
		return err
	}
	if err := b.configureFleet(ctx); err != nil {
		return err
	}
	b.cleanups.Add(func() error { b.stopFleet(); return nil })
	began := time.Now()
	if err := b.startFleet(); err != nil {
		return err
	}
	if err := b.awaitInSync(ctx); err != nil {
		return err
	}
	b.Logf("everything is in the tables %s after the fleet's start", time.Since(began).Round(time.Second))
	return b.trackServiceRows(ctx)
}

func (b *bench) createClusters(ctx context.Context) error {
	fleet, err := setup.StartClusters(ctx, &b.cleanups)
	if err != nil {
		return err
	}
	for i := range b.agents {
		c := fleet.Add(fmt.Sprintf("fleet-%03d", i))
		b.clusters = append(b.clusters, c)
		b.applications = append(b.applications, c.Populate(fakekube.Population{
			Applications: 2,
			Pods:         2,
			Namespaces:   1,
			Bytes:        2048,
		})...)
		if err := setup.WriteKubeconfig(c, b.kubeconfig(i)); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) kubeconfig(i int) string {
	return filepath.Join(b.dir, b.clusters[i].Name+".kubeconfig")
}

func (b *bench) accountEntry(i int) map[string]any {
	return map[string]any{"name": b.clusters[i].Name, "kubeconfigFile": b.kubeconfig(i),
		"kinds": []any{"deployment", "replicaSet", "pod", "service"}}
}

// configureFleet writes a configuration file for each agent, based on that of the environment's agent.
func (b *bench) configureFleet(ctx context.Context) error {
	if err := b.createToken(ctx); err != nil {
		return err
	}
	template, err := os.ReadFile(b.env.Agents[0].Config)
	if err != nil {
		return err
	}
	for i := range b.agents {
		config := map[string]any{}
		if err := yaml.Unmarshal(template, &config); err != nil {
			return err
		}
		config["kubernetes"].(map[string]any)["accounts"] = []any{b.accountEntry(i)}
		config["clouddriver"].(map[string]any)["auth"] = map[string]any{"tokenFile": filepath.Join(b.dir, "token")}
		config["server"] = map[string]any{"host": "127.0.0.1", "port": 0}
		config["prometheus"] = map[string]any{"enabled": false}
		config["logging"] = map[string]any{"level": "warn", "format": "text"}
		text, err := yaml.Marshal(config)
		if err != nil {
			return err
		}
		file := filepath.Join(b.dir, b.clusters[i].Name+".yml")
		if err := os.WriteFile(file, text, 0o600); err != nil {
			return err
		}
		b.agentConfigFiles = append(b.agentConfigFiles, file)
	}
	return nil
}

// createToken writes a new token to the file that all agents read.
func (b *bench) createToken(ctx context.Context) (err error) {
	b.tokenID, err = setup.WriteFleetToken(ctx, b.env, filepath.Join(b.dir, "token"))
	return err
}

// startFleet starts the process that runs all agents.
func (b *bench) startFleet() error {
	fleet, err := setup.StartAgents(b.dir, b.agentConfigFiles...)
	if err != nil {
		return err
	}
	b.fleet = fleet
	return nil
}

// stopFleet shuts down the agents gracefully and waits until they have exited.
func (b *bench) stopFleet() {
	if b.fleet == nil {
		return
	}
	_ = b.fleet.Process.Signal(syscall.SIGTERM) // the process may have exited
	_ = b.fleet.Wait()
}
