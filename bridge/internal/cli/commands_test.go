package cli

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// runCLI splits args at spaces, runs the CLI, and returns its combined output and exit code.
func runCLI(t *testing.T, args string) (out string, code int) {
	t.Helper()
	o := newOptions(t)
	c := newRootCommand(o)
	var text bytes.Buffer
	c.SetOut(&text)
	c.SetErr(&text)
	c.SetArgs(strings.Fields(args))
	err := c.ExecuteContext(t.Context())
	if err != nil {
		fmt.Fprintln(&text, "fairlead: "+output.Sanitize(err.Error()))
	}
	return text.String(), o.ExitCode(err)
}

// useBridge starts a bridge and points the CLI to it through the environment.
func useBridge(t *testing.T, version string) (*bridgetest.Bridge, *storetest.DB) {
	t.Helper()
	b, d := startBridge(t, version)
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", b.Config.Admin.TokenFile)
	return b, d
}

// startBridge starts a bridge without changing the test's environment.
func startBridge(t *testing.T, version string) (*bridgetest.Bridge, *storetest.DB) {
	t.Helper()
	d := storetest.Migrated(t)
	b := bridgetest.RunVersion(t, bridgetest.NewConfig(t, d.DSN), version)
	b.WaitForReady()
	return b, d
}

func TestAccount_ShowPauseAndRemove(t *testing.T) {
	t.Parallel()
	b, d := useBridge(t, "v1.1.0")
	agent := b.ConnectAgent(bridgetest.NewHello("agent-1", "prod", "ill"))
	attached := map[string]bool{}
	agent.WaitForFrame("the attach of both", func(f *linkv1.SessionDown) bool {
		attached[f.GetAttached().GetAccount()] = true
		return attached["prod"] && attached["ill"]
	})
	reportedAt := time.Now()
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "ill",
		ProblemCode: "Forbidden", Problem: `pods is forbidden: User "x" cannot list resource`}}})
	b.WaitFor("the problem is listed", func() bool {
		out, _ := runCLI(t, "account list")
		return strings.Contains(out, "forbidden")
	})

	expect := func(args string, code int, wants ...string) string {
		t.Helper()
		out, got := runCLI(t, args)
		if got != code {
			t.Errorf("fairlead %s: exit code %d, want %d\n%s", args, got, code, out)
		}
		for _, want := range wants {
			if !strings.Contains(out, want) {
				t.Errorf("fairlead %s: no %q in\n%s", args, want, out)
			}
		}
		return out
	}
	expect("account show prod", 0, "HEALTH         Healthy", "CONNECTION     Connected",
		"BRIDGES        test-bridge", "PROBLEMS       none")
	details := expect("account show ill -o wide", 0, "HEALTH         Degraded", "CONNECTION     Connected",
		"error  problem (since ", "cannot list resource",
		"grant the agent the missing RBAC permission", `SETTINGS       {"name":"ill"}`)
	_, since, _ := strings.Cut(details, "problem (since ")
	since, _, _ = strings.Cut(since, " ago)")
	if age, err := time.ParseDuration(since); err != nil || age > time.Since(reportedAt) {
		t.Errorf("the problem is %s old, %s after the agent reported it: %v", since, time.Since(reportedAt), err)
	}
	expect("account show nobody", cmdutil.ExitNotFound, `account "nobody" not found`)
	expect("account list -o wide", 0, "EPOCH", "test-bridge")
	var list struct {
		Accounts []struct{ Name, State string }
	}
	if err := yaml.Unmarshal([]byte(expect("account list -o yaml", 0)), &list); err != nil || len(list.Accounts) != 2 ||
		list.Accounts[1].Name != "prod" {
		t.Error(list, err)
	}

	expect("account pause nobody", cmdutil.ExitNotFound)
	expect("account pause prod", 0, "Paused cache updates for account prod")
	agent.WaitForFrame("the detach of prod", func(f *linkv1.SessionDown) bool {
		return f.GetDetached().GetAccount() == "prod"
	})
	expect("account show prod", 0, "HEALTH         Paused", "Deployments still work", "fairlead account resume prod")
	expect("account resync prod", cmdutil.ExitFailed, `account "prod" has been paused since`)
	epoch := d.CountRows(t, "fairlead_fence", "account = 'prod' AND holder = ''")
	if epoch != 1 {
		t.Error("the fence of a paused account is still held")
	}
	expect("account resume none-*", cmdutil.ExitNotFound, "no paused or released account matches none-*")
	expect("account resume pr*", 0, "Resumed account prod.")
	agent.WaitForFrame("the attach of prod after its pause", func(f *linkv1.SessionDown) bool {
		return f.GetAttached().GetAccount() == "prod"
	})
	expect("account list", 0, "Connected")
	expect("account resume prod", cmdutil.ExitNotFound, "is not paused or released")

	expect("agent list", 0, "agent-1", "v1.0.0", "ill, prod",
		"supported, but the agent (v1.0.0) is older than this bridge (v1.1.0)")
	expect("operation list -o wide", 0, "OUTCOME", "REASON")
	expect("operations", 0, "OUTCOME")
	expect("operation show none", cmdutil.ExitNotFound)
	expect("account remove prod", cmdutil.ExitUsage, "--yes")
	// The agent is still connected.
	expect("account remove pr* --yes", cmdutil.ExitNotFound, "no disconnected account matches pr*")
	expect("account remove prod --yes", 0, "Removed account prod", "An agent that still declares")
	expect("log-level", 0, "debug")
	expect("log-level warn", 0, "warn")
	expect("log-level loud", cmdutil.ExitUsage, `invalid level "loud"`)
	expect("audit list", 0, "account.pause", "account.resume", "account.remove", "log.level")
	expect("status -o wide", 0, "CAPABILITY", "agent-1")
}

