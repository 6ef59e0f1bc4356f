// Package migrate tests migration from the Armory Scale Agent with a real Clouddriver, a real cluster and Armory's
// tables. A wave of accounts must move while deploys run, the cached views must stay the same, and the wave must roll
// back. testdata/transcript.golden has the expected CLI output; -update regenerates it.
package migrate

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	_ "github.com/go-sql-driver/mysql" // the driver

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

var update = flag.Bool("update", false, "regenerate the golden transcript")

const transcriptFile = "testdata/transcript.golden"

// fixture is an environment whose database can hold accounts of the Armory Scale Agent.
type fixture struct {
	*testenv.Env

	t          *testing.T
	db         *sql.DB
	program    string
	transcript strings.Builder
}

func newFixture(t *testing.T, options testenv.Options) *fixture {
	t.Helper()
	program := testenv.Program(t, testenv.CLIProgram)
	s := &fixture{t: t, Env: testenv.UpForTest(t, options), program: program}
	var err error
	s.db, err = sql.Open("mysql", s.MySQL.DSN)
	must.NoError(t, err)
	t.Cleanup(func() { _ = s.db.Close() })
	return s
}

// reenroll restarts the agent with a token for all accounts.
func (s *fixture) reenroll(ctx context.Context) {
	s.t.Helper()
	must.NoError(s.t, scenario.Reenroll(ctx, s.Env, 0, "*"))
}

// seedArmoryAccounts creates the Armory Scale Agent's tables and adds accounts to them.
func (s *fixture) seedArmoryAccounts(ctx context.Context, accounts ...testenv.KubesvcAccount) {
	s.t.Helper()
	for _, table := range testenv.KubesvcTables() {
		_, err := s.db.ExecContext(ctx, table)
		must.NoError(s.t, err)
	}
	must.NoError(s.t, testenv.AddKubesvc(ctx, s.db, accounts...))
}

// command returns a CLI command that is configured for the first bridge.
func (s *fixture) command(ctx context.Context, args string) *exec.Cmd {
	c := exec.CommandContext(ctx, s.program, strings.Fields(strings.ReplaceAll(args, "'", ""))...)
	c.Env = append(os.Environ(), "FAIRLEAD_BRIDGE="+s.Bridges[0].Admin,
		"FAIRLEAD_ADMIN_TOKEN_FILE="+s.Bridges[0].AdminTokenFile)
	return c
}

// runAndInterrupt runs the CLI and sends SIGINT once it has started to move the first account of a new wave.
func (s *fixture) runAndInterrupt(ctx context.Context, args string) {
	s.t.Helper()
	var held int
	var out strings.Builder
	c := s.command(ctx, args)
	c.Stdout, c.Stderr = &out, &out
	must.NoError(s.t, c.Start())
	err := testenv.Wait(ctx, func(ctx context.Context) error {
		err := s.db.QueryRowContext(ctx,
			"SELECT COUNT(*) FROM fairlead_wave_account WHERE held IS NOT NULL").Scan(&held)
		if err == nil && held == 0 {
			err = errors.New("no account is held by a wave yet")
		}
		return err
	})
	interrupted := c.Process.Signal(os.Interrupt)
	_ = c.Wait() // the exit code is checked below
	must.NoError(s.t, errors.Join(err, interrupted))
	if code := c.ProcessState.ExitCode(); code != 130 {
		s.t.Errorf("fairlead %s: exit code %d after an interruption, want 130", args, code)
	}
	s.t.Logf("interrupted with %d accounts held: %s", held, out.String())
}

// runCLI runs the CLI, checks its exit code, and adds the command and its output to the transcript.
func (s *fixture) runCLI(ctx context.Context, code int, args string) string {
	s.t.Helper()
	c := s.command(ctx, args)
	out, err := c.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		s.t.Fatal(err)
	}
	if got := c.ProcessState.ExitCode(); got != code {
		s.t.Errorf("fairlead %s: exit code %d, want %d", args, got, code)
	}
	s.t.Logf("$ fairlead %s\n%s", args, out)
	fmt.Fprintf(&s.transcript, "$ fairlead %s\n%s\n", args, out)
	return string(out)
}

// These patterns normalize the transcript: ages, the column padding that depends on them, and repeated account rows.
var agePattern, startedHeaderPattern, repeatedRowsPattern = regexp.MustCompile(`\b\d+[smh] ago +`), regexp.MustCompile(`STARTED +`),
	regexp.MustCompile(`(?m)^demo-stock-1 .*\n(demo-stock-[2-7] .*\n)+`)

// checkTranscript compares the commands run so far, and their output, with the golden file.
func (s *fixture) checkTranscript() {
	s.t.Helper()
	text := startedHeaderPattern.ReplaceAllString(agePattern.ReplaceAllString(s.transcript.String(), "9s ago   "),
		"STARTED  ")
	text = repeatedRowsPattern.ReplaceAllString(text, "…\n")
	text = regexp.MustCompile(`\d+ access reviews`).ReplaceAllString(text, "N access reviews")
	got := strings.TrimRight(regexp.MustCompile(`(?m)[ \t]+$`).ReplaceAllString(text, ""), "\n") + "\n"
	if *update {
		must.NoError(s.t, os.WriteFile(transcriptFile, []byte(got), 0o644))
	}
	want, err := os.ReadFile(transcriptFile)
	must.NoError(s.t, err)
	if got != string(want) {
		s.t.Errorf("the transcript differs from %s (run with -update to regenerate it):\n%s", transcriptFile, got)
	}
}

// views returns Clouddriver's cached views of an application, with lists in a canonical order.
func (s *fixture) views(ctx context.Context, app *scenario.Application) map[string]any {
	s.t.Helper()
	all := map[string]any{}
	for _, path := range []string{
		"/applications/%s", "/applications/%s/clusters", "/applications/%s/clusters/ACCOUNT",
		"/applications/%s/serverGroups?expand=true", "/applications/%s/serverGroupManagers",
		"/applications/%s/loadBalancers", "/applications/%s/rawResources", "/search?type=serverGroups&q=%s",
		"/search?type=loadBalancers&q=%s",
	} {
		path = strings.ReplaceAll(fmt.Sprintf(path, app.App), "ACCOUNT", app.Account)
		var view any
		if err := app.REST.Get(ctx, path, &view); err != nil {
			view = err.Error()
		}
		all[path] = sortLists(view)
	}
	return all
}

// sortLists recursively sorts lists by their content.
func sortLists(v any) any {
	switch v := v.(type) {
	case []any:
		for i := range v {
			v[i] = sortLists(v[i])
		}
		slices.SortFunc(v, func(a, b any) int { return strings.Compare(toJSON(a), toJSON(b)) })
	case map[string]any:
		for key := range v {
			v[key] = sortLists(v[key])
		}
	}
	return v
}

func toJSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // v was decoded from JSON
	}
	return string(text)
}

// triggerPoll makes Clouddriver poll an account immediately, unless a poll is running. A lock that is deleted during a
// poll is recreated with its timeout of five minutes.
func (s *fixture) triggerPoll(ctx context.Context, account string) {
	s.t.Helper()
	_, err := s.db.ExecContext(ctx,
		"DELETE FROM cats_agent_locks WHERE agent_name LIKE ? AND lock_expiry - lock_acquired < 60000", account+"/%")
	must.NoError(s.t, err)
}

// countOperations returns the number of an account's operations that went through a bridge.
func (s *fixture) countOperations(ctx context.Context, account string) (n int) {
	s.t.Helper()
	must.NoError(s.t, s.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM fairlead_operation WHERE account = ?", account).Scan(&n))
	return n
}
