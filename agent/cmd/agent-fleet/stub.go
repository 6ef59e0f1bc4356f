package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"net/rpc"
	"os"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/agent/internal/session"
	"github.com/fairlead/fairlead/internal/testing/stubrpc"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// joinPollInterval is how often Add checks for a failure.
	joinPollInterval = 500 * time.Millisecond
	joinTimeout      = 3 * time.Minute
)

// stubAgents runs real sessions for clusters without API servers. Its exported methods serve package stubrpc.
type stubAgents struct {
	// ctx is the lifetime of the sessions.
	ctx context.Context
	// template has the settings of every agent, and of its only account.
	template *config.Config
	metrics  metricsTemplate
	crds     []*linkv1.CustomResource
	clusters *rpc.Client
	balancer *loadBalancer
	aging    *agingCodec
	log      *slog.Logger

	mu        sync.Mutex
	byAccount map[string]stubAgent
}

type stubAgent struct {
	session *session.Session
	cluster *stubCluster
}

// runStubAgents serves the parent process until it closes its socket. The sessions end with the process.
func runStubAgents(ctx context.Context, arguments []string) error {
	flags := flag.NewFlagSet("agent-fleet stubs", flag.ContinueOnError)
	configFile := flags.String("config", "", "agent configuration with one account, as a template for all agents")
	metricsFile := flags.String("metrics", "", "file with a real agent's metrics, as a template for all agents")
	reconnects := flags.Bool("reconnects", true, "reconnect at the steady-state rate of the bridges' agents.maximumAge")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	template, err := config.Load(config.Options{File: *configFile})
	if err != nil {
		return fmt.Errorf("-config: %w", err)
	}
	if len(template.Accounts) != 1 {
		return errors.New("-config: must have exactly one valid account")
	}
	metrics, err := readMetricsTemplate(*metricsFile)
	if err != nil {
		return fmt.Errorf("-metrics: %w", err)
	}

	agents := &stubAgents{
		ctx:       ctx,
		template:  template,
		metrics:   metrics,
		crds:      stubCRDs(),
		clusters:  rpc.NewClient(os.NewFile(stubrpc.ClustersDescriptor, "clusters")),
		aging:     registerAgingCodec(*reconnects),
		log:       slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: template.Logging.Level})),
		byAccount: map[string]stubAgent{},
	}
	agents.balancer = registerLoadBalancer(agents.isConnected)
	server := rpc.NewServer()
	if err := server.RegisterName(stubrpc.AgentsService, agents); err != nil {
		return err
	}
	serving, stop := context.WithCancel(ctx)
	go func() {
		defer stop()
		server.ServeConn(os.NewFile(stubrpc.AgentsDescriptor, "agents"))
	}()
	<-serving.Done()
	return nil
}

// Add starts an agent. It returns when the agent has listed its cluster, or when its first connection has failed. The
// agent retries as usual.
func (s *stubAgents) Add(request stubrpc.Agent, _ *stubrpc.None) error {
	a, err := s.newAgent(request)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.byAccount[request.Account] = a
	s.mu.Unlock()
	s.aging.agents.Add(1)

	initialProblem := a.session.State().Problem
	go func() { _ = a.session.Run(s.ctx) }() // A session logs its errors, and retries.

	ctx, cancel := context.WithTimeout(s.ctx, joinTimeout)
	defer cancel()
	for {
		select {
		case <-a.cluster.listed:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("account %s was not listed: %w", request.Account, ctx.Err())
		case <-time.After(joinPollInterval):
		}

		state := a.session.State()
		if rejection, isRejected := state.RejectedAccounts[request.Account]; isRejected {
			return fmt.Errorf("the bridge rejected account %s: %s", request.Account, rejection.Reason)
		}
		hasFailed := !state.Connected && state.Problem != initialProblem
		if hasFailed {
			return nil
		}
	}
}

func (s *stubAgents) newAgent(request stubrpc.Agent) (stubAgent, error) {
	c := newStubCluster(request.Account, s.clusters, s.template.Kubernetes.CacheFields, s.crds)
	fingerprints, err := c.fingerprints(s.ctx)
	if err != nil {
		return stubAgent{}, err
	}
	declaration := s.template.Accounts[0].Link()
	declaration.Name = request.Account
	declaration.Cluster = fingerprints
	declaration.DefaultNamespace = "default"

	created, err := session.New(s.sessionConfig(request), []session.Account{{
		Declaration: declaration,
		Inventory:   cats.NewInventory(request.Account, cats.Options{}),
		Cluster:     c,
		Executor:    stubExecutor{c},
	}})
	return stubAgent{session: created, cluster: c}, err
}

func (s *stubAgents) sessionConfig(request stubrpc.Agent) session.Config {
	name := "fairlead-agent-" + request.Account
	backoff := s.template.Clouddriver.Backoff
	return session.Config{
		Address:         loadBalancerAddress(request.Account),
		NoProxy:         true,
		Trust:           session.TLSTrust{CAPin: request.CAPin, ServerName: "127.0.0.1"},
		EnrollmentToken: func() (string, error) { return request.Token, nil },
		Credential:      identity.NewCredential(&memoryStore{}, name),
		Backoff: session.Backoff{
			MaxReconnectDelay: s.template.Kubernetes.Reconnect,
			BaseDelay:         backoff.Base,
			MaxDelay:          backoff.Max,
			Multiplier:        backoff.Multiplier,
			Jitter:            backoff.Jitter,
		},
		AgentInfo: &linkv1.Agent{
			Name:     name,
			Instance: rand.Text(),
			Version:  agent.Version(),
			Group:    s.template.Zone,
			Zone:     s.template.Zone,
		},
		GatherMetrics: s.metrics.newGatherer(),
		Log:           s.log.With("agent", request.Account),
	}
}

// Notify makes an agent read an object again. It ignores an agent that has not started, which lists everything later.
func (s *stubAgents) Notify(change stubrpc.Change, _ *stubrpc.None) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a, found := s.byAccount[change.Account]; found {
		a.cluster.markChanged(change)
	}
	return nil
}

// SetBridges replaces the addresses behind the load balancer.
func (s *stubAgents) SetBridges(addresses []string, _ *stubrpc.None) error {
	s.balancer.addresses.Store(&addresses)
	return nil
}

// ListConnected returns the accounts whose agents have a session.
func (s *stubAgents) ListConnected(_ stubrpc.None, accounts *[]string) error {
	*accounts = s.connectedAccounts()
	return nil
}

// Status counts the agents and their sessions.
func (s *stubAgents) Status(_ stubrpc.None, status *stubrpc.Status) error {
	status.Agents = int(s.aging.agents.Load())
	status.Connected = len(s.connectedAccounts())
	status.Sessions = int(s.aging.sessions.Load())
	status.Comparisons = int(s.aging.comparisons.Load())
	return nil
}

func (s *stubAgents) isConnected(account string) bool {
	s.mu.Lock()
	a := s.byAccount[account]
	s.mu.Unlock()
	return a.session.State().Connected
}

func (s *stubAgents) connectedAccounts() (accounts []string) {
	s.mu.Lock()
	agents := maps.Clone(s.byAccount)
	s.mu.Unlock()
	for account, a := range agents {
		if a.session.State().Connected {
			accounts = append(accounts, account)
		}
	}
	return accounts
}
