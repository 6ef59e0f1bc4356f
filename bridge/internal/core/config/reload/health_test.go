package reload

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// newTestWatcher returns a watcher for a file with the given settings, and a function that replaces the settings and
// reloads the file. That function returns what the reload logged.
func newTestWatcher(t *testing.T, settings string) (w *Watcher, update func(settings string) string) {
	t.Helper()
	const required = "keyFile: /k\ndatabase.dsn: u@tcp(h)/d\nplugin.secretFile: /s\nadmin.tokenFile: /t\n"
	file := filepath.Join(t.TempDir(), "bridge.yml")
	must.NoError(t, os.WriteFile(file, []byte(required+settings), 0o600))
	cfg, err := config.Load(file, os.LookupEnv)
	must.NoError(t, err)
	var log bytes.Buffer
	w = NewWatcher(cfg, NewPolicies(cfg), func(*config.Config) error { return nil }, func() {},
		slog.New(slog.NewTextHandler(&log, nil)))
	return w, func(settings string) string {
		log.Reset()
		must.NoError(t, os.WriteFile(file, []byte(required+settings), 0o600))
		w.reload()
		return log.String()
	}
}

func TestHealth_AccountPolicyOverridesTheDefault(t *testing.T) {
	w, _ := newTestWatcher(t, `
health: {failAfter: 5m}
accounts.policies:
- {accounts: [prod], health: {failAfter: 0s}}
- {accounts: [dev], health: {logLines: 20}}`)
	if got := w.policies.Health("prod"); got.FailAfter != 0 || got.FailAfterSettingName == "" || got.MaxLogLines != 0 {
		t.Errorf("prod: %+v", got)
	}
	if got := w.policies.Health("dev"); got.FailAfter != 5*time.Minute || got.MaxLogLines != 20 {
		t.Errorf("dev: %+v", got)
	}
}

func TestReload_AppliesOnlyValidHealthChanges(t *testing.T) {
	settings := func(healthy string) string {
		return "health.rules: [{apiGroup: example.com, kind: Queue, healthy: " + healthy + "}]"
	}
	w, update := newTestWatcher(t, settings("status.up"))
	state := func() health.State {
		return w.policies.Health("prod").Assess(map[string]any{"apiVersion": "example.com/v1", "kind": "Queue",
			"status": map[string]any{"up": false, "ready": true}}, nil).State
	}
	if log := update(settings("status.up")); log != "" || state() != health.Progressing {
		t.Errorf("unchanged file: %s, logged %q", state(), log)
	}
	if log := update(settings("status.ready")); strings.Contains(log, "restart") || state() != health.Healthy {
		t.Errorf("changed expression: %s, logged %q", state(), log)
	}
	if log := update(settings("status.")); !w.IsInvalid() || state() != health.Healthy {
		t.Errorf("invalid expression: %s, logged %q", state(), log)
	}
}

func TestReload_WarnsIfTheEnvironmentOverridesFailAfter(t *testing.T) {
	t.Setenv("FAIRLEAD_HEALTH_FAIL_AFTER", "5m")
	_, update := newTestWatcher(t, "")
	if log := update("health: {failAfter: 1m}"); !strings.Contains(log, "FAIRLEAD_HEALTH_FAIL_AFTER") {
		t.Errorf("logged %q", log)
	}
}
