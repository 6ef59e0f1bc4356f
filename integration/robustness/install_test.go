package robustness

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

const (
	// Agents 0 and 1 are replicas that serve all accounts but soleAccount, which only soleAgent serves.
	agentCount  = 3
	soleAgent   = 2
	soleAccount = "sole"
	bridgeCount = 2

	// These timeouts are shorter than the defaults, so that a fault can outlast them within seconds.
	heartbeatInterval = 2 * time.Second
	agentWaitTimeout  = 10 * time.Second
)

// accountNames returns the accounts. Each has the namespace of its name, and its own proxy of the API server, which
// stands for its cluster.
func accountNames() []string { return []string{"demo", "second", soleAccount} }

// install is the environment of histories. Each plugin host calls its own bridge.
type install struct {
	*testenv.Env

	// These fields are copies, because a restart changes the Env while other goroutines read them.
	bridges []testenv.Bridge
	hosts   []*testenv.REST
	dsn     string

	// programs has the current builds by name.
	programs map[string]string
	admins   []adminClient
	// kube reaches the API server without a proxy.
	kube  dynamic.Interface
	db    *sql.DB
	apis  map[string]*apiProxy
	paths map[component]*faultnet.Proxy
}

func newInstall(t *testing.T) *install {
	t.Helper()
	i := &install{apis: map[string]*apiProxy{}, paths: map[component]*faultnet.Proxy{}}
	for _, account := range accountNames() {
		i.apis[account] = newAPIProxy(t)
	}
	for _, path := range slices.Concat(components(agentPath, 0, 1, soleAgent), components(peerPath, 0, 1),
		components(databasePath, 0, 1)) {
		i.paths[path] = faultnet.Start(t)
	}
	i.Env = testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.PluginHost, Clouddrivers: bridgeCount, Bridges: bridgeCount, AgentsPerCluster: 2,
		WithoutKubectl: true, Populate: i.populate,
		ConfigureBridge: func(config map[string]any) { i.configureBridge(t, config) },
		ConfigureAgent: func(config map[string]any) {
			auth := config["clouddriver"].(map[string]any)["auth"].(map[string]any)
			i.configureAgent(config, indexOf(filepath.Dir(auth["tokenFile"].(string))))
		},
	})
	_, err := i.JoinConfiguredAgent(t.Context(), func(config map[string]any) { i.configureAgent(config, soleAgent) })
	must.NoError(t, err)

	i.programs = testenv.Programs(t)
	i.bridges, i.dsn = slices.Clone(i.Bridges), i.MySQL.DSN
	for n, bridge := range i.bridges {
		admin, err := bridge.AdminClient()
		must.NoError(t, err)
		i.admins = append(i.admins, admin)
		i.hosts = append(i.hosts, &testenv.REST{URL: i.Clouddrivers[n].URL})
	}
	i.db, err = testenv.OpenDatabase(i.dsn)
	must.NoError(t, err)
	t.Cleanup(func() { _ = i.db.Close() })
	i.balanceAgents()
	i.awaitFixedPods(t)
	return i
}

func (i *install) configureBridge(t *testing.T, config map[string]any) {
	n := indexOf(config["name"].(string))
	config["agents"].(map[string]any)["heartbeat"] = heartbeatInterval.String()
	config["operations"] = map[string]any{"agentWaitTimeout": agentWaitTimeout.String()}
	config["cache"] = map[string]any{"checkInterval": "24h"} // A periodic repair would hide a lost write.

	peers := fmt.Sprint("127.0.0.1:", testenv.FreePort(t))
	config["peers"] = map[string]any{"address": peers, "advertise": i.paths[component{peerPath, n}].Intercept(peers)}
	database := config["database"].(map[string]any)
	address := regexp.MustCompile(`127\.0\.0\.1:\d+`)
	database["dsn"] = address.ReplaceAllStringFunc(database["dsn"].(string), i.paths[component{databasePath, n}].Intercept)
}

