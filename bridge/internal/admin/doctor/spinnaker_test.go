package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
)

// runProfileCheck returns the finding of one check for a Clouddriver profile.
func runProfileCheck(t *testing.T, check, profile string) Finding {
	t.Helper()
	p, err := ReadProfile("clouddriver.yml", []byte(profile))
	if err != nil {
		t.Fatal(err)
	}
	c := &config.Config{}
	c.Accounts.Dynamic.Scan.Stored = []string{"*"}
	for _, f := range Run(t.Context(), &Target{Config: c, Profiles: []Profile{p}}) {
		if f.Check == check {
			return f
		}
	}
	t.Fatal("no such check:", check)
	return Finding{}
}

func TestConfigFile_FailsIfReloadFailed(t *testing.T) {
	// The path in the bridge's pod does not exist where the user runs the command.
	const want = "fairlead config check --bridge-config bridge.yml"
	target := &Target{Config: &config.Config{File: "/etc/fairlead-bridge/bridge.yml"}, ConfigReloadFailed: true}
	for _, f := range Run(t.Context(), target) {
		if f.Check == "configuration-file" && f.Level == Fault && f.Command == want {
			return
		}
	}
	t.Errorf("no error with the command %q", want)
}

func TestConfigFile_WarnsIfMissing(t *testing.T) {
	file := filepath.Join(t.TempDir(), "fairlead-bridge.yml")
	level := func(name string) Level {
		for _, f := range Run(t.Context(), &Target{Config: &config.Config{File: name}}) {
			if f.Check == "configuration-file" {
				return f.Level
			}
		}
		return ""
	}
	if got := level(file); got != Warning {
		t.Errorf("without the file: %s", got)
	}
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := level(file); got != OK {
		t.Errorf("with the file: %s", got)
	}
	if got := level(""); got != Skipped {
		t.Errorf("without a configured file: %s", got)
	}
}

func TestProfileChecks_ApplyClouddriverDefaults(t *testing.T) {
	for _, c := range []struct {
		check, profile string
		level          Level
		text           string
	}{
		{"clouddriver-account-storage", "account.storage: {enabled: true, kubernetes.enabled: true}", OK, ""},
		{"clouddriver-account-storage", "", Warning, "disabled by default before 2026.3"},
		{"clouddriver-account-storage", "account.storage.enabled: true", Warning,
			"does not set account.storage.kubernetes.enabled ("},
		{"clouddriver-account-storage", "account.storage.enabled: false", Fault, `account.storage.enabled is "false"`},
		{"clouddriver-fiat", "services.fiat: {enabled: true, baseUrl: 'http://fiat:7003'}", Warning,
			"users are denied access to a new account"},
		{"clouddriver-fiat", "services.fiat.enabled: false", Skipped, "Clouddriver does not use Fiat"},
		{"clouddriver-fiat", "", Skipped, "--profile spinnaker.yml"},
		{"clouddriver-fiat", "services.fiat.enabled: ${fiat.enabled:false}", Skipped, "--profile spinnaker.yml"},
		{"clouddriver-name-lengths", "sql.constraints: {maxTableNameLength: 64, maxIdLength: 352}", OK, ""},
		{"clouddriver-name-lengths", "sql.constraints.max-agent-length: 255", Fault,
			"sql.constraints.maxAgentLength is 255"},
		{"clouddriver-name-lengths", "sql.constraints.maxAgentLength: 255\n---\nsql.constraints.maxAgentLength: 127",
			OK, ""},
	} {
		if f := runProfileCheck(t, c.check, c.profile); f.Level != c.level || !strings.Contains(f.Text, c.text) {
			t.Errorf("%s, %s: %+v", c.check, c.profile, f)
		}
	}
}

func TestRetries_RejectsWordingOfUnknownOutcomes(t *testing.T) {
	for message, want := range map[string]Level{
		"outcome unknown":                     Fault,
		"the cluster may have been changed":   Fault,
		"check the resource before you retry": Fault,
		"TLS handshake timeout":               OK,
	} {
		profile := "kubernetes.jobExecutor.retries: {enabled: true, retryableErrorMessages: [" + message + "]}"
		if f := runProfileCheck(t, "clouddriver-retries", profile); f.Level != want {
			t.Errorf("%q: got %+v, want level %s", message, f, want)
		}
	}
}
