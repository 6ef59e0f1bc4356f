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
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// configPollInterval is how often the configuration files are read. A change is applied only after two consecutive
	// polls see the same contents, so a partially written file is ignored.
	configPollInterval = 500 * time.Millisecond
	// rejectedRetryInterval is how often a fully or partly rejected configuration is reloaded, because a missing file
	// may have been mounted in the meantime.
	rejectedRetryInterval = 10 * time.Second
	// bridgeSwitchDelay is how long the agent must be disconnected before it restarts with new connection settings.
	// Reconnects are routine, and a restart relists all resources.
	bridgeSwitchDelay = 30 * time.Second
)

// ErrConnectionChanged is returned by Reloader.Run when the agent is disconnected and its bridge connection settings
// have changed.
var ErrConnectionChanged = errors.New("the bridge connection settings have changed")

// Reloader applies configuration changes to a Fleet. If the files are unreadable, or a change looks accidental, the
// previous configuration stays active.
type Reloader struct {
	configOptions config.Options
	fleet         *Fleet
	logLevel      *slog.LevelVar
	log           *slog.Logger
	// initialConfig is the configuration that the process started with.
	initialConfig *config.Config
	// isConnected reports whether the agent has a session or is still running operations. connectionChanged is set
	// while the clouddriver section has a change that requires a restart.
	isConnected       func() bool
	connectionChanged atomic.Bool
	reloadCounter     *prometheus.CounterVec

	mu     sync.Mutex
	status server.ConfigStatus
	caPin  string
}

// ReloadOptions configure a Reloader.
type ReloadOptions struct {
	// ConfigOptions locates the configuration files.
	ConfigOptions config.Options
	// LogLevel is set to the configured log level on each reload. It may be nil.
	LogLevel *slog.LevelVar
	Log      *slog.Logger
	// IsConnected reports whether the agent has a session or is still running operations.
	IsConnected func() bool
}

// NewReloader returns a reloader for f, which was created from the initial configuration.
func NewReloader(initial *config.Config, f *Fleet, opts ReloadOptions) *Reloader {
	r := &Reloader{
		configOptions: opts.ConfigOptions, fleet: f, logLevel: opts.LogLevel, log: opts.Log, initialConfig: initial,
		isConnected: opts.IsConnected,
		reloadCounter: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "fairlead_agent_config_reloads_total",
			Help: "Configuration reloads, by outcome."}, []string{"outcome"}),
		status: server.ConfigStatus{Files: initial.Files, AppliedAt: time.Now()},
		caPin:  initial.Clouddriver.TLS.Pin,
	}
	r.reloadCounter.WithLabelValues("applied")
	r.reloadCounter.WithLabelValues("refused")
	return r
}

// Run polls the configuration files until ctx is canceled. It may return ErrConnectionChanged earlier.
func (r *Reloader) Run(ctx context.Context) error {
	applied, lastSeen := r.initialConfig.Fingerprint, ""
	retryAt, lastConnectedAt := time.Now().Add(rejectedRetryInterval), time.Now()
	for range wake.Every(ctx, configPollInterval) {
		if r.isConnected() {
			lastConnectedAt = time.Now()
		}
		if r.connectionChanged.Load() && time.Since(lastConnectedAt) > bridgeSwitchDelay {
			r.log.Info("restarting the agent because it is disconnected and its bridge connection settings have changed")
			return ErrConnectionChanged
		}
		current := r.fingerprint()
		stable := current == lastSeen
		lastSeen = current
		shouldRetry := time.Now().After(retryAt) && (r.fleet.hasRejectedAccounts() || r.Status().Problem != "")
		if !stable || current == applied && !shouldRetry {
			continue
		}
		changed := current != applied
		applied, retryAt = current, time.Now().Add(rejectedRetryInterval)
		r.reload(ctx, changed)
	}
	return nil
}

// fingerprint returns the fingerprint of the configuration files, or the error text if they cannot be read.
func (r *Reloader) fingerprint() string {
	fingerprint, err := config.Fingerprint(r.configOptions)
	if err != nil {
		return "error: " + err.Error()
	}
	return fingerprint
}

