package release

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/testenv"
)

// setupTimeout limits each wait for the environment.
const setupTimeout = 5 * time.Minute

// bench is the environment and the results of one run.
type bench struct {
	options

	dir      string
	env      *testenv.Env
	clusters []*cluster
	// agents runs one agent for each cluster.
	agents         *exec.Cmd
	stopAgents     func()
	agentPprofPort int
	releaseCount   int
	report         report
}

func agentAccount(i int) string   { return fmt.Sprintf("fleet-%03d", i) }
func builtInAccount(i int) string { return fmt.Sprintf("built-in-%03d", i) }
func groupName(size int) string   { return fmt.Sprint("group-", size) }

func (b *bench) start(ctx context.Context, cleanups *setup.Cleanups) (err error) {
	clusterCount := slices.Max(append(numbers{1}, b.members...))
	if b.clusters, err = startClusters(ctx, cleanups, b.dir, clusterCount); err != nil {
		return err
	}
	b.env, err = testenv.Up(ctx, testenv.Options{
		Dir: filepath.Join(b.dir, "env"), Clouddriver: b.clouddriver, Orca: true, WithoutCluster: true, Network: true,
		DiesWithParent: true, Progress: os.Stderr,
		Database:     testenv.MariaDBDatabase,
		DatabaseArgs: []string{"--innodb-buffer-pool-size=1G", "--innodb-log-file-size=1G"},
		MemoryLimits: map[string]int{testenv.BridgeProgram: setup.BridgeMemoryLimitMiB << 20},
		Configure:    b.addBuiltInAccounts, ConfigureBridge: b.addGroups,
		ConfigureAgent: func(config object) { b.setAgentAccount(config, 0) },
	})
	if err != nil {
		return err
	}
	cleanups.Add(func() error { return b.env.Down(context.WithoutCancel(ctx)) })
	// The environment's agent only supplies the configuration, so that one process has the CPU time of all agents.
	if err := b.env.Stop(ctx, "agent", 0, false); err != nil {
		return err
	}
	if err := b.startAgents(ctx); err != nil {
		return err
	}
	cleanups.Add(func() error { b.stopAgents(); return nil })
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	return testenv.Wait(ctx, func(ctx context.Context) error {
		names, err := b.env.REST().Accounts(ctx)
		if want := len(b.clusters) + len(b.members) + b.builtInAccountCount(); err == nil && len(names) < want {
			err = fmt.Errorf("%d of %d accounts are in Clouddriver", len(names), want)
		}
		return err
	})
}

func (b *bench) builtInAccountCount() int { return slices.Max(append(numbers{0}, b.builtIn...)) }

func (b *bench) addBuiltInAccounts(config object) {
	accounts := []any{}
	for i, c := range b.clusters[:b.builtInAccountCount()] {
		accounts = append(accounts, object{"name": builtInAccount(i), "kubeconfigFile": c.kubeconfig,
			"kubectlExecutable": filepath.Join(b.dir, "env", "kubectl"), "cacheThreads": 0,
			"checkPermissionsOnStartup": false, "metrics": false})
	}
	config["kubernetes"].(object)["accounts"] = accounts
}

func (b *bench) addGroups(config object) {
	var groups []any
	for _, size := range b.members {
		var members []string
		for i := range size {
			members = append(members, agentAccount(i))
		}
		groups = append(groups, object{"name": groupName(size), "accounts": members, "autoRollback": true,
			"substitute": true, "values": object{"replicas": replicas},
			"waves": []any{object{"size": 1, "soak": "0s"}, "10%"}})
	}
	config["accounts"] = object{"groups": groups}
}

func (b *bench) setAgentAccount(config object, i int) {
	config["kubernetes"] = object{"accounts": []any{
		object{"name": agentAccount(i), "kubeconfigFile": b.clusters[i].kubeconfig}}}
}

func (b *bench) startAgents(ctx context.Context) error {
	token := filepath.Join(b.dir, "token")
	if _, err := setup.WriteFleetToken(ctx, b.env, token); err != nil {
		return err
	}
	var config object
	template, err := os.ReadFile(b.env.Agents[0].Config)
	if err == nil {
		err = yaml.Unmarshal(template, &config)
	}
	if err != nil {
		return err
	}
	b.agentPprofPort = config["server"].(object)["port"].(int) // The stopped agent has freed this port.
	config["clouddriver"].(object)["auth"] = object{"tokenFile": token}
	config["server"], config["prometheus"] = object{"host": "127.0.0.1", "port": 0}, object{"enabled": false}
	var files []string
	for i := range b.clusters {
		b.setAgentAccount(config, i)
		config["pprof"] = object{"enabled": i == 0 && b.profileDir != "", "port": b.agentPprofPort}
		content, err := yaml.Marshal(config)
		if files = append(files, filepath.Join(b.dir, agentAccount(i)+".yml")); err == nil {
			err = os.WriteFile(files[i], content, 0o600)
		}
		if err != nil {
			return err
		}
	}
	b.stopAgents = sync.OnceFunc(func() {
		_ = b.agents.Process.Signal(syscall.SIGTERM) // The process may have exited.
		_ = b.agents.Wait()
	})
	b.agents, err = setup.StartAgents(b.dir, files...)
	return err
}
