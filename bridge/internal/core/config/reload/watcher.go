package reload

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/wake"
)

// pollInterval is how often the configuration file is read. A change applies only after two reads return the same
// content, so that a partially written file is ignored.
const pollInterval = 2 * time.Second

// reloadableSettings lists the settings that take effect without a restart, through Policies or Watcher.loadRules.
var reloadableSettings = []string{
	"cache.policies", "accounts.policies", "accounts.groups", "accounts.circuitBreakerPercent",
	"health.failAfter", "health.rules",
	"agents.certificates", "agents.serviceAccounts", "agents.tls.clientCaFile", "agents.tls.clientCrlFile",
}

// Watcher polls the configuration file and updates Policies.
type Watcher struct {
	cfg         *config.Config
	policies    *Policies
	onChange    func()
	log         *slog.Logger
	fileInvalid atomic.Bool
	// loadRules applies the identity rules of agents, or changes nothing and returns an error.
	loadRules func(*config.Config) error
	// lastError is the last logged error, so that retries do not repeat it.
	lastError string
}

// NewWatcher returns a watcher for the file that cfg was loaded from. It calls onChange after each policy update.
func NewWatcher(cfg *config.Config, policies *Policies, loadRules func(*config.Config) error, onChange func(),
	log *slog.Logger) *Watcher {
	return &Watcher{cfg: cfg, policies: policies, loadRules: loadRules, onChange: onChange, log: log}
}

// IsInvalid reports whether the last reload rejected the file.
func (w *Watcher) IsInvalid() bool { return w.fileInvalid.Load() }

// Run polls the file and reloads the policies and the identity rules of agents until ctx is done.
func (w *Watcher) Run(ctx context.Context) error {
	w.logWarnings(w.cfg)
	if w.cfg.File == "" {
		return nil
	}
	read := func() string {
		content, err := textfile.ReadBytes(w.cfg.File)
		if err != nil {
			return "error: " + err.Error()
		}
		return string(content)
	}
	// Start with a value that matches no file content, so that the file is always reloaded once. It may have changed
	// since the bridge loaded it.
	applied := "error: not read yet"
	previous := read()
	for range wake.Every(ctx, pollInterval) {
		current := read()
		stable := current == previous
		// Retry an invalid file, because it may refer to a file that Kubernetes has not mounted yet.
		if previous = current; stable && (current != applied || w.IsInvalid()) {
			applied = current
			w.reload()
		}
	}
	return nil
}

// reload applies the file's policies and identity rules, unless the file is invalid.
func (w *Watcher) reload() {
	cfg, err := config.Load(w.cfg.File, os.LookupEnv)
	if err == nil {
		err = w.loadRules(cfg)
	}
	w.fileInvalid.Store(err != nil)
	if err != nil {
		if err.Error() != w.lastError {
			w.lastError = err.Error()
			w.log.Error("invalid configuration; keeping the previous configuration", "file", w.cfg.File,
				"error", err.Error())
		}
		return
	}
	w.lastError = ""
	if next := newPolicySet(cfg); !next.equal(w.policies.current.Load()) {
		w.policies.current.Store(next)
		w.log.Info("account policies reloaded", "file", w.cfg.File)
		w.logWarnings(cfg)
		w.onChange()
	} else if cfg.FailAfterOverridden && !w.cfg.FailAfterOverridden {
		w.logWarnings(cfg)
	}
	needRestart := slices.DeleteFunc(config.ChangedSettings(w.cfg, cfg), func(path string) bool {
		return slices.Contains(reloadableSettings, path)
	})
	if len(needRestart) > 0 {
		w.log.Warn("some configuration changes require a bridge restart", "file", w.cfg.File, "settings", needRestart)
	}
}

func (w *Watcher) logWarnings(cfg *config.Config) {
	for _, warning := range cfg.Doubts() {
		w.log.Warn("possible typo in the configuration", "detail", warning)
	}
}