func TestUnsupportedAgent_IsRejectedAndReported(t *testing.T) {
	t.Parallel()
	b, _ := useBridge(t, "test")
	old := bridgetest.NewHello("relic", "prod")
	old.Agent.Version = "v0.6.0"
	const reason = "unsupported version: the agent has version 0.6.0; upgrade it to 0.7.0 first"
	closeFrame := b.ConnectAgent(old).WaitForFrame("the rejection", func(f *linkv1.SessionDown) bool {
		return f.GetClose() != nil
	}).GetClose()
	if closeFrame.GetCode() != linkv1.Close_CODE_REFUSED || closeFrame.GetReason() != reason {
		t.Error(closeFrame)
	}
	b.ConnectAgent(bridgetest.NewHello("fresh", "prod")).WaitForFrame("the welcome", func(f *linkv1.SessionDown) bool {
		return f.GetWelcome() != nil
	})
	for args, want := range map[string]bool{"agent list --outdated": false, "agent list": true} {
		b.WaitFor("the agents are listed", func() bool {
			out, _ := runCLI(t, "agent list")
			return strings.Contains(out, "fresh")
		})
		out, code := runCLI(t, args)
		if code != 0 || !strings.Contains(out, "relic") || !strings.Contains(out, "rejected") ||
			!strings.Contains(out, reason) ||
			strings.Contains(out, "fresh") != want {
			t.Errorf("%s: %d\n%s", args, code, out)
		}
	}
	if out, code := runCLI(t, "doctor"); code != cmdutil.ExitCheckFailed ||
		!strings.Contains(out, "agent relic (version v0.6.0) is too old") ||
		!strings.Contains(out, "upgrade the agent to the bridge's version") {
		t.Errorf("%d\n%s", code, out)
	}
	if _, metrics := b.Get("http://" + b.Config.Metrics.Address + "/metrics"); !strings.Contains(metrics,
		"\nfairlead_bridge_agents_outdated{served=\"no\"} 1\n") {
		t.Error("the outdated agent is missing from the metrics")
	}
	upgraded := bridgetest.NewHello("relic", "prod")
	b.ConnectAgent(upgraded).WaitForFrame("the welcome of the upgraded agent", func(f *linkv1.SessionDown) bool {
		return f.GetWelcome() != nil
	})
	if out, _ := runCLI(t, "agent list --outdated"); !strings.Contains(out, "No agent needs an upgrade") {
		t.Error(out)
	}
}

