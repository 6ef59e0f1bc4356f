package testenv

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
)

// memoryLimitEnv returns the environment variables that make a program observe its simulated container memory limit.
// See internal/container.
func (u *launcher) memoryLimitEnv(program string) []string {
	if limit := u.options.MemoryLimits[program]; limit > 0 {
		return []string{fmt.Sprintf("GOMEMLIMIT=%d", limit/10*8)}
	}
	return nil
}

// programPath returns the override from Options.Programs, or else the current build.
func (u *launcher) programPath(ctx context.Context, name string, current build.Program) (string, error) {
	if override := u.options.Programs[name]; override != "" {
		return override, nil
	}
	return u.cache.Go(ctx, current)
}

func (u *launcher) startBridge(ctx context.Context, b *bridgeComponent) error {
	name := b.name
	u.progress.Update(name, "locating or building")
	program, err := u.programPath(ctx, BridgeProgram, build.Bridge())
	if err != nil {
		return err
	}
	if _, err := u.mysqlReady.get(ctx); err != nil {
		return err
	}
	if first := u.bridges[0]; b != first {
		// All bridges of an installation share one key file.
		if _, err := first.started.get(ctx); err != nil {
			return err
		}
		b.keyFile = first.keyFile
	}
	b.fiat, b.hasDeck = u.env.Fiat, u.options.Deck
	spec, err := b.install(program)
	if err != nil {
		return err
	}
	spec.Env = slices.Concat(spec.Env, u.memoryLimitEnv(BridgeProgram), u.options.ProgramEnv)
	u.progress.Update(name, "starts")
	p, err := u.start(ctx, spec)
	if err != nil {
		return err
	}
	u.env.Bridges[b.index].PID = p.PID
	// Clouddriver waits for the bridge to start, not to become ready. The plugin must tolerate an unavailable bridge,
	// and a bridge may need the tables that Clouddriver creates.
	b.started.set(u.env.Bridges[b.index])
	if err := awaitHealthy(ctx, p); err != nil {
		return err
	}
	u.progress.Finish(name, "ready, agents on %s, admin on %s", u.env.Bridges[b.index].Agents,
		u.env.Bridges[b.index].Admin)
	b.ready.set(u.env.Bridges[b.index])
	return nil
}

// startAgent starts replica i of a cluster's agent.
func (u *launcher) startAgent(ctx context.Context, c *clusterComponent, i int) error {
	n := c.index*u.options.AgentsPerCluster + i
	name := processName("agent", n)
	u.progress.Update(name, "locating or building")
	program, err := u.programPath(ctx, AgentProgram, build.Agent())
	if err != nil {
		return err
	}
	u.progress.Update(name, "waiting for the cluster and the bridge")
	var kubeconfig []byte
	if !u.options.WithoutCluster {
		if _, err := c.apiReady.get(ctx); err != nil {
			return err
		}
		if kubeconfig, err = serviceAccountKubeconfig(ctx, c.kubeconfig, c.namespace, "fairlead-agent"); err != nil {
			return err
		}
	}
	bridge, err := u.bridges[n%len(u.bridges)].ready.get(ctx)
	if err != nil {
		return err
	}
	address := bridge.Agents
	if u.env.Network != nil {
		if _, err := u.networkReady.get(ctx); err != nil {
			return err
		}
		address = u.env.Network.Address
	}
	agent := &agentComponent{
		name: name, dir: u.file(name), log: u.logPath(name), port: c.agentPorts[2*i], metricsPort: c.agentPorts[2*i+1],
		bridgeAddress: address, account: c.name, configure: u.options.ConfigureAgent,
		permissions:     u.options.accountPermissions(c.name),
		hasOneTimeToken: u.options.OneTimeTokens,
	}
	token, pin, err := createEnrollmentToken(ctx, bridge, agent.tokenRequest())
	if err != nil {
		return err
	}
	spec, err := agent.install(program, token, pin, kubeconfig)
	if err != nil {
		return err
	}
	spec.Env = slices.Concat(spec.Env, u.memoryLimitEnv(AgentProgram), u.options.ProgramEnv)
	u.progress.Update(name, "starts")
	p, err := u.start(ctx, spec)
	if err != nil {
		return err
	}
	u.env.Agents[n] = agent.info(c.name, p.PID)
	if err := awaitHealthy(ctx, p); err != nil {
		return err
	}
	u.progress.Finish(name, "ready, serving account %s", c.name)
	return nil
}

