package regressions

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // The tests read Clouddriver's tables.

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// listingFixture is a real API server, two bridges, and an agent that is connected to the first bridge.
type listingFixture struct {
	t       *testing.T
	env     *testenv.Env
	db      *sql.DB
	cli     string
	account string
}

// startListingFixture starts the environment. settings are added to the agent's account, and kinds replaces the default
// kinds unless it is empty.
func startListingFixture(t *testing.T, settings map[string]any, kinds ...string) *listingFixture {
	t.Helper()
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, Bridges: 2,
		ConfigureBridge: func(config map[string]any) {
			if len(kinds) > 0 {
				config["cache"] = map[string]any{"policies": []any{map[string]any{"accounts": []string{"*"},
					"kinds": kinds}}}
			}
		},
		ConfigureAgent: func(config map[string]any) {
			account := config["kubernetes"].(map[string]any)["accounts"].([]any)[0].(map[string]any)
			for key, value := range settings {
				account[key] = value
			}
		},
	})
	db, err := sql.Open("mysql", env.MySQL.DSN)
	must.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	return &listingFixture{t: t, env: env, db: db, cli: testenv.Program(t, testenv.CLIProgram),
		account: env.Clusters[0].Account}
}

func (f *listingFixture) run(stdin, program string, arguments ...string) (string, error) {
	command := exec.CommandContext(must.Context(f.t, time.Minute), program, arguments...)
	command.Stdin = strings.NewReader(stdin)
	out, err := command.CombinedOutput()
	return string(out), err
}

// kubectl runs kubectl as the cluster's administrator.
func (f *listingFixture) kubectl(stdin string, arguments ...string) {
	f.t.Helper()
	arguments = append([]string{"--kubeconfig", f.env.Clusters[0].Kubeconfig, "--cache-dir", f.t.TempDir()},
		arguments...)
	if out, err := f.run(stdin, f.env.Kubectl, arguments...); err != nil {
		f.t.Fatalf("kubectl %s: %v\n%s", arguments, err, out)
	}
}

// fairlead runs a CLI command against bridge n. ACCOUNT in the command stands for the account's name.
func (f *listingFixture) fairlead(n int, stdin, command string) (string, error) {
	bridge := f.env.Bridges[n]
	return f.run(stdin, f.cli, append([]string{"--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile},
		strings.Fields(strings.ReplaceAll(command, "ACCOUNT", f.account))...)...)
}

func (f *listingFixture) await(condition func(context.Context) error) {
	f.t.Helper()
	must.NoError(f.t, testenv.Wait(must.Context(f.t, 2*time.Minute), condition))
}

// awaitMatch waits until the result of read matches every pattern, and returns that result.
func (f *listingFixture) awaitMatch(read func() string, patterns ...string) (text string) {
	f.t.Helper()
	f.await(func(context.Context) error {
		text = read()
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(text) {
				return fmt.Errorf("no match for %q in:\n%s", pattern, text)
			}
		}
		return nil
	})
	return text
}

// awaitOutput waits until the output of a CLI command on bridge n matches every pattern, whatever its exit code.
func (f *listingFixture) awaitOutput(n int, command string, patterns ...string) string {
	f.t.Helper()
	return f.awaitMatch(func() string {
		out, _ := f.fairlead(n, "", command)
		return out
	}, patterns...)
}

func (f *listingFixture) awaitPage(url string, patterns ...string) {
	f.t.Helper()
	f.awaitMatch(func() string {
		request, err := http.NewRequestWithContext(must.Context(f.t, time.Minute), http.MethodGet, url, nil)
		must.NoError(f.t, err)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err.Error()
		}
		defer func() { _ = response.Body.Close() }()
		body, _ := io.ReadAll(response.Body) // An incomplete page is read again.
		return string(body)
	}, patterns...)
}

// awaitRows waits until a cache table has want rows whose IDs match the SQL pattern.
func (f *listingFixture) awaitRows(table, pattern string, want int) {
	f.t.Helper()
	f.await(func(ctx context.Context) error {
		var got int
		err := f.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM cats_v1_"+table+" WHERE id LIKE ?", pattern).Scan(&got)
		if err == nil && got != want {
			err = fmt.Errorf("table %s has %d rows like %q, want %d", table, got, pattern, want)
		}
		return err
	})
}

// deploy applies a Deployment through the agent, and waits for its row and for the row of its pod. It retries the
// operation, because the agent may be reconnecting and a new RoleBinding takes effect with a delay.
func (f *listingFixture) deploy(namespace, name string) {
	f.t.Helper()
	manifest := fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":%[1]q,"namespace":%[2]q},
"spec":{"selector":{"matchLabels":{"app":%[1]q}},"template":{"metadata":{"labels":{"app":%[1]q}},
"spec":{"containers":[{"name":"main","image":"example.com/web"}]}}}}`, name, namespace)
	f.await(func(context.Context) error {
		if out, err := f.fairlead(0, manifest, "kubectl ACCOUNT -- apply -o json -f -"); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	appliedAt := time.Now()
	f.awaitRows("deployment", "%:"+namespace+":"+name, 1)
	f.t.Logf("Deployment %s/%s was cached %s after the operation", namespace, name,
		time.Since(appliedAt).Round(time.Millisecond))
	f.awaitRows("pod", "%:"+namespace+":"+name+"-%", 1)
}

func (f *listingFixture) restartAgent() {
	f.t.Helper()
	must.NoError(f.t, f.env.Restart(must.Context(f.t, time.Minute), "agent", 0, false))
}
