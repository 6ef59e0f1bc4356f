package regressions

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // the driver
	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// gkeAccount has 75 characters, and the form in which gcloud names a context.
	gkeAccount = "gke_np-warehouse-shared-acme_us-east1_warehouse-shared-k8s-np-us-east1-blue"
	// oddAccount has characters that mean something in cache keys, URLs and shells.
	oddAccount = "ops@eks:zürich+1=(it's #2)"
	// Clouddriver shortens the caching agent names of longAccount and dynamicAccount to the same prefix.
	longAccount    = gkeAccount + "_" + gkeAccount + "_a"
	dynamicAccount = gkeAccount + "_" + gkeAccount + "_b é"
	longGroup      = "all of " + gkeAccount + "_" + gkeAccount
)

// namesFixture is a real Clouddriver whose agent serves one cluster under several account names.
type namesFixture struct {
	*testenv.Env

	db  *sql.DB
	cli string
}

func TestAccountNames_WorkAsInClouddriver(t *testing.T) {
	for _, version := range testenv.AvailableVersions(t) {
		t.Run(version, func(t *testing.T) { testAccountNames(t, startNamesFixture(t, version)) })
	}
}

func testAccountNames(t *testing.T, f *namesFixture) {
	accounts := []string{gkeAccount, oddAccount, longAccount, dynamicAccount}
	apps := map[string]*scenario.Application{}
	for i, account := range accounts {
		apps[account] = f.deployApplication(t, account, fmt.Sprint("names", i))
	}
	expectViews := func(t *testing.T, accounts ...string) {
		t.Helper()
		for _, account := range accounts {
			if _, _, err := apps[account].AwaitViews(must.Context(t, time.Minute), scenario.Running(1)); err != nil {
				t.Errorf("account %q: %v", account, err)
			}
		}
	}

	t.Run("views, manifests and history", func(t *testing.T) {
		expectViews(t, accounts...)
		for account, app := range apps {
			var manifest struct{ Account string }
			must.NoError(t, f.REST().Get(t.Context(), manifestPath(account, app), &manifest))
			if manifest.Account != account {
				t.Errorf("the manifest of account %q belongs to %q", account, manifest.Account)
			}
			f.awaitOutput(t, app.App+"-web", "operations", "list", "--changes", "--account", account)
			f.awaitOutput(t, "Healthy", "account", "show", account)
		}
	})
	t.Run("Clouddriver rejects the excluded characters in paths", func(t *testing.T) {
		for _, character := range `/\%;` {
			err := f.REST().Get(t.Context(), manifestPath("a"+string(character)+"b", apps[gkeAccount]), new(any))
			// Clouddriver 1.38 reports a rejection by its HTTP firewall with status 500.
			var status *testenv.StatusError
			if !errors.As(err, &status) ||
				status.Code != http.StatusBadRequest && !strings.Contains(status.Body, "RequestRejectedException") {
				t.Errorf("%q: got %v, want HTTP 400 or a rejection by the HTTP firewall", character, err)
			}
		}
	})
	t.Run("Clouddriver's cleanup keeps the rows", func(t *testing.T) { f.testCleanup(t); expectViews(t, accounts...) })
	t.Run("a freeze blocks only its account", func(t *testing.T) {
		f.runCLI(t, "freeze", longAccount, oddAccount, "--for", "1h", "--reason", "inventory")
		for account, app := range apps {
			_, err := app.Deploy(must.Context(t, time.Minute), app.Manifests(1, "one")...)
			frozen := account == longAccount || account == oddAccount
			if (err != nil) != frozen || frozen && !strings.Contains(err.Error(), "inventory") {
				t.Errorf("account %q: got %v, want frozen: %t", account, err, frozen)
			}
		}
		f.runCLI(t, "unfreeze", longAccount, oddAccount)
	})
	t.Run("a group deploys to its members", func(t *testing.T) {
		f.runCLI(t, "group", "set", longGroup, "--accounts", "ops@eks:zürich+1=(it's *,"+longAccount)
		app := f.deployApplication(t, longGroup, "namesgroup")
		for _, member := range []string{oddAccount, longAccount} {
			f.awaitOutput(t, app.App+"-web", "operations", "list", "--changes", "--account", member)
		}
		f.runCLI(t, "group", "delete", longGroup)
	})
	t.Run("a deleted account leaves no rows, and keeps those of a similar name", func(t *testing.T) {
		f.runCLI(t, "account", "remove", dynamicAccount, "--yes")
		must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(ctx context.Context) error {
			var left int
			err := f.db.QueryRowContext(ctx, `SELECT (SELECT COUNT(*) FROM cats_v1_pod WHERE LOCATE(?, id)) +
 (SELECT COUNT(*) FROM cats_v1_applications_rel WHERE LOCATE(?, rel_id))`, dynamicAccount, dynamicAccount).Scan(&left)
			if err == nil && left > 0 {
				err = fmt.Errorf("%d rows and links are left", left)
			}
			return err
		}))
		expectViews(t, longAccount)
	})
}