func (u *launcher) startClouddriver(ctx context.Context, c *clouddriverComponent) error {
	name := c.name
	u.progress.Update(name, "locating Java and the class path")
	var err error
	if c.distribution, err = u.cache.Clouddriver(ctx, u.options.Clouddriver); err != nil {
		return err
	}
	if c.java, err = u.cache.JavaFor(ctx, c.distribution.ClassPath, c.distribution.Main); err != nil {
		return err
	}
	u.env.Clouddrivers[c.index].Version = c.distribution.Release
	c.classArchive = cachedArchive(u.cache, c.java.Program, c.distribution)
	if u.bridges != nil {
		u.progress.Update(name, "locating or building the plugin")
		if c.pluginJar = u.options.Programs[PluginProgram]; c.pluginJar == "" {
			if c.pluginJar, err = u.cache.PluginJar(ctx); err != nil {
				return err
			}
		}
	}
	u.progress.Update(name, "waiting for the database, the bridge and the accounts")
	if _, err := u.mysqlReady.get(ctx); err != nil {
		return err
	}
	if c.redisPort != 0 {
		if _, err := u.cacheRedisReady.get(ctx); err != nil {
			return err
		}
	}
	if u.bridges != nil {
		bridge, err := u.bridges[c.index].started.get(ctx)
		if err != nil {
			return err
		}
		c.bridgeURL, c.secretFile = bridge.Plugin, bridge.PluginSecretFile
	}
	if u.options.Stock {
		if err := u.collectStockAccounts(ctx, c); err != nil {
			return err
		}
	}
	if u.options.Pod {
		c.pod = &podSimulator{dir: c.file("pod"), kubeconfig: c.stockAccounts[0].kubeconfig,
			namespace: u.options.PodNamespace}
	}
	c.fiat, c.front50, c.orca = u.env.Fiat, u.env.Front50, u.env.Orca
	spec, err := c.install()
	if err != nil {
		return err
	}
	if first := u.clouddrivers[0]; c != first {
		// Clouddrivers that start concurrently on an empty database fail while creating the same tables.
		if _, err := first.listening.get(ctx); err != nil {
			return err
		}
	}
	if c.distribution.Release == PluginHost {
		u.progress.Update(name, "starting the plugin host")
	} else {
		u.progress.Update(name, "starting %s from %s (about a minute on two cores)", c.distribution.Release,
			c.distribution.Source)
	}
	p, err := u.start(ctx, spec)
	if err != nil {
		return err
	}
	u.env.Clouddrivers[c.index].PID = p.PID
	if err := process.Await(ctx, p, startupTimeout(p.Name), c.checkListening); err != nil {
		return err
	}
	c.listening.set(struct{}{})
	if err := awaitHealthy(ctx, p); err != nil {
		return err
	}
	u.progress.Update(name, "started, waiting for the accounts")
	if err := process.Await(ctx, p, 2*time.Minute, func(ctx context.Context) error {
		return u.checkAccountsLoaded(ctx, &REST{URL: c.url()})
	}); err != nil {
		return err
	}
	state := "ready"
	if c.distribution.Release == PluginHost {
		state = "simulated by the plugin host, ready"
	}
	u.progress.Finish(name, "%s on %s", state, c.url())
	return nil
}

// collectStockAccounts waits for kubectl and each cluster's stock kubeconfig, and adds the stock accounts to c.
func (u *launcher) collectStockAccounts(ctx context.Context, c *clouddriverComponent) error {
	kubectl, err := u.findStockKubectl(ctx)
	if err != nil {
		return err
	}
	for _, cluster := range u.clusters[:u.options.Clusters] {
		kubeconfig, err := cluster.stockKubeconfig.get(ctx)
		if err != nil {
			return err
		}
		c.stockAccounts = append(c.stockAccounts, stockAccount{name: cluster.name + "-stock", kubeconfig: kubeconfig,
			kubectl: kubectl, namespace: cluster.namespace,
			permissions: u.options.accountPermissions(cluster.name + "-stock")})
	}
	return nil
}

// checkAccountsLoaded returns an error unless Clouddriver lists all accounts of the environment.
func (u *launcher) checkAccountsLoaded(ctx context.Context, rest *REST) error {
	names, err := rest.Accounts(ctx)
	if err != nil {
		return err
	}
	for _, cluster := range u.env.Clusters {
		for _, account := range []string{cluster.Account, cluster.StockAccount} {
			if account != "" && !slices.Contains(names, account) {
				return fmt.Errorf("account %s is not among Clouddriver's: %v", account, names)
			}
		}
	}
	return nil
}