func TestExitCodes_MatchDocumentation(t *testing.T) {
	t.Parallel()
	b, _ := useBridge(t, "test")
	viewer, _ := runCLI(t, "token create --role viewer -o yaml")
	file := filepath.Join(t.TempDir(), "viewer")
	token := regexp.MustCompile(`fla_\S+`).FindString(viewer)
	if err := os.WriteFile(file, []byte(token), 0o600); err != nil || token == "" {
		t.Fatal(err, viewer)
	}
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"statos", cmdutil.ExitUsage, `unknown command "statos"`},
		{"account lits", cmdutil.ExitUsage, `unknown command "lits" for "fairlead account"; did you mean list?`},
		{"account", 0, "Basic Commands"},
		{"status --no-such-flag", cmdutil.ExitUsage, `unknown flag: --no-such-flag; run "fairlead status --help" for usage`},
		{"account list -o", cmdutil.ExitUsage, `run "fairlead account list --help" for usage`},
		{"account show", cmdutil.ExitUsage, "missing argument ACCOUNT; usage: fairlead account show ACCOUNT"},
		{"account show a b", cmdutil.ExitUsage, `unexpected argument "b"; usage: fairlead account show ACCOUNT`},
		{"status now", cmdutil.ExitUsage, `unexpected argument "now"; usage: fairlead status`},
		{"log-level debug info", cmdutil.ExitUsage, `unexpected argument "info"; usage: fairlead log-level [debug|info|warn|error]`},
		{"agent join", cmdutil.ExitUsage, "--account is required"},
		{"migrate armory", cmdutil.ExitUsage,
			`at least one of the flags in the group [plan apply rollback list] is required; run "fairlead migrate armory --help" for usage`},
		{"migrate armory --plan --apply", cmdutil.ExitUsage, "[apply plan] were all set"},
		{"uninstall", cmdutil.ExitUsage, "at least one of the flags"},
		{"uninstall --accounts --check", cmdutil.ExitUsage, "[accounts check] were all set"},
		{"status -o xml", cmdutil.ExitUsage, "valid formats are table, wide, json, yaml"},
		{"status --bridge nonsense", cmdutil.ExitUsage, "invalid URL"},
		{"status --bridge " + stoppedServerURL(t), cmdutil.ExitUnreachable, "cannot connect to the bridge"},
		{"doctor --bridge " + stoppedServerURL(t), cmdutil.ExitUnreachable, "cannot connect to the bridge"},
		{"log-level debug --token-file " + file, cmdutil.ExitDenied, "requires the operator role"},
		{"support-bundle --token-file " + file, cmdutil.ExitDenied, "requires the operator role"},
		{"status --token-file " + file, 0, "test-bridge"},
		{"token revoke nothing", cmdutil.ExitNotFound, "token not found"},
		{"kubectl nobody -- get pod", cmdutil.ExitNotFound, `account "nobody" not found`},
		{"config check", cmdutil.ExitUsage, "no file to check"},
		{"doctor --profile /absent", cmdutil.ExitUsage, "--profile"},
		{"config check --bridge-config " + file, cmdutil.ExitCheckFailed, "1 setting is unsupported, unknown, or invalid"},
		{"completion bash", 0, "bash completion"},
	} {
		if out, code := runCLI(t, c.args); code != c.code || !strings.Contains(out, c.want) {
			t.Errorf("fairlead %s: exit code %d, want %d and %q\n%s", c.args, code, c.code, c.want, out)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	o := newOptions(t)
	interrupted := newRootCommand(o)
	interrupted.SetArgs([]string{"status"})
	if err := interrupted.ExecuteContext(ctx); o.ExitCode(err) != cmdutil.ExitInterrupted {
		t.Error(err)
	}
	if out, _ := runCLI(t, cobra.ShellCompRequestCmd+" status --output "); !strings.Contains(out, "wide") {
		t.Error(out)
	}
	b.ConnectAgent(bridgetest.NewHello("agent-1", "prod-eu"))
	b.WaitFor("accounts are completed", func() bool {
		out, _ := runCLI(t, cobra.ShellCompRequestCmd+" account show p")
		return strings.Contains(out, "prod-eu\tHealthy")
	})
}

// fakeTerminal records its output and signals each write.
type fakeTerminal struct {
	mu      sync.Mutex
	text    strings.Builder
	written chan struct{}
}

func (s *fakeTerminal) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text.Write(p)
	select {
	case s.written <- struct{}{}:
	default:
	}
	return len(p), nil
}

