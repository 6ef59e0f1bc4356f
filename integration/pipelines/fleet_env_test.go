package pipelines

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// labelAccounts restarts the agents with the label "region" on their accounts. Only the second cluster is in "eu".
// Other tests ignore labels, so the labels remain after the test.
func (s *suite) labelAccounts(t *testing.T) {
	t.Helper()
	for n, region := range []string{canary: "us", second: "eu", third: "ap"} {
		content, err := os.ReadFile(s.env.Agents[n].Config)
		must.NoError(t, err)
		config := object{}
		must.NoError(t, yaml.Unmarshal(content, &config))
		account := config.at("kubernetes")["accounts"].([]any)[0].(object)
		if account["labels"] != nil {
			continue
		}
		account["labels"] = object{"region": region}
		content, err = yaml.Marshal(config)
		must.NoError(t, err)
		must.NoError(t, os.WriteFile(s.env.Agents[n].Config, content, 0o600))
		must.NoError(t, s.env.Restart(t.Context(), "agent", n, false))
	}
}

// useOwnGroup switches the case to a new group of all clusters, and waits until the user can use that group. A group's
// last deployed state and latest rollout then belong to this case alone.
func (c *testCase) useOwnGroup(settings object) {
	c.t.Helper()
	must.NoError(c.t, c.setOwnGroup(settings))
	c.account = c.namespace
	must.NoError(c.t, orca.AwaitAccess(c.ctx, c.clouddriver, application, c.account))
}

// setOwnGroup creates or replaces the group that is named after the namespace of the case.
func (c *testCase) setOwnGroup(settings object) error {
	definition, err := json.Marshal(object{
		"name": c.namespace, "accounts": c.accounts(canary, second, third), "settle": "9m", "waves": wavesWithoutSoak(),
	}.with(settings))
	if err != nil {
		return err
	}
	_, err = c.admin.SetGroup(c.ctx, connect.NewRequest(&adminv1.SetGroupRequest{Definition: string(definition)}))
	return err
}

func (c *testCase) accounts(clusters ...int) (names []string) {
	for _, n := range clusters {
		names = append(names, c.clusters[n].account)
	}
	return names
}

// runCLI runs the fairlead CLI, asserts its exit code, and returns its standard output and standard error.
func (c *testCase) runCLI(wantExitCode int, arguments ...string) string {
	c.t.Helper()
	bridge := c.env.Bridges[0]
	command := exec.CommandContext(c.ctx, testenv.Program(c.t, testenv.CLIProgram),
		append([]string{"--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile}, arguments...)...)
	output, err := command.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		must.NoError(c.t, err)
	}
	c.t.Logf("$ fairlead %s\n%s", strings.Join(arguments, " "), output)
	if code := command.ProcessState.ExitCode(); code != wantExitCode {
		c.t.Errorf("fairlead %s: got exit code %d, want %d", strings.Join(arguments, " "), code, wantExitCode)
	}
	return string(output)
}

// runKubectl runs kubectl directly against the namespace of the case in cluster n.
func (c *testCase) runKubectl(n int, arguments ...string) {
	c.t.Helper()
	output, err := exec.CommandContext(c.ctx, c.env.Kubectl, append([]string{
		"--kubeconfig", c.env.Clusters[n].Kubeconfig, "--cache-dir", c.t.TempDir(), "--namespace", c.namespace,
	}, arguments...)...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("kubectl %s: %v: %s", strings.Join(arguments, " "), err, output)
	}
}

// writeManifests writes manifests to a temporary YAML file and returns its path.
func (c *testCase) writeManifests(manifests ...object) string {
	c.t.Helper()
	var documents [][]byte
	for _, manifest := range manifests {
		document, err := yaml.Marshal(manifest)
		must.NoError(c.t, err)
		documents = append(documents, document)
	}
	path := filepath.Join(c.t.TempDir(), "manifests.yaml")
	must.NoError(c.t, os.WriteFile(path, bytes.Join(documents, []byte("---\n")), 0o600))
	return path
}

// expectMatches asserts that text matches every regular expression.
func (c *testCase) expectMatches(what, text string, patterns ...string) {
	c.t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(text) {
			c.t.Errorf("%s does not match %q:\n%s", what, pattern, text)
		}
	}
}

func (s *suite) openDatabase(t *testing.T) *sql.DB {
	db, err := testenv.OpenDatabase(s.env.MySQL.DSN)
	must.NoError(t, err)
	t.Cleanup(func() { must.NoError(t, db.Close()) })
	return db
}
