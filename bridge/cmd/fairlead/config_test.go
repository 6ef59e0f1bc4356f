package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestConfigCheckGoesThroughAProfile(t *testing.T) {
	check := func(content string) (string, error) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "clouddriver-local.yml")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		c := command()
		var out bytes.Buffer
		c.SetOut(&out)
		c.SetErr(&out)
		c.SetArgs([]string{"config", "check", file})
		err := c.Execute()
		return out.String(), err
	}
	out, err := check("armory:\n  kubesvc:\n    cluster: kubernetes\n    cache: {operationWaitMs: 60000, cacheKind: [x]}\n")
	if err == nil || err.Error() != "1 setting is refused, unknown or wrong" {
		t.Error(err)
	}
	for _, want := range []string{"clouddriver-local.yml:3", "obsolete", "operations.absentWait",
		"did you mean cache.cacheKinds?"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in\n%s", want, out)
		}
	}
	if out, err := check("kubernetes: {enabled: true}\n"); err != nil ||
		!strings.Contains(out, "no setting of the Armory Scale Agent's plugin") {
		t.Error(out, err)
	}
}

func TestConfigCheckTakesNoOtherFileForAProfile(t *testing.T) {
	for name, way := range map[string]string{"armory-agent.yml": "fairlead-agent config check --config",
		"fairlead-bridge.yml": "--bridge-config"} {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte("kubernetes: {acounts: []}\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		c := command()
		c.SetOut(&bytes.Buffer{})
		c.SetErr(&bytes.Buffer{})
		c.SetArgs([]string{"config", "check", file})
		if err := c.Execute(); err == nil || !strings.Contains(err.Error(), way) ||
			!strings.Contains(err.Error(), file) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestConfigCheckTakesABridgesFileWithoutTheVariablesOfItsContainer(t *testing.T) {
	for name, c := range map[string]struct {
		content, fails string
		lines          []string
	}{
		"as installs have it": {"cache: {policies: [{accounts: ['*'], kinds: [pods, cm, lease, Foo.example.com]}]}", "",
			[]string{"fine", "FAIRLEAD_KEY_FILE, FAIRLEAD_DATABASE_DSN"}},
		"a misspelt kind": {"cache: {policies: [{accounts: ['*'], kinds: [configMapp]}]}", "",
			[]string{"did you mean configMap?", "FAIRLEAD_KEY_FILE"}},
		"two mistakes": {"log: {level: loud, format: xml}", "2 settings are refused, unknown or wrong",
			[]string{"log.level", "log.format", "FAIRLEAD_KEY_FILE"}},
		"a misspelt key": {"cahce: {}", "1 setting is refused, unknown or wrong", []string{"did you mean cache?"}},
	} {
		file := filepath.Join(t.TempDir(), "fairlead-bridge.yml")
		if err := os.WriteFile(file, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		check := command()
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