func TestStartProgress_WritesOnlyToTerminal(t *testing.T) {
	s := &fakeTerminal{written: make(chan struct{}, 1)}
	o := &cmdutil.Options{ProgressDelay: 0, IsTerminal: func(w any) bool { return w == any(s) }}
	done := o.StartProgress(s, "waiting for the bridge")
	<-s.written
	done()
	if text := s.text.String(); !strings.Contains(text, "waiting for the bridge… 0s") ||
		!strings.HasSuffix(text, "\r\x1b[K") {
		t.Errorf("%q", text)
	}
	var file bytes.Buffer
	o.StartProgress(&file, "x")()
	if file.Len() > 0 {
		t.Error(file.String())
	}
	s.text.Reset()
	o.ProgressDelay = time.Hour
	o.StartProgress(s, "x")()
	if s.text.Len() > 0 {
		t.Errorf("%q", s.text.String())
	}
}

func TestColorize_ColorsOnlyTerminals(t *testing.T) {
	t.Parallel()
	const red, green, plain = "\x1b[31m", "\x1b[32m", "\x1b[0m"
	table := "ACCOUNT  STATE      PROBLEM\nprod     connected  -\nold      error      connected to nothing\n"
	for name, c := range map[string]struct {
		terminal bool
		no, term string
		colors   bool
	}{"terminal": {true, "", "xterm", true}, "pipe": {false, "", "xterm", false},
		"NO_COLOR": {true, "1", "xterm", false}, "dumb": {true, "", "dumb", false}} {
		setEnv(t, "NO_COLOR", c.no)
		setEnv(t, "TERM", c.term)
		o := &cmdutil.Options{Env: environmentOf(t), IsTerminal: func(any) bool { return c.terminal }}
		got := o.Colorize(io.Discard, table)
		if c.colors != strings.Contains(got, green+"connected"+plain) ||
			c.colors != strings.Contains(got, red+"error"+plain) || strings.Contains(got, "connected"+plain+" to") {
			t.Errorf("%s: %q", name, got)
		}
		if stripped := regexp.MustCompile(`\x1b\[[0-9]*m`).ReplaceAllString(got, ""); stripped != table {
			t.Errorf("%s: %q", name, stripped)
		}
	}
}

func TestSupportBundle_HasDiagnosticsAndNoSecrets(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	dsn := d.RestrictedDSN(t)
	c := bridgetest.NewConfig(t, dsn)
	password := regexp.MustCompile(`:([^@]+)@`).FindStringSubmatch(dsn)[1]
	if err := os.WriteFile(c.Admin.TokenFile, []byte("fla_plantedAdminToken0123456789\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(c.Plugin.SecretFile, []byte("plantedPluginSecret0123456789\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	key, err := os.ReadFile(c.KeyFile)
	if err != nil {
		t.Fatal(err)
	}
	b := bridgetest.Run(t, c)
	b.WaitForReady()
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", c.Admin.TokenFile)
	// Put secrets wherever they could leak: a description, an operation's reason, an account's problem and a rejected
	// request.
	secrets := []string{password, "plantedAdminToken", "plantedPluginSecret", "hunter2hunter2"}
	for _, word := range strings.Fields(string(key)) {
		if len(word) > 20 {
			secrets = append(secrets, word)
		}
	}
	runCLI(t, "token create --accounts * --description password=hunter2hunter2")
	d.Exec(t, `INSERT INTO fairlead_operation (id, account, verb, target, mutation, user, execution, bridge, agent, started, waited_ms, duration_ms, server_ms, outcome, reason)
 VALUES ('op-1', 'prod', 'apply', 'secret default/x', TRUE, 'u', '', 'b', 'a', 1, 1, 1, 1, 'failed', 'Bearer hunter2hunter2 -----BEGIN PRIVATE KEY-----hunter2hunter2')`)
	agent := b.ConnectAgent(bridgetest.NewHello("agent-1", "prod"))
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "prod",
		Problem: `Get "https://u:hunter2hunter2@10.0.0.1": no route; token=` + password}}})
	b.WaitFor("the problem is known", func() bool {
		out, _ := runCLI(t, "account list")
		return strings.Contains(out, "no route")
	})
	b.WithToken("flt_hunter2hunter2").Get("/debug/pprof/")

	file := filepath.Join(t.TempDir(), "bundle.tar.gz")
	if out, code := runCLI(t, "support-bundle -f "+file); code != 0 || !strings.Contains(out, "Review the contents") {
		t.Fatal(code, out)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Error(info, err)
	}
	if out, code := runCLI(t, "support-bundle -f "+file); code != cmdutil.ExitUsage {
		t.Errorf("a file was replaced: %d %s", code, out)
	}
	files := readArchive(t, file)
	for name, want := range map[string]string{
		"configuration.json": `"keyFile": "`, "log.txt": "bridge is ready", "metrics.txt": "fairlead_bridge_sessions 1",
		"goroutines.txt": "goroutine profile", "operations.json": "op-1",
		"audit.json": "token.create", "database.json": "utf8mb4", "status.json": "agent-1", "accounts.json": "no route",
		"agents.json": "agent-1", "doctor.json": "database-reachable",
		"operation-modes.json": "failover", "build.txt": "bridge test", "bridges.json": "test-bridge",
		"command.txt": "fairlead",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s: no %q in %.300q", name, want, files[name])
		}
	}
	for name, content := range files {
		for _, secret := range secrets {
			if strings.Contains(content, secret) {
				t.Errorf("%s holds %s", name, secret)
			}
		}
	}
	if !strings.Contains(files["configuration.json"], "«hidden»") {
		t.Error("the DSN's password was not replaced")
	}
	if streamed := readArchive(t, streamBundle(t)); len(streamed) != len(files) ||
		!strings.Contains(streamed["log.txt"], "bridge is ready") {
		t.Errorf("%d files on standard output, %d in the file", len(streamed), len(files))
	}
}

