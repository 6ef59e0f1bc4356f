package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cli/migratecmd"
)

func TestConfigCheck_ReportsProfileSettings(t *testing.T) {
	t.Parallel()
	check := func(content string) (string, error) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "clouddriver-local.yml")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		c := newRootCommand(newOptions(t))
		var out bytes.Buffer
		c.SetOut(&out)
		c.SetErr(&out)
		c.SetArgs([]string{"config", "check", file})
		err := c.Execute()
		return out.String(), err
	}
	out, err := check("armory:\n  kubesvc:\n    cluster: kubernetes\n    cache: {operationWaitMs: 60000, cacheKind: [x]}\n")
	if err == nil || err.Error() != "1 setting is unsupported, unknown, or invalid" {
		t.Error(err)
	}
	for _, want := range []string{"clouddriver-local.yml:3", "obsolete", "operations.agentWaitTimeout",
		"did you mean cache.cacheKinds?"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in\n%s", want, out)
		}
	}
	if out, err := check("kubernetes: {enabled: true}\n"); err != nil ||
		!strings.Contains(out, "no Armory Scale Agent plugin settings found") {
		t.Error(out, err)
	}
}

func TestConfigCheck_RejectsNonProfileFiles(t *testing.T) {
	t.Parallel()
	for name, hint := range map[string]string{"armory-agent.yml": "fairlead-agent config check --config",
		"fairlead-bridge.yml": "--bridge-config"} {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte("kubernetes: {acounts: []}\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		c := newRootCommand(newOptions(t))
		c.SetOut(&bytes.Buffer{})
		c.SetErr(&bytes.Buffer{})
		c.SetArgs([]string{"config", "check", file})
		if err := c.Execute(); err == nil || !strings.Contains(err.Error(), hint) ||
			!strings.Contains(err.Error(), file) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestConfigCheck_ValidatesBridgeConfigWithoutEnv(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		content, fails string
		lines          []string
	}{
		"valid": {"cache: {policies: [{accounts: ['*'], kinds: [pods, cm, lease, Foo.example.com]}]}", "",
			[]string{"  ok", "FAIRLEAD_KEY_FILE, FAIRLEAD_DATABASE_DSN"}},
		"misspelled kind": {"cache: {policies: [{accounts: ['*'], kinds: [configMapp]}]}", "",
			[]string{"did you mean configMap?", "FAIRLEAD_KEY_FILE"}},
		"two mistakes": {"log: {level: loud, format: xml}", "2 settings are unsupported, unknown, or invalid",
			[]string{"log.level", "log.format", "FAIRLEAD_KEY_FILE"}},
		"misspelled key": {"cahce: {}", "1 setting is unsupported, unknown, or invalid", []string{"did you mean cache?"}},
	} {
		file := filepath.Join(t.TempDir(), "fairlead-bridge.yml")
		if err := os.WriteFile(file, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		check := newRootCommand(newOptions(t))
		check.SetOut(&out)
		check.SetErr(&out)
		check.SetArgs([]string{"config", "check", "--bridge-config", file})
		if err := check.Execute(); (err == nil) != (c.fails == "") || err != nil && err.Error() != c.fails {
			t.Errorf("%s: %v, want %q", name, err, c.fails)
		}
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		if !slices.EqualFunc(lines, c.lines, strings.Contains) {
			t.Errorf("%s: want a line for each of %q in\n%s", name, c.lines, &out)
		}
	}
}

func TestReadProfile_SupportsSpinnakerService(t *testing.T) {
	t.Parallel()
	const head = "kind: SpinnakerService\nspec:\n  spinnakerConfig:\n"
	const text = "        kubernetes: {accounts: [{name: own}]}\n        kubesvc: {cache: {operationWaitMs: 1}}\n"
	for name, content := range map[string]string{
		"as a section":      head + "    profiles:\n      clouddriver:\n" + text,
		"as a text":         head + "    profiles:\n      clouddriver: |\n" + text,
		"split Clouddriver": head + "    profiles:\n      clouddriver-rw:\n" + text,
		"global profile":    head + "    profiles:\n      spinnaker:\n" + text,
		"files section":     head + "    files:\n      profiles__clouddriver-local.yml: |\n" + text,
		"in kubectl's list": "items:\n- spec:\n   spinnakerConfig:\n    profiles:\n      clouddriver:\n" + text,
	} {
		file := filepath.Join(t.TempDir(), "spinsvc.yml")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		names, found, err := migratecmd.ReadProfile(file)
		if err != nil || len(names) != 1 || len(found) != 1 || found[0].GetCheck() != file+":7 cache.operationWaitMs" {
			t.Errorf("%s: %v, %v, %v", name, names, found, err)
		}
		if out, code := runCLI(t, "config check "+file); code != 0 ||
			!strings.Contains(out, "operations.agentWaitTimeout") {
			t.Errorf("%s: exit code %d\n%s", name, code, out)
		}
	}
}

func TestConfigCheck_PrintsHealthRulesForArmorySettings(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "clouddriver-local.yml")
	const profile = `armory.k8s-custom-resource-status.kind:
- {name: Queue.example.com, status: {stable: {fields: [status.phase: Up]}}}`
	if err := os.WriteFile(file, []byte(profile), 0o600); err != nil {
		t.Fatal(err)
	}
	c := newRootCommand(newOptions(t))
	var out bytes.Buffer
	c.SetOut(&out)
	c.SetArgs([]string{"config", "check", file})
	const want = `
health:
  rules:
  - apiGroup: "example.com"
    kind: "Queue"
    healthy: "status.?phase == optional.of('Up')"
`
	if err := c.Execute(); err != nil || !strings.HasSuffix(out.String(), want) ||
		!strings.Contains(out.String(), "health.rules[].healthy") {
		t.Errorf("got %v and\n%s", err, &out)
	}
}
