package reload

import (
	"os"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestReload_NamesTheSettingsThatRequireARestart(t *testing.T) {
	_, update := newTestWatcher(t, "")
	for settings, want := range map[string]string{
		"operations: {agentWaitTimeout: 3s}":                   "[operations.agentWaitTimeout]",
		"cache: {checkInterval: 5m}":                           "[cache.checkInterval]", // The default adapts.
		"name: private\nlog.level: warn\nhealth.failAfter: 1m": `"[name log.level]"`,
	} {
		log := update(settings)
		if !strings.HasSuffix(log, " settings="+want+"\n") || strings.Contains(log, "private") {
			t.Errorf("%s: logged %q, want %s", settings, log, want)
		}
	}
}

func TestReload_AppliesTheCircuitBreakerPercent(t *testing.T) {
	w, update := newTestWatcher(t, "")
	log := update("accounts: {circuitBreakerPercent: 5}")
	if got := w.policies.CircuitBreakerPercent(); got != 5 || strings.Contains(log, "restart") {
		t.Errorf("got %d, and logged %q", got, log)
	}
}

func TestDocs_ListTheReloadableSettings(t *testing.T) {
	page, err := os.ReadFile("../../../../../docs/reference/bridge-configuration.md")
	must.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "## Changing policies")
	for _, path := range reloadableSettings {
		if !strings.Contains(section, "`"+path+"`") {
			t.Errorf("the section \"Changing policies\" does not list %s", path)
		}
	}
}