// reload loads the configuration and applies it if it is valid.
func (r *Reloader) reload(ctx context.Context, changed bool) {
	cfg, err := config.Load(r.configOptions)
	if err == nil {
		err = r.checkAccidentalRemoval(cfg)
	}
	if err != nil {
		r.connectionChanged.Store(false)
		if changed {
			r.reloadCounter.WithLabelValues("refused").Inc()
			r.log.Error("configuration rejected; keeping the previous configuration", "error", err.Error())
		}
		r.mu.Lock()
		r.status.Problem = err.Error()
		r.mu.Unlock()
		return
	}
	r.fleet.applyConfig(ctx, cfg)
	if r.logLevel != nil {
		r.logLevel.Set(cfg.Logging.Level)
	}
	connectionChanged := needsNewConnection(r.initialConfig, cfg)
	r.connectionChanged.Store(connectionChanged)
	needRestart := sectionsRequiringRestart(r.initialConfig, cfg)
	r.mu.Lock()
	r.status = server.ConfigStatus{Files: cfg.Files, AppliedAt: time.Now(), SectionsNeedingRestart: needRestart}
	// If other connection settings have changed too, the new pin may belong to a different bridge.
	if !connectionChanged {
		r.caPin = cfg.Clouddriver.TLS.Pin
	}
	r.mu.Unlock()
	if !changed {
		return
	}
	r.reloadCounter.WithLabelValues("applied").Inc()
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

// checkAccidentalRemoval returns an error if cfg would remove all accounts, probably by accident. That is the case if
// the configuration files or the kubernetes.accounts key have disappeared. An explicitly empty account list is allowed.
func (r *Reloader) checkAccidentalRemoval(cfg *config.Config) error {
	switch {
	case len(r.initialConfig.Files) > 0 && len(cfg.Files) == 0:
		return fmt.Errorf("the configuration no longer exists (previously loaded from %s)", strings.Join(r.initialConfig.Files, ", "))
	case !cfg.AccountsGiven && r.fleet.hasConfiguredAccounts():
		return errors.New("kubernetes.accounts is missing; set `accounts: []` to remove all accounts from Clouddriver")
	}
	return nil
}

// needsNewConnection reports whether the clouddriver section has a change that a running agent cannot apply. The agent
// can replace its CA pins, but cannot start or stop pinning.
func needsNewConnection(initial, cfg *config.Config) bool {
	before, after := initial.Clouddriver, cfg.Clouddriver
	if before.TLS.Pin != "" && after.TLS.Pin != "" {
		after.TLS.Pin = before.TLS.Pin
	}
	return !reflect.DeepEqual(before, after)
}

// CAPin returns the CA pins that the agent's next connection uses.
func (r *Reloader) CAPin() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.caPin
}

// sectionsRequiringRestart returns the changed sections that are read only at startup.
func sectionsRequiringRestart(initial, cfg *config.Config) []string {
	var list []string
	if needsNewConnection(initial, cfg) {
		list = append(list, "clouddriver")
	}
	for _, section := range []struct {
		name      string
		was, will any
	}{
		{"kubernetes.reconnectTimeoutMs", initial.Kubernetes.Reconnect, cfg.Kubernetes.Reconnect},
		{"server", initial.Server, cfg.Server},
		{"prometheus", initial.Prometheus, cfg.Prometheus},
		{"pprof", initial.Pprof, cfg.Pprof},
		{"logging.format", initial.Logging.Format, cfg.Logging.Format},
		{"logging.file", initial.Logging.File, cfg.Logging.File},
		{"zoneId", initial.Zone, cfg.Zone},
		{"dynamicAccountsEnabled", initial.OwnAccountsOnly, cfg.OwnAccountsOnly},
	} {
		if !reflect.DeepEqual(section.was, section.will) {
			list = append(list, section.name)
		}
	}
	return list
}

// Status returns the configuration status for the status pages.
func (r *Reloader) Status() server.ConfigStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}
