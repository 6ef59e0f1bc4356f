package fleet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/server"
)

const (
	// lookInterval is between two looks at the configuration's files. A change counts once two looks have seen the
	// same, so that no half of a file that is being written does.
	lookInterval = 500 * time.Millisecond
	// retryRefused is how often a configuration is read again while it is refused in part: what it lacks (a mounted
	// file) may have come.
	retryRefused = 10 * time.Second
	// lonely is how long an agent is without a session before it takes another way to its bridge: reconnects are
	// ordinary, and beginning anew lists everything again.
	lonely = 30 * time.Second
)

// ErrConnectionChanged is returned by Reloader.Run when the agent is disconnected and its bridge connection settings
// have changed.
var ErrConnectionChanged = errors.New("the bridge connection settings have changed")

// Reloader keeps the fleet as the configuration says. What cannot be read, or what looks like an accident, leaves in
// force what was.
type Reloader struct {
	source config.Options
	fleet  *Fleet
	level  *slog.LevelVar
	log    *slog.Logger
	// started is the configuration that the process began with.
	started *config.Config
	// connected tells whether there is a session, or operations of a former one; moved: the files have another
	// clouddriver section than it began with.
	connected func() bool
	moved     atomic.Bool
	reloads   *prometheus.CounterVec

	mu    sync.Mutex
	state server.Config
}

// ReloadOptions configure a Reloader.
type ReloadOptions struct {
	// Source locates the configuration files.
	Source config.Options
	// Level is set to the configured log level on each reload. It may be nil.
	Level *slog.LevelVar
	Log   *slog.Logger
	// Connected reports whether the agent has a session or is still running operations.
	Connected func() bool
}

// NewReloader returns a reloader for f, which was created from the configuration started.
func NewReloader(started *config.Config, f *Fleet, o ReloadOptions) *Reloader {
	r := &Reloader{
		source: o.Source, fleet: f, level: o.Level, log: o.Log, started: started, connected: o.Connected,
		reloads: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "fairlead_agent_config_reloads_total",
			Help: "Configuration reloads, by outcome."}, []string{"outcome"}),
		state: server.Config{Files: started.Files, Applied: time.Now()},
	}
	r.reloads.WithLabelValues("applied")
	r.reloads.WithLabelValues("refused")
	return r
}

// Run looks at the files until ctx ends, or it returns ErrConnectionChanged.
func (r *Reloader) Run(ctx context.Context) error {
	inForce, seen := r.started.Fingerprint, ""
	ticker := time.NewTicker(lookInterval)
	defer ticker.Stop()
	retry, alone := time.Now().Add(retryRefused), time.Now()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if r.connected() {
			alone = time.Now()
		}
		if r.moved.Load() && time.Since(alone) > lonely {
			r.log.Info("restarting the agent because it is disconnected and its bridge connection settings have changed")
			return ErrConnectionChanged
		}
		now := r.look()
		settled := now == seen
		seen = now
		again := time.Now().After(retry) && r.fleet.hasRefused()
		if !settled || now == inForce && !again {
			continue
		}
		changed := now != inForce
		inForce, retry = now, time.Now().Add(retryRefused)
		r.reload(ctx, changed)
	}
}

// look tells contents apart; what cannot be read looks like its error.
func (r *Reloader) look() string {
	print, err := config.Fingerprint(r.source)
	if err != nil {
		return "error: " + err.Error()
	}
	return print
}

// reload reads the configuration, and puts it in force unless something is wrong with it.
func (r *Reloader) reload(ctx context.Context, changed bool) {
	cfg, err := config.Load(r.source)
	if err == nil {
		err = r.accident(cfg)
	}
	if err != nil {
		r.moved.Store(false)
		if changed {
			r.reloads.WithLabelValues("refused").Inc()
			r.log.Error("configuration rejected; keeping the previous configuration", "error", err.Error())
		}
		r.mu.Lock()
		r.state.Problem = err.Error()
		r.mu.Unlock()
		return
	}
	r.fleet.apply(ctx, cfg)
	if r.level != nil {
		r.level.Set(cfg.Logging.Level)
	}
	r.moved.Store(!reflect.DeepEqual(r.started.Clouddriver, cfg.Clouddriver))
	waiting := untilRestart(r.started, cfg)
	r.mu.Lock()
	r.state = server.Config{Files: cfg.Files, Applied: time.Now(), AfterRestart: waiting}
	r.mu.Unlock()
	if !changed {
		return
	}
	r.reloads.WithLabelValues("applied").Inc()
	r.log.Info("configuration applied", "files", cfg.Files, "accounts", len(cfg.Accounts), "refused", len(cfg.Refused))
	for _, n := range cfg.Notes {
		if n.Warning {
			r.log.Warn("configuration", "key", n.Key, "note", n.Text, "accounts", n.Accounts)
		}
	}
	if len(waiting) > 0 {
		r.log.Warn("some configuration changes require an agent restart", "sections", waiting)
	}
}

// accident tells a configuration that would take out every account, though nobody says so.
func (r *Reloader) accident(cfg *config.Config) error {
	switch {
	case len(r.started.Files) > 0 && len(cfg.Files) == 0:
		return fmt.Errorf("the configuration no longer exists (previously loaded from %s)", strings.Join(r.started.Files, ", "))
	case !cfg.AccountsGiven && r.fleet.serves():
		return errors.New("kubernetes.accounts is missing; set `accounts: []` to remove all accounts from Clouddriver")
	}
	return nil
}

// untilRestart lists sections that differ and that only a start reads.
func untilRestart(started, cfg *config.Config) []string {
	var list []string
	for _, section := range []struct {
		name      string
		was, will any
	}{
		{"clouddriver", started.Clouddriver, cfg.Clouddriver},
		{"kubernetes.reconnectTimeoutMs", started.Kubernetes.Reconnect, cfg.Kubernetes.Reconnect},
		{"server", started.Server, cfg.Server},
		{"prometheus", started.Prometheus, cfg.Prometheus},
		{"pprof", started.Pprof, cfg.Pprof},
		{"logging.format", started.Logging.Format, cfg.Logging.Format},
		{"logging.file", started.Logging.File, cfg.Logging.File},
		{"zoneId", started.Zone, cfg.Zone},
	} {
		if !reflect.DeepEqual(section.was, section.will) {
			list = append(list, section.name)
		}
	}
	return list
}

// Status is the state for people.
func (r *Reloader) Status() server.Config {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state
}
