// Package agent is one agent process: the accounts of its configuration, each with its cluster, behind one session with
// a bridge. It holds only the public API and the wiring of the packages under internal.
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
)

// ErrConnectsAnew ends an agent that has no session, when the configuration has another way to its bridge: the process
// is to begin anew, with what the files say now. One that has a session goes on with it.
var ErrConnectsAnew = fleet.ErrConnectionChanged

// Agent is an agent that has not started yet.
type Agent struct {
	session       *session.Session
	server        *server.Server
	fleet         *fleet.Fleet
	reloader      *fleet.Reloader
	metrics       *prometheus.Registry
	sharesProcess bool
}

// Options of an agent.
type Options struct {
	// Source is where the configuration was read, and is followed.
	Source config.Options
	// Level is that of Log, as far as the configuration may change it; nil: it may not.
	Level *slog.LevelVar
	Log   *slog.Logger
	// SharesProcess: other agents run in the same process, whose memory is nobody's to give back then.
	SharesProcess bool
}

// New prepares an agent: it reads credentials and checks what can be checked without a network. An account whose
// credentials cannot be read is named, and served once they can; the others are served.
func New(cfg *config.Config, opts Options) (*Agent, error) {
	self := newAgentInfo(cfg)
	shared := cluster.NewShared()
	if !opts.SharesProcess {
		shared.Listings = new(memory.Listings).Add
	}
	f := fleet.New(cfg, fleet.Options{Log: opts.Log, Version: self.GetVersion(), Shared: shared})
	served := f.Served()
	secretCache, err := identity.NewSecretCache(cfg)
	if err != nil {
		return nil, err
	}
	sessionCfg, err := sessionConfig(cfg, self, secretCache, opts.Log)
	if err != nil {
		return nil, err
	}
	registry := prometheus.NewRegistry()
	sessionCfg.Metrics = func() ([]byte, error) { return metrics.ForwardedText(registry) }
	sessionCfg.Assignments = f
	s, err := session.New(sessionCfg, served)
	if err != nil {
		return nil, err
	}
	if len(cfg.Accounts)+len(cfg.Refused) == 0 {
		opts.Log.Warn("no accounts are configured in kubernetes.accounts; the agent will connect without any")
	}
	r := fleet.NewReloader(cfg, f, fleet.ReloadOptions{
		Source:    opts.Source,
		Level:     opts.Level,
		Log:       opts.Log,
		Connected: func() bool { return s.State().Connected || len(s.Operations()) > 0 },
	})
	return &Agent{
		session:       s,
		fleet:         f,
		reloader:      r,
		metrics:       registry,
		server:        newServer(cfg, secretCache, s, f, r, registry, opts.Log),
		sharesProcess: opts.SharesProcess,
	}, nil
}

// Run serves until ctx ends, then takes its leave from the bridge; it may return ErrConnectsAnew before. It owns every
// goroutine of the agent.
func (a *Agent) Run(ctx context.Context) error {
	memory.Bound()
	container.BoundMemory()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return a.session.Run(ctx) })
	g.Go(func() error { return a.server.Run(ctx) })
	g.Go(func() error { return a.fleet.Run(ctx, a.session) })
	g.Go(func() error { return a.reloader.Run(ctx) })
	if !a.sharesProcess {
		g.Go(func() error { memory.Keep(ctx, slog.Default()); return nil })
		g.Go(func() error { memory.Settle(ctx); return nil })
	}
	return g.Wait()
}

// Leave takes the accounts of a configuration out of Clouddriver, with what is cached of them; nothing in their
// clusters changes. It returns when a bridge has done so.
func Leave(ctx context.Context, cfg *config.Config, log *slog.Logger) error {
	names := make([]string, 0, len(cfg.Accounts)+len(cfg.Refused))
	for _, a := range cfg.Accounts {
		names = append(names, a.Name)
	}
	// What makes an account unfit to be served is no reason for it to stay.
	for _, r := range cfg.Refused {
		if r.Name != "" {
			names = append(names, r.Name)
		}
	}
	secretCache, err := identity.NewSecretCache(cfg)
	if err != nil {
		return err
	}
	sessionCfg, err := sessionConfig(cfg, newAgentInfo(cfg), secretCache, log)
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
