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
	pollInterval = 500 * time.Millisecond
	// retryRefused is how often a configuration is read again while it is refused in part: what it lacks (a mounted
	// file) may have come.
	rejectedRetryInterval = 10 * time.Second
	// lonely is how long an agent is without a session before it takes another way to its bridge: reconnects are
	// ordinary, and beginning anew lists everything again.
	bridgeSwitchDelay = 30 * time.Second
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
	initial *config.Config
	// connected tells whether there is a session, or operations of a former one; moved: the files have another
	// clouddriver section than it began with.
	connected         func() bool
	connectionChanged atomic.Bool
	reloads           *prometheus.CounterVec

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
func NewReloader(initial *config.Config, f *Fleet, opts ReloadOptions) *Reloader {
	r := &Reloader{
		source: opts.Source, fleet: f, level: opts.Level, log: opts.Log, initial: initial, connected: opts.Connected,
		reloads: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "fairlead_agent_config_reloads_total",
			Help: "Configuration reloads, by outcome."}, []string{"outcome"}),
		state: server.Config{Files: initial.Files, AppliedAt: time.Now()},
	}
	r.reloads.WithLabelValues("applied")
	r.reloads.WithLabelValues("refused")
	return r
}

// Run looks at the files until ctx ends, or it returns ErrConnectionChanged.
func (r *Reloader) Run(ctx context.Context) error {
	applied, lastSeen := r.initial.Fingerprint, ""
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	retryAt, lastConnectedAt := time.Now().Add(rejectedRetryInterval), time.Now()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if r.connected() {
			lastConnectedAt = time.Now()
		}
		if r.connectionChanged.Load() && time.Since(lastConnectedAt) > bridgeSwitchDelay {
			r.log.Info("restarting the agent because it is disconnected and its bridge connection settings have changed")
			return ErrConnectionChanged
		}
		current := r.fingerprint()
		stable := current == lastSeen
		lastSeen = current
		shouldRetry := time.Now().After(retryAt) && r.fleet.hasRejectedAccounts()
		if !stable || current == applied && !shouldRetry {
			continue
		}
		changed := current != applied
		applied, retryAt = current, time.Now().Add(rejectedRetryInterval)
		r.reload(ctx, changed)
	}
}

// look tells contents apart; what cannot be read looks like its error.
func (r *Reloader) fingerprint() string {
	fingerprint, err := config.Fingerprint(r.source)
	if err != nil {
		return "error: " + err.Error()
	}
	return fingerprint
}

// reload reads the configuration, and puts it in force unless something is wrong with it.
func (r *Reloader) reload(ctx context.Context, changed bool) {
	cfg, err := config.Load(r.source)
	if err == nil {
		err = r.checkAccidentalRemoval(cfg)
	}
	if err != nil {
		r.connectionChanged.Store(false)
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
	r.connectionChanged.Store(!reflect.DeepEqual(r.initial.Clouddriver, cfg.Clouddriver))
	needRestart := sectionsRequiringRestart(r.initial, cfg)
	r.mu.Lock()
	r.state = server.Config{Files: cfg.Files, AppliedAt: time.Now(), AfterRestart: needRestart}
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
	if len(needRestart) > 0 {
		r.log.Warn("some configuration changes require an agent restart", "sections", needRestart)
	}
}

// accident tells a configuration that would take out every account, though nobody says so.
func (r *Reloader) checkAccidentalRemoval(cfg *config.Config) error {
	switch {
	case len(r.initial.Files) > 0 && len(cfg.Files) == 0:
		return fmt.Errorf("the configuration no longer exists (previously loaded from %s)", strings.Join(r.initial.Files, ", "))
	case !cfg.AccountsGiven && r.fleet.hasConfiguredAccounts():
		return errors.New("kubernetes.accounts is missing; set `accounts: []` to remove all accounts from Clouddriver")
	}
	return nil
}

// untilRestart lists sections that differ and that only a start reads.
func sectionsRequiringRestart(initial, cfg *config.Config) []string {
	var list []string
	for _, section := range []struct {
		name      string
		was, will any
	}{
		{"clouddriver", initial.Clouddriver, cfg.Clouddriver},
		{"kubernetes.reconnectTimeoutMs", initial.Kubernetes.Reconnect, cfg.Kubernetes.Reconnect},
		{"server", initial.Server, cfg.Server},
		{"prometheus", initial.Prometheus, cfg.Prometheus},
		{"pprof", initial.Pprof, cfg.Pprof},
		{"logging.format", initial.Logging.Format, cfg.Logging.Format},
		{"logging.file", initial.Logging.File, cfg.Logging.File},
		{"zoneId", initial.Zone, cfg.Zone},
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
