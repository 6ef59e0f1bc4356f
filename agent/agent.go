// Package agent runs one agent process, which serves the configured accounts over a single session with a bridge. The
// package contains only the entry points and the wiring of the internal packages.
package agent

import (
	"context"
	"log/slog"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/fleet"
	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/agent/internal/memory"
	"github.com/fairlead/fairlead/agent/internal/metrics"
	"github.com/fairlead/fairlead/agent/internal/server"
	"github.com/fairlead/fairlead/agent/internal/session"
	"github.com/fairlead/fairlead/internal/container"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ErrConnectsAnew is returned by Agent.Run when the settings for the bridge connection have changed and the agent is
// disconnected. The caller should reload the configuration and start a new Agent. While the agent is connected, it
// keeps its session and Run does not return this error.
var ErrConnectsAnew = fleet.ErrConnectionChanged

// Agent watches the clusters of its accounts and runs their operations. Create an Agent with New and start it with Run.
type Agent struct {
	session       *session.Session
	server        *server.Server
	fleet         *fleet.Fleet
	reloader      *fleet.Reloader
	metrics       *prometheus.Registry
	sharesProcess bool
}

// Options configure an Agent.
type Options struct {
	// Source locates the configuration files, which the agent polls for changes.
	Source config.Options
	// Level is the variable that controls the level of Log. The agent sets it to the configured log level on each
	// reload. If Level is nil, reloads do not change the log level.
	Level *slog.LevelVar
	Log   *slog.Logger
	// SharesProcess indicates that other agents run in the same process. The agent then does not return memory to the
	// operating system, because that affects the whole process.
	SharesProcess bool
}

// New creates an agent. It reads local credentials and validates the configuration without using the network. If the
// credentials of an account are unreadable, the agent reports the error and starts serving the account once they become
// readable. Other accounts are not affected.
func New(cfg *config.Config, o Options) (*Agent, error) {
	agentInfo := newAgentInfo(cfg)
	shared := cluster.NewSharedState()
	if !o.SharesProcess {
		shared.OnActiveListsChange = new(memory.ListTracker).Add
	}
	f := fleet.New(cfg, fleet.Options{Log: o.Log, AgentVersion: agentInfo.GetVersion(), SharedClusterState: shared})
	served := f.ServedAccounts()
	secretCache, err := identity.NewSecretCache(cfg)
	if err != nil {
		return nil, err
	}
	sessionCfg, err := newSessionConfig(cfg, agentInfo, secretCache, o.Log)
	if err != nil {
		return nil, err
	}
	registry := prometheus.NewRegistry()
	sessionCfg.GatherMetrics = func() ([]byte, error) { return metrics.EncodeForBridge(registry) }
	sessionCfg.AssignmentHandler = f
	sessionCfg.CheckHandover = f.CheckHandover
	var r *fleet.Reloader
	sessionCfg.Trust.ReloadedCAPin = func() string { return r.CAPin() }
	sessionCfg.ListProblems = func() []*linkv1.Problem { return r.Problems() }
	s, err := session.New(sessionCfg, served)
	if err != nil {
		return nil, err
	}
	if len(cfg.Accounts)+len(cfg.Refused) == 0 {
		o.Log.Warn("no accounts are configured in kubernetes.accounts; the agent will connect without any")
	}
	r = fleet.NewReloader(cfg, f, fleet.ReloadOptions{
		ConfigOptions: o.Source,
		LogLevel:      o.Level,
		Log:           o.Log,
		IsConnected:   func() bool { return s.State().Connected || len(s.Operations()) > 0 },
	})
	return &Agent{
		session:       s,
		fleet:         f,
		reloader:      r,
		metrics:       registry,
		server:        newServer(cfg, secretCache, s, f, r, registry, o.Log),
		sharesProcess: o.SharesProcess,
	}, nil
}

// Run serves the accounts until ctx is canceled, and then disconnects gracefully from the bridge. It may return
// ErrConnectsAnew earlier. Run owns every goroutine of the agent.
func (a *Agent) Run(ctx context.Context) error {
	memory.ConfigureGC()
	container.SetMemoryLimit()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return a.session.Run(ctx) })
	g.Go(func() error { return a.server.Run(ctx) })
	g.Go(func() error { return a.fleet.Run(ctx, a.session) })
	g.Go(func() error { return a.reloader.Run(ctx) })
	if !a.sharesProcess {
		g.Go(func() error { memory.RunPageReleaser(ctx, slog.Default()); return nil })
		g.Go(func() error { memory.RunHeapTrimmer(ctx); return nil })
	}
	return g.Wait()
}

// Leave removes the configured accounts and their cached resources from Clouddriver, and returns once a bridge has
// confirmed the removal. It changes nothing in the clusters.
func Leave(ctx context.Context, cfg *config.Config, log *slog.Logger) error {
	names := make([]string, 0, len(cfg.Accounts)+len(cfg.Refused))
	for _, a := range cfg.Accounts {
		names = append(names, a.Name)
	}
	// Also remove the accounts whose configuration is invalid. Load lists them in cfg.Refused instead of cfg.Accounts.
	for _, r := range cfg.Refused {
		if r.Name != "" {
			names = append(names, r.Name)
		}
	}
	secretCache, err := identity.NewSecretCache(cfg)
	if err != nil {
		return err
	}
	sessionCfg, err := newSessionConfig(cfg, newAgentInfo(cfg), secretCache, log)
	if err != nil {
		return err
	}
	notRemoved, err := session.Leave(ctx, sessionCfg, names)
	for name, reason := range notRemoved {
		log.Warn("account was not removed from Clouddriver because it does not belong to this agent", "account", name, "reason", reason)
	}
	if err != nil {
		return err
	}
	log.Info("removed accounts from Clouddriver", "accounts", slices.DeleteFunc(names, func(name string) bool {
		return notRemoved[name] != ""
	}))
	return nil
}
