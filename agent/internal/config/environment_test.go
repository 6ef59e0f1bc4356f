package config

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestEnvironment_OverridesFiles(t *testing.T) {
	e := newFixture(t)
	e.variables = map[string]string{
		"FAIRLEAD_TOKEN": "token", "FAIRLEAD_CLOUDDRIVER_GRPC": "of-the-environment:1",
		"FAIRLEAD_PROMETHEUS_ENABLED": "true", "FAIRLEAD_TIMEOUTSECONDS": "7",
		"FAIRLEAD_KUBERNETES_EXECPLUGINS": "a, b", "FAIRLEAD_CLOUDDRIVER_NOPROXY": "",
		// Kubernetes sets this variable for a Service named fairlead-server.
		"FAIRLEAD_SERVER_PORT": "tcp://10.0.0.1:8082",
		"FAIRLEAD_ACCOUNT":     "not-used-because-the-file-lists-accounts",
	}
	c := e.mustLoad("clouddriver: {grpc: 'file:1', noProxy: true}\nkubernetes: {accounts: [{name: a, serviceAccount: true}]}")
	if c.Clouddriver.Address != "of-the-environment:1" || !c.Clouddriver.NoProxy || !c.Prometheus.Enabled ||
		c.Timeout.Seconds() != 7 || c.Server.Port != 8082 ||
		!cmp.Equal(c.Kubernetes.ExecPlugins, []string{"a", "b"}) || len(c.Accounts) != 1 || c.Accounts[0].Name != "a" {
		t.Errorf("%+v", c)
	}
	e.variables["FAIRLEAD_TIMEOUTSECONDS"] = "soon"
	if _, err := e.load("{}"); err == nil || !strings.Contains(err.Error(), "environment FAIRLEAD_") ||
		!strings.Contains(err.Error(), `timeoutSeconds: expected an integer, got "soon"`) {
		t.Error(err)
	}
}

func TestEnvironment_DefinesInClusterAccount(t *testing.T) {
	e := newFixture(t)
	e.variables["FAIRLEAD_ACCOUNT"] = "prod-eu"
	c, err := Load(Options{Root: e.root, Getenv: e.getenv})
	if err != nil || len(c.Accounts) != 1 || c.Accounts[0].Name != "prod-eu" || !c.Accounts[0].ServiceAccount ||
		!c.AccountsGiven {
		t.Errorf("%+v %v", c, err)
	}
	e.variables["FAIRLEAD_ACCOUNT"] = "prod/eu"
	if c, err := Load(Options{Root: e.root, Getenv: e.getenv}); err != nil || len(c.Accounts) != 0 ||
		len(c.Refused) != 1 {
		t.Errorf("%+v %v", c, err)
	}
	e.variables["FAIRLEAD_ACCOUNT"] = "prod"
	if c := e.mustLoad("kubernetes: {accounts: []}"); len(c.Accounts) != 0 {
		t.Errorf("a file that lists no accounts has %v", c.Accounts)
	}
}

func TestLoad_NamesAMisspelledVariableIfItFails(t *testing.T) {
	t.Setenv("FAIRLEAD_TOKN", "hunter2")
	_, err := Load(Options{Root: t.TempDir()})
	if err == nil {
		t.Fatal("loaded a configuration without credentials")
	}
	text := err.Error()
	if !strings.Contains(text, "did you mean FAIRLEAD_TOKEN?") || strings.Contains(text, "hunter2") {
		t.Errorf("got %q, want a suggestion without the value", text)
	}
}

func TestEnvironment_WarnsAboutMisspelledVariables(t *testing.T) {
	t.Setenv("FAIRLEAD_TOKEN", "token")
	for name, value := range map[string]string{
		"FAIRLEAD_CLOUDDRIVER_NO_PROXY": "hunter2", "FAIRLEAD_ACOUNT": "hunter2", "FAIRLEAD_SERVR_PORT": "1",
		// These variables belong to the agent, Kubernetes, the CLI and the tests.
		"FAIRLEAD_ACCOUNT": "a", "FAIRLEAD_PIN": testPin, "FAIRLEAD_TIMEOUTSECONDS": "7",
		"FAIRLEAD_SERVERS_PORT": "tcp://10.0.0.1:1", "FAIRLEAD_SERVICE_PORT": "1", "FAIRLEAD_SERVICE_HOST": "10.0.0.1",
		"FAIRLEAD_BRIDGE": "a", "FAIRLEAD_CA_FILE": "a", "FAIRLEAD_RUN": "a", "FAIRLEAD_CLOUDDRIVER_HOME": "a",
	} {
		t.Setenv(name, value)
	}
	c, err := Load(Options{Root: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}

	got := map[string]string{}
	for _, note := range c.Notes {
		if note.Warning && strings.HasPrefix(note.Key, environmentPrefix) {
			got[note.Key] = strings.TrimPrefix(note.Text, "unknown environment variable; did you mean ")
		}
	}
	want := map[string]string{
		"FAIRLEAD_CLOUDDRIVER_NO_PROXY": "FAIRLEAD_CLOUDDRIVER_NOPROXY?",
		"FAIRLEAD_ACOUNT":               "FAIRLEAD_ACCOUNT?",
		"FAIRLEAD_SERVR_PORT":           "FAIRLEAD_SERVER_PORT?",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestSchema_IsUpToDate(t *testing.T) {
	got, err := Schema()
	if err != nil {
		t.Fatal(err)
	}
	got = append(got, '\n')
	file := filepath.Join("..", "..", "..", "docs", "agent-configuration.schema.json")
	if *update {
		if err := os.WriteFile(file, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("docs/agent-configuration.schema.json is out of date; run go test ./agent/internal/config -update: %v", err)
	}
}

func TestSchema_IncludesDocumentedKeys(t *testing.T) {
	content, err := Schema()
	if err != nil {
		t.Fatal(err)
	}
	var schema map[string]any
	if err := json.Unmarshal(content, &schema); err != nil {
		t.Fatal(err)
	}
	for path := range strings.FieldsSeq(documentedKeys) {
		node := schema
		for name := range strings.SplitSeq(path, ".") {
			if items, ok := node["items"].(map[string]any); ok {
				node = items
			}
			properties, _ := node["properties"].(map[string]any)
			next, ok := properties[name].(map[string]any)
			if !ok {
				for known, p := range properties {
					if strings.EqualFold(known, name) {
						next, ok = p.(map[string]any), true
					}
				}
			}
			if !ok {
				t.Errorf("%s is not in the schema", path)
				break
			}
			node = next
		}
	}
}
