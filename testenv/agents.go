package testenv

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"
)

// JoinAgent starts another agent, which serves Clusters[cluster] as a new account through the first bridge, and returns
// the agent's index in Agents. It waits until the agent is ready, but not until Clouddriver or Fiat has the account. It
// must not be called concurrently with other methods.
func (e *Env) JoinAgent(ctx context.Context, cluster int, account string, permissions Permissions) (int, error) {
	if cluster < 0 || cluster >= len(e.Clusters) {
		return 0, fmt.Errorf("no cluster %d: they count from 0 to %d", cluster, len(e.Clusters)-1)
	}
	kubeconfig, err := serviceAccountKubeconfig(ctx, e.Clusters[cluster].Kubeconfig, e.Clusters[cluster].Namespace,
		"fairlead-agent")
	if err != nil {
		return 0, err
	}
	agent := &agentComponent{bridgeAddress: e.Bridges[0].Agents, account: account, permissions: permissions}
	return e.joinAgent(ctx, agent, e.Clusters[cluster].Name, kubeconfig)
}

// JoinConfiguredAgent is like JoinAgent, but configure must supply the accounts, as with Options.WithoutCluster. The
// agent connects through the environment's Network if there is one. variables are added to its environment.
func (e *Env) JoinConfiguredAgent(ctx context.Context, configure func(config map[string]any),
	variables ...string) (int, error) {
	if len(e.Bridges) == 0 {
		return 0, errors.New("this environment has no bridge")
	}
	agent := &agentComponent{bridgeAddress: e.Bridges[0].Agents, configure: configure}
	if e.Network != nil {
		agent.bridgeAddress = e.Network.Address
	}
	return e.joinAgent(ctx, agent, "", nil, variables...)
}

// joinAgent assigns the agent's name, files and ports, and starts the agent.
func (e *Env) joinAgent(ctx context.Context, agent *agentComponent, cluster string, kubeconfig []byte,
	variables ...string) (int, error) {
	first, err := e.findProcess("agent", 0)
	if err != nil {
		return 0, err
	}
	token, pin, err := createEnrollmentToken(ctx, e.Bridges[0], agent.tokenRequest())
	if err != nil {
		return 0, err
	}
	ports, err := freePorts(2)
	if err != nil {
		return 0, err
	}
	n := len(e.Agents)
	name := processName("agent", n)
	agent.name, agent.dir, agent.log = name, filepath.Join(e.dir, name), filepath.Join(e.dir, "logs", name+".log")
	agent.port, agent.metricsPort = ports[0], ports[1]
	spec, err := agent.install(first.Args[0], token, pin, kubeconfig)
	if err != nil {
		return 0, err
	}
	spec.DiesWithParent, spec.Env = e.diesWithParent, append(spec.Env, variables...)
	p, err := e.table.Start(spec)
	if err != nil {
		return 0, err
	}
	info := agent.info(cluster, p.PID)
	if err := e.update(ctx, func(env *Env) { env.Agents = append(env.Agents, info) }); err != nil {
		return 0, err
	}
	return n, awaitHealthy(ctx, p)
}

// SetAgentPermissions restarts agent n with new permissions for all of its accounts. It waits until the agent is ready,
// but not until Clouddriver or Fiat has the permissions.
func (e *Env) SetAgentPermissions(ctx context.Context, n int, permissions Permissions) error {
	if err := e.Stop(ctx, "agent", n, false); err != nil {
		return err
	}
	if err := e.EditKubernetesSettings(n, func(settings map[string]any) {
		for _, account := range settings["accounts"].([]any) {
			permissions.applyTo(account.(map[string]any))
		}
	}); err != nil {
		return err
	}
	return e.Start(ctx, "agent", n)
}

// SetCacheFields sets kubernetes.cacheFields in the configuration of agent n, which reloads it.
func (e *Env) SetCacheFields(n int, value string) error {
	return e.EditKubernetesSettings(n, func(settings map[string]any) { settings["cacheFields"] = value })
}

// EditKubernetesSettings changes the section "kubernetes" in the configuration of agent n, which reloads it.
func (e *Env) EditKubernetesSettings(n int, edit func(map[string]any)) error {
	file := e.Agents[n].Config
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var config map[string]any
	if err := yaml.Unmarshal(content, &config); err != nil {
		return err
	}
	edit(config["kubernetes"].(map[string]any))
	if content, err = yaml.Marshal(config); err != nil {
		return err
	}
	if err := os.WriteFile(file+".part", content, 0o600); err != nil {
		return err
	}
	return os.Rename(file+".part", file)
}
