package config

import (
	"strings"
	"testing"
)

func TestExplainIgnoredVariable_FindsNearMisses(t *testing.T) {
	for name, want := range map[string]string{
		"FAIRLEAD_ACCOUNTS_CIRCUIT_BREAKER_PRECENT": "FAIRLEAD_ACCOUNTS_CIRCUIT_BREAKER_PERCENT",
		"FAIRLEAD_DATABASE_PASSWORDFILE":            "FAIRLEAD_DATABASE_PASSWORD_FILE",
		"FAIRLEAD_DATABASE_PASSWORD":                "FAIRLEAD_DATABASE_PASSWORD_FILE",
		"FAIRLEAD_ACCOUNTS_CIRCUIT_BREAKER":         "FAIRLEAD_ACCOUNTS_CIRCUIT_BREAKER_PERCENT",
		"FAIRLEAD_log_level":                        "FAIRLEAD_LOG_LEVEL",
		"FAIRLEAD_CONFG":                            FileVariable,
	} {
		if got := ExplainIgnoredVariable(name); !strings.HasSuffix(got, "did you mean "+want+"?") {
			t.Errorf("%s: got %q, want %s", name, got, want)
		}
	}
}

func TestVariableWarnings_IgnoreIntendedVariables(t *testing.T) {
	environ := []string{FileVariable, "PATH",
		// The CLI, the agent and the tests read these variables.
		"FAIRLEAD_BRIDGE", "FAIRLEAD_BRIDGE_CONTEXT", "FAIRLEAD_BRIDGE_KUBECONFIG", "FAIRLEAD_BRIDGE_NAMESPACE",
		"FAIRLEAD_CA_FILE", "FAIRLEAD_CONFIG_DIR", "FAIRLEAD_PIN", "FAIRLEAD_TOKEN", "FAIRLEAD_ACCOUNT",
		"FAIRLEAD_CACHE", "FAIRLEAD_DECK_HOME", "FAIRLEAD_FIAT_HOME", "FAIRLEAD_TEST_DATABASE"}
	for _, k := range keys {
		environ = append(environ, k.Environment())
	}
	// Kubernetes sets these variables for each Service.
	for _, service := range []string{"", "_BRIDGE", "_GRPC", "_ADMIN", "_AGENTS", "_DATABASE", "_METRICS", "_LOG"} {
		for _, suffix := range []string{"_SERVICE_HOST", "_SERVICE_PORT", "_SERVICE_PORT_GRPC", "_PORT",
			"_PORT_9091_TCP", "_PORT_9091_TCP_ADDR"} {
			environ = append(environ, "FAIRLEAD"+service+suffix)
		}
	}
	if warnings := VariableWarnings(environ); len(warnings) > 0 {
		t.Errorf("got %q", warnings)
	}
}

func TestExplainIgnoredVariable_NamesUnknownSettings(t *testing.T) {
	for _, name := range []string{"FAIRLEAD_ACCOUNTS_GROUP_BRAKE", "FAIRLEAD_PLUGIN_OUTLIVE", "FAIRLEAD_AGENTS_OWN"} {
		if got := ExplainIgnoredVariable(name); !strings.Contains(got, name) {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
