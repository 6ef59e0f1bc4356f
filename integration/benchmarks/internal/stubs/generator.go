// Package stubs connects thousands of fake clusters to real bridges, with little CPU time and memory.
//
// Each cluster gets a stub agent: the agent's real session code and rendering, with its own token, certificate and TLS
// connection, but without watches. All stubs of a Generator share one child process ("agent-fleet stubs"). The clusters
// stay in the calling process, and every change to them reaches the cache.
package stubs

import (
	"context"
	"errors"
	"fmt"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/testing/stubrpc"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

const (
	// These limits pace new agents, whose handshakes would otherwise time out.
	maxConcurrentTokens = 16
	maxConcurrentJoins  = 64
	maxListedPods       = 5000

	connectPollInterval = 500 * time.Millisecond
	connectTimeout      = 5 * time.Minute
)

// Options are the settings of all agents of a generator.
type Options struct {
	// Fields is kubernetes.cacheFields. The default is reduced.
	Fields      cachefields.Mode
	Permissions testenv.Permissions
	// WithoutReconnects lets sessions reach their real maximum age. By default, agents reconnect at the steady-state
	// rate from the start, so a few are disconnected at any time.
	WithoutReconnects bool
}

// Status counts the agents and sessions of a generator.
type Status = stubrpc.Status

// Generator is a process with stub agents.
type Generator struct {
	options Options
	// issuer is the bridge that creates the tokens.
	issuer   testenv.Bridge
	process  *exec.Cmd
	agents   *rpc.Client
	clusters *clusterService
	serving  sync.WaitGroup
	stopOnce sync.Once
}

// Start starts a generator without agents. The environment's first agent must be running, because the stubs send its
// metrics. The caller must call Stop.
func Start(ctx context.Context, env *testenv.Env, options Options) (*Generator, error) {
	dir, err := os.MkdirTemp(env.Dir(), "stubs-")
	if err != nil {
		return nil, err
	}
	program, err := testenv.FindProgram(ctx, dir, testenv.FleetProgram)
	if err != nil {
		return nil, err
	}
	configFile, err := options.writeTemplateConfig(dir, env.Bridges[0])
	if err != nil {
		return nil, err
	}
	metricsFile := filepath.Join(dir, "metrics.txt")
	if err := saveMetrics(ctx, env.Agents[0], metricsFile); err != nil {
		return nil, err
	}

	g := &Generator{options: options, issuer: env.Bridges[0], clusters: &clusterService{}}
	g.process = exec.Command(program, "stubs", "-config", configFile, "-metrics", metricsFile,
		fmt.Sprintf("-reconnects=%t", !options.WithoutReconnects))
	logFile := filepath.Join(dir, "stubs.log")
	if err := g.startProcess(logFile); err != nil {
		return nil, err
	}
	if err := g.SetBridges(ctx, env.Bridges); err != nil {
		output, _ := os.ReadFile(logFile) // The log only adds detail.
		return nil, errors.Join(fmt.Errorf("start the stub agents: %w: %s", err, output), g.Stop())
	}
	return g, nil
}

func (g *Generator) startProcess(logFile string) error {
	server := rpc.NewServer()
	if err := server.RegisterName(stubrpc.ClustersService, g.clusters); err != nil {
		return err
	}
	log, err := os.Create(logFile)
	if err != nil {
		return err
	}
	defer log.Close()
	agents, childAgents, err := socketPair()
	if err != nil {
		return err
	}
	defer childAgents.Close()
	clusters, childClusters, err := socketPair()
	if err != nil {
		return errors.Join(err, agents.Close())
	}
	defer childClusters.Close()

	g.process.Stderr = log
	g.process.ExtraFiles = []*os.File{childAgents, childClusters}
	g.process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := g.process.Start(); err != nil {
		return errors.Join(err, agents.Close(), clusters.Close())
	}
	g.agents = rpc.NewClient(agents)
	g.serving.Go(func() { server.ServeConn(clusters) })
	return nil
}

func socketPair() (parent, child *os.File, err error) {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	return os.NewFile(uintptr(pair[0]), "parent"), os.NewFile(uintptr(pair[1]), "child"), nil
}

// PID returns the ID of the generator's process.
func (g *Generator) PID() int { return g.process.Process.Pid }

// Stop kills all agents. Later calls do nothing.
func (g *Generator) Stop() (err error) {
	g.stopOnce.Do(func() {
		_ = g.process.Process.Kill() // The process may have exited.
		_ = g.process.Wait()         // The error is the signal.
		g.serving.Wait()
		err = g.agents.Close()
	})
	return err
}

// Join is like Offer, and then waits until each of the agents has been connected.
func (g *Generator) Join(ctx context.Context, clusters []*fakekube.Cluster) error {
	if err := g.Offer(ctx, clusters); err != nil {
		return err
	}
	var accounts []string
	for _, cluster := range clusters {
		accounts = append(accounts, cluster.Name)
	}
	return g.AwaitConnected(ctx, accounts)
}

// Offer starts an agent for each cluster, whose name becomes the account. Refused agents keep retrying.
func (g *Generator) Offer(ctx context.Context, clusters []*fakekube.Cluster) error {
	// Create all tokens first, because an agent waits for a token that its bridge has not read yet.
	agents := make([]stubrpc.Agent, len(clusters))
	err := forEach(ctx, len(clusters), maxConcurrentTokens, func(ctx context.Context, n int) (err error) {
		agents[n], err = g.options.CreateToken(ctx, g.issuer, clusters[n].Name)
		return err
	})
	if err != nil {
		return err
	}
	return forEach(ctx, len(clusters), concurrentJoins(clusters), func(ctx context.Context, n int) error {
		return g.add(ctx, clusters[n], agents[n])
	})
}

// concurrentJoins returns how many agents join at a time. A small cluster mostly waits, and a large one uses the CPUs.
func concurrentJoins(clusters []*fakekube.Cluster) int {
	pods := 1
	for _, cluster := range clusters {
		pods = max(pods, cluster.Count("pods"))
	}
	return min(maxConcurrentJoins, 1+maxListedPods/pods)
}

// forEach calls run with each number below count, up to limit at a time, and returns the first error.
func forEach(ctx context.Context, count, limit int, run func(ctx context.Context, n int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(limit)
	for n := range count {
		group.Go(func() error { return run(ctx, n) })
	}
	return group.Wait()
}

func (g *Generator) add(ctx context.Context, cluster *fakekube.Cluster, agent stubrpc.Agent) error {
	g.clusters.byAccount.Store(cluster.Name, cluster)
	cluster.Observe(func(plural, namespace, name string) {
		change := stubrpc.Change{
			Account: cluster.Name, Plural: plural, Key: stubrpc.Key{Namespace: namespace, Name: name},
		}
		g.agents.Go(stubrpc.AgentsService+".Notify", change, nil, nil) // This fails only after the process has exited.
	})
	_, err := stubrpc.Call[stubrpc.None](ctx, g.agents, stubrpc.AgentsService+".Add", agent)
	return err
}

// AwaitConnected waits until the agent of each account has been connected, though not all at the same time.
func (g *Generator) AwaitConnected(ctx context.Context, accounts []string) error {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	missing := map[string]bool{}
	for _, account := range accounts {
		missing[account] = true
	}
	for {
		connected, err := g.ListConnected(ctx)
		for _, account := range connected {
			delete(missing, account)
		}
		if len(missing) == 0 {
			return nil
		}
		if err == nil {
			err = backoff.Sleep(ctx, connectPollInterval)
		}
		if err != nil {
			return fmt.Errorf("%d of %d agents did not connect: %w", len(missing), len(accounts), err)
		}
	}
}

// SetBridges sets the bridges among which each new connection chooses at random. The default is all bridges.
func (g *Generator) SetBridges(ctx context.Context, bridges []testenv.Bridge) error {
	var addresses []string
	for _, bridge := range bridges {
		addresses = append(addresses, bridge.Agents)
	}
	_, err := stubrpc.Call[stubrpc.None](ctx, g.agents, stubrpc.AgentsService+".SetBridges", addresses)
	return err
}

// ListConnected returns the accounts whose agents have a session, in random order.
func (g *Generator) ListConnected(ctx context.Context) ([]string, error) {
	return stubrpc.Call[[]string](ctx, g.agents, stubrpc.AgentsService+".ListConnected", stubrpc.None(false))
}

// Status counts the agents and their sessions.
func (g *Generator) Status(ctx context.Context) (Status, error) {
	return stubrpc.Call[Status](ctx, g.agents, stubrpc.AgentsService+".Status", stubrpc.None(false))
}