// streamBundle writes the bundle to standard output, as users do with kubectl exec in a read-only container, and saves
// it to a file.
func streamBundle(t *testing.T) (file string) {
	t.Helper()
	isTerminal := false
	o := newOptions(t)
	o.IsTerminal = func(any) bool { return isTerminal }
	var out, errOut bytes.Buffer
	run := func() error {
		c := newRootCommand(o)
		c.SetOut(&out)
		c.SetErr(&errOut)
		c.SetArgs([]string{"support-bundle", "-f", "-"})
		return c.ExecuteContext(t.Context())
	}
	if err := run(); err != nil || !strings.Contains(errOut.String(), "Review the contents") {
		t.Fatal(err, errOut.String())
	}
	file = filepath.Join(t.TempDir(), "bundle.tgz")
	if err := os.WriteFile(file, out.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	isTerminal = true
	out.Reset()
	if err := run(); o.ExitCode(err) != cmdutil.ExitUsage || out.Len() > 0 {
		t.Errorf("a terminal gets %d bytes: %v", out.Len(), err)
	}
	return file
}

func readArchive(t *testing.T, file string) map[string]string {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	unpacked, err := gzip.NewReader(bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for archive := tar.NewReader(unpacked); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(archive)
		if err != nil {
			t.Fatal(err)
		}
		files[strings.TrimPrefix(header.Name, "fairlead-support/")] = string(text)
	}
}

// An agent of any released capability level must be welcomed and attached to its account.
func TestAgents_AllSupportedCapabilitiesAreServed(t *testing.T) {
	t.Parallel()
	b, _ := useBridge(t, "test")
	outdated := 0
	for capability := link.Oldest; capability <= link.Current; capability++ {
		name, account := fmt.Sprintf("agent-%d", capability), fmt.Sprintf("account-%d", capability)
		hello := bridgetest.NewHello(name, account)
		hello.Capability, hello.MinimumCapability = uint32(capability), uint32(capability)
		agent := b.ConnectAgent(hello)
		agent.WaitForFrame("the welcome", func(f *linkv1.SessionDown) bool { return f.GetWelcome() != nil })
		agent.WaitForFrame("the attach", func(f *linkv1.SessionDown) bool {
			return f.GetAttached().GetAccount() == account
		})
		b.WaitFor("the agent is listed", func() bool {
			out, _ := runCLI(t, "agent list")
			return strings.Contains(out, name)
		})
		out, _ := runCLI(t, "agent list --outdated")
		if old := capability < link.Current; old != strings.Contains(out, name) {
			t.Errorf("capability %d, listed as outdated: %v\n%s", capability, !old, out)
		} else if old {
			outdated++
		}
	}
	if _, metrics := b.Get("http://" + b.Config.Metrics.Address + "/metrics"); !strings.Contains(metrics,
		fmt.Sprintf("\nfairlead_bridge_agents_outdated{served=\"yes\"} %d\n", outdated)) {
		t.Errorf("want a metric with %d outdated agents that are served", outdated)
	}
}