func startNamesFixture(t *testing.T, version string) *namesFixture {
	t.Helper()
	f := &namesFixture{cli: testenv.Program(t, testenv.CLIProgram)}
	f.Env = testenv.UpForTest(t, testenv.Options{Clouddriver: version, Cluster: testenv.EmbeddedCluster,
		WithoutKubectl: true,
		Configure: func(config map[string]any) {
			config["sql"].(map[string]any)["unknown-agent-cleanup-agent"] = map[string]any{"enabled": true,
				"minRecordAgeSeconds": 0}
		}})
	var err error
	f.db, err = sql.Open("mysql", f.MySQL.DSN)
	must.NoError(t, err)
	t.Cleanup(func() { _ = f.db.Close() })

	var config map[string]any
	content, err := os.ReadFile(f.Agents[0].Config)
	must.NoError(t, err)
	must.NoError(t, yaml.Unmarshal(content, &config))
	kubernetes := config["kubernetes"].(map[string]any)
	var accounts []any
	for _, name := range []string{gkeAccount, oddAccount, longAccount} {
		account := maps.Clone(kubernetes["accounts"].([]any)[0].(map[string]any))
		account["name"] = name
		accounts = append(accounts, account)
	}
	kubernetes["accounts"] = accounts
	content, err = yaml.Marshal(config)
	must.NoError(t, err)

	ctx := must.Context(t, 2*time.Minute)
	must.NoError(t, f.Stop(ctx, "agent", 0, false))
	must.NoError(t, os.WriteFile(f.Agents[0].Config, content, 0o600))
	created := f.runCLI(t, "token", "create", "--accounts", "gke_*,"+oddAccount, "-o", "yaml")
	var token struct{ Token string }
	must.NoError(t, yaml.Unmarshal([]byte(created), &token))
	must.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(f.Agents[0].Config), "token"), []byte(token.Token), 0o600))
	must.NoError(t, f.Start(ctx, "agent", 0))
	f.runCLI(t, "account", "add", dynamicAccount, "--kubeconfig", f.Clusters[0].Kubeconfig, "--wait", "90s")
	return f
}

// runCLI runs a command that must succeed, and returns its standard output.
func (f *namesFixture) runCLI(t *testing.T, arguments ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(must.Context(t, 2*time.Minute), f.cli,
		append([]string{"--bridge", f.Bridges[0].Admin, "--token-file", f.Bridges[0].AdminTokenFile}, arguments...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("fairlead %q: %v\n%s%s", arguments, err, out, &stderr)
	}
	return string(out)
}

// awaitOutput repeats a command until its output contains want.
func (f *namesFixture) awaitOutput(t *testing.T, want string, arguments ...string) {
	t.Helper()
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(context.Context) error {
		if out := f.runCLI(t, arguments...); !strings.Contains(out, want) {
			return fmt.Errorf("fairlead %q does not print %q:\n%s", arguments, want, out)
		}
		return nil
	}))
}

// deployApplication waits until Clouddriver lists an account, and deploys the sample application to it.
func (f *namesFixture) deployApplication(t *testing.T, account, name string) *scenario.Application {
	t.Helper()
	ctx := must.Context(t, 3*time.Minute)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		listed, err := f.REST().Accounts(ctx)
		if err == nil && !slices.Contains(listed, account) {
			err = fmt.Errorf("account %q is missing from %q", account, listed)
		}
		return err
	}))
	kube, err := f.Kube(0)
	must.NoError(t, err)
	app := &scenario.Application{REST: f.REST(), Kube: kube, Account: account, App: name, Namespace: name}
	must.NoError(t, app.EnsureNamespace(ctx))
	_, err = app.Deploy(ctx, app.Manifests(1, "one")...)
	must.NoError(t, err)
	return app
}

func manifestPath(account string, app *scenario.Application) string {
	return "/manifests/" + url.PathEscape(account) + "/" + app.Namespace + "/deployment%20" + app.App + "-web"
}

// testCleanup lets Clouddriver's cleanup of unknown caching agents run twice, so that one run is complete. Triggers
// record what it deletes, because the bridge would restore missing rows.
func (f *namesFixture) testCleanup(t *testing.T) {
	ctx := must.Context(t, 3*time.Minute)
	execute := func(query string, args ...any) {
		_, err := f.db.ExecContext(ctx, query, args...)
		must.NoError(t, err)
	}
	execute("CREATE TABLE deletions (agent varchar(500), who varchar(200)) CHARACTER SET utf8mb4")
	for _, kind := range []string{"applications", "clusters", "deployment", "replicaSet", "pod", "service"} {
		for table, column := range map[string]string{"cats_v1_" + kind: "agent", "cats_v1_" + kind +
			"_rel": "rel_agent"} {
			execute(fmt.Sprintf("CREATE TRIGGER deletions_of_%s AFTER DELETE ON %[1]s FOR EACH ROW "+
				"INSERT INTO deletions VALUES (OLD.%s, USER())", table, column))
		}
	}
	const orphanAgent = "ghost/KubernetesCoreCachingAgent[1/1]"
	for range 2 {
		execute("INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES "+
			"('kubernetes.v2:infrastructure:pod:ghost:nowhere:ghost', ?, '', '{}', 1)", orphanAgent)
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			var left int
			err := f.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM cats_v1_pod WHERE agent = ?", orphanAgent).Scan(&left)
			if err != nil || left == 0 {
				return err
			}
			// Without its lock, the cleanup does not wait two minutes for the next run.
			execute("DELETE FROM cats_agent_locks WHERE agent_name LIKE '%UnknownAgentCleanup%'")
			return errors.New("the cleanup has not deleted the orphaned row")
		}))
	}
	var deleted string
	must.NoError(t, f.db.QueryRowContext(ctx,
		"SELECT COALESCE(GROUP_CONCAT(DISTINCT agent), '') FROM deletions WHERE who LIKE 'clouddriver@%'").Scan(&deleted))
	if deleted != orphanAgent {
		t.Errorf("Clouddriver deleted the rows of %s, want only %s", deleted, orphanAgent)
	}
}