func (i *install) configureAgent(config map[string]any, n int) {
	bridge := config["clouddriver"].(map[string]any)
	bridge["grpc"] = i.paths[component{agentPath, n}].Intercept(bridge["grpc"].(string))
	bridge["backoff"] = map[string]any{"maxDelay": int64(time.Second)}

	accounts, cacheFields := accountNames()[:2], "full"
	if n == soleAgent {
		accounts, cacheFields = []string{soleAccount}, "reduced"
	}
	var list []any
	for _, name := range accounts {
		list = append(list, map[string]any{"name": name, "kubeconfigFile": i.apis[name].kubeconfig,
			"namespaces": []any{name}})
	}
	config["kubernetes"] = map[string]any{"accounts": list, "cacheFields": cacheFields, "reconnectTimeoutMs": 1000}
}

// indexOf returns the digit at the end of a process's name.
func indexOf(name string) int { return int(name[len(name)-1] - '0') }

func (i *install) populate(ctx context.Context, kubeconfig string) error {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	config.QPS = -1
	if i.kube, err = dynamic.NewForConfig(config); err != nil {
		return err
	}
	if err := i.createFixedResources(ctx); err != nil {
		return err
	}
	for _, api := range i.apis {
		if err := api.SetKubeconfig(kubeconfig); err != nil {
			return err
		}
	}
	return nil
}

// balanceAgents lets each agent's next connection reach any bridge, as a load balancer does.
func (i *install) balanceAgents() {
	for n := range agentCount {
		i.paths[component{agentPath, n}].SetTargets(i.bridges[0].Agents, i.bridges[1].Agents)
	}
}

// connectAgentsTo makes all agents reconnect to one bridge.
func (i *install) connectAgentsTo(address string) {
	for n := range agentCount {
		path := i.paths[component{agentPath, n}]
		path.SetTargets(address)
		path.Reset()
	}
}

// switchProgram restarts a bridge or an agent with its program among programs.
func (i *install) switchProgram(t *testing.T, c component, programs map[string]string) {
	t.Helper()
	name := map[string]string{bridgeProcess: testenv.BridgeProgram, agentProcess: testenv.AgentProgram}[c.name]
	must.NoError(t, i.Stop(t.Context(), c.name, c.index, false))
	must.NoError(t, i.StartProgram(t.Context(), c.name, c.index, programs[name]))
}

func previousRelease(t *testing.T) (programs map[string]string) {
	t.Helper()
	return testenv.Release(t, matrix.PreviousRelease(t).Commit)
}

func (i *install) logDir() string { return filepath.Join(i.Dir(), "logs") }

func (i *install) pickSQL(mysql, postgres string) string {
	return testenv.MySQLServer{DSN: i.dsn}.Pick(mysql, postgres)
}

// await fails the test unless condition returns nil within waitTimeout.
func await(t *testing.T, what string, condition func(context.Context) error) {
	t.Helper()
	if err := testenv.Wait(must.Context(t, waitTimeout), condition); err != nil {
		t.Fatalf("waiting for %s: %v", what, err)
	}
}

// awaitAnyBridge repeats a call until it succeeds on one bridge.
func (i *install) awaitAnyBridge(t *testing.T, what string, call func(context.Context, adminClient) error) {
	t.Helper()
	await(t, what, func(ctx context.Context) (all error) {
		for _, admin := range i.admins {
			err := call(ctx, admin)
			if err == nil {
				return nil
			}
			all = errors.Join(all, err)
		}
		return all
	})
}

// awaitEachBridge waits until a check passes on all bridges in a row.
func (i *install) awaitEachBridge(t *testing.T, what string, check func(context.Context, adminClient) error) {
	t.Helper()
	await(t, what, func(ctx context.Context) error {
		for n, admin := range i.admins {
			if err := check(ctx, admin); err != nil {
				return fmt.Errorf("bridge %d: %w", n, err)
			}
		}
		return nil
	})
}

// awaitServing waits until all accounts are healthy, and each plugin host can read from each of them.
func (i *install) awaitServing(t *testing.T) {
	t.Helper()
	await(t, "healthy accounts", func(ctx context.Context) error {
		_, err := i.readHealthyEpochs(ctx)
		return err
	})
	for _, host := range i.hosts {
		for _, account := range accountNames() {
			await(t, "a read from "+account, func(ctx context.Context) error {
				outcome, _, message := runJob(ctx, host, account, "", "-o", "json", "get", "service", steadyName)
				if outcome != succeeded {
					return errors.New(message)
				}
				return nil
			})
		}
	}
}
