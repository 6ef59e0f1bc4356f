package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
)

func TestMain(m *testing.M) {
	// No test may use this machine's cluster or logins.
	configDir, err := os.MkdirTemp("", "fairlead-config-")
	if err != nil {
		panic(err)
	}
	for name, value := range map[string]string{
		"FAIRLEAD_CONFIG_DIR": configDir,
		"KUBECONFIG":          os.DevNull, "KUBERNETES_SERVICE_HOST": "", "KUBERNETES_MASTER": "",
	} {
		if err := os.Setenv(name, value); err != nil {
			panic(err)
		}
	}
	// The CLI uses the default transport, whose idle connections would be reported as leaks. Closing any httptest
	// server also closes those connections, which can fail a request of another test.
	http.DefaultTransport.(*http.Transport).DisableKeepAlives = true
	code := m.Run()
	_ = os.RemoveAll(configDir)
	if err := goleak.Find(); code == 0 && err != nil {
		println(err.Error())
		code = 1
	}
	os.Exit(code)
}

// executeCLI runs the CLI in this process, and returns standard output and standard error separately.
func executeCLI(t *testing.T, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	c := newRootCommand(newOptions(t))
	var out, errOut bytes.Buffer
	c.SetOut(&out)
	c.SetErr(&errOut)
	c.SetArgs(args)
	err = c.ExecuteContext(t.Context())
	return out.String(), errOut.String(), err
}

// stoppedServerURL returns a URL that refuses connections.
func stoppedServerURL(t *testing.T) string {
	t.Helper()
	return "http://" + unreachable.Address(t)
}

func TestCLI_ManagesRealBridge(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", b.Config.Admin.TokenFile)
	expectSuccess := func(args string, wants ...string) string {
		t.Helper()
		out, _, err := executeCLI(t, strings.Fields(args)...)
		if err != nil {
			t.Fatalf("fairlead %s: %v", args, err)
		}
		for _, want := range wants {
			if !strings.Contains(out, want) {
				t.Errorf("fairlead %s: no %q in\n%s", args, want, out)
			}
		}
		return out
	}
	expectFailure := func(args string, wants ...string) {
		t.Helper()
		out, stderr, err := executeCLI(t, strings.Fields(args)...)
		if err == nil {
			t.Fatalf("fairlead %s succeeded, want an error:\n%s", args, out)
		}
		for _, want := range wants {
			if !strings.Contains(err.Error()+stderr, want) {
				t.Errorf("fairlead %s: no %q in %v", args, want, err)
			}
		}
	}

	b.ConnectFakePlugin()
	expectSuccess("status", "test-bridge", "sha256:", "CACHE MODE      sql", "PROBLEMS        none",
		"No agent is connected to this bridge")
	var status struct{ Bridge, CaPin string }
	if err := json.Unmarshal([]byte(expectSuccess("status -o json")), &status); err != nil ||
		status.Bridge != "test-bridge" || status.CaPin == "" {
		t.Errorf("%+v, %v", status, err)
	}
	// Connect with TLS, as a remote client does.
	secure := "status --bridge " + strings.Replace(b.URL, "http:", "https:", 1)
	expectSuccess(secure+" --pin "+status.CaPin, "test-bridge")
	_, ca := b.Get("/ca.crt")
	file := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(file, []byte(ca), 0o600); err != nil {
		t.Fatal(err)
	}
	expectSuccess(secure+" --ca-file "+file, "test-bridge")
	expectSuccess("accounts list", "No accounts found", "wait for the agent")
	expectSuccess("status", "wait for the agent")
	expectSuccess("token list", "No tokens found")

	var token struct{ ID, Token string }
	if err := json.Unmarshal([]byte(expectSuccess(
		"token create --accounts prod-*,stage --ttl 30d --description prod -o json")), &token); err != nil ||
		!strings.HasPrefix(token.Token, "flt_") {
		t.Fatalf("%+v, %v", token, err)
	}
	expectSuccess("token create --accounts *", "TOKEN", "flt_", "clouddriver.tls.pin")
	if out := expectSuccess("token list", token.ID, "prod-*, stage", "in 30d", "never"); strings.Contains(out,
		token.Token) {
		t.Error("the list shows a token")
	}
	expectSuccess("token revoke "+token.ID, "Revoked token "+token.ID)
	expectSuccess("token list", "revoked")
	expectFailure("token revoke nothing", `token "nothing": token not found`)
	expectFailure("token create --accounts a/b", `pattern "a/b"`)
	expectFailure("token create", `specify --accounts for an enrollment token`)

	d.ExecAndLog(t, `INSERT INTO fairlead_account VALUES ('prod', 'prod', '{"name":"prod"}', '{"serverVersion":"v1.34.2","namespaces":["a","b"]}', 'agent-1', 1000, FALSE, 1)`)
	b.WaitFor("the account is listed", func() bool {
		out, _, _ := executeCLI(t, "accounts", "list")
		return strings.Contains(out, "prod")
	})
	expectSuccess("accounts list", "Disconnected", "the agent is not connected", "agent-1", "v1.34.2", "  2  ")
	expectFailure("kubectl nobody -- get pod", `account "nobody" not found`)
	expectFailure("kubectl prod get pod", "fairlead kubectl ACCOUNT -- COMMAND")
	// Without an agent, the command fails like kubectl: with a message on standard error and exit code 1.
	_, stderr, err := executeCLI(t, "kubectl", "prod", "--", "-o", "json", "get", "pod", "x")
	var exit cmdutil.SilentExitError
	if !errors.As(err, &exit) || exit != 1 || !strings.Contains(stderr, `agent for account "prod" is not connected`) {
		t.Errorf("%v, %q", err, stderr)
	}
	_, stderr, err = executeCLI(t, "kubectl", "prod", "--", "drain", "node")
	if !errors.As(err, &exit) || exit != 1 || !strings.HasPrefix(stderr, "error: ") {
		t.Errorf("%v, %q", err, stderr)
	}
	expectFailure("accounts remove prod", "--yes")
	expectSuccess("accounts remove prod --yes", "Removed account prod and deleted 0 cache rows")
	expectFailure("accounts remove prod --yes", `account "prod" not found`)
}

func TestCLI_ErrorsSuggestFix(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	wrong := filepath.Join(t.TempDir(), "wrong")
	if err := os.WriteFile(wrong, []byte("fla_wrong"), 0o600); err != nil {
		t.Fatal(err)
	}
	empty := filepath.Join(t.TempDir(), "empty")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	stopped := stoppedServerURL(t)
	token := []string{"--token-file", b.Config.Admin.TokenFile}
	secure := strings.Replace(b.URL, "http:", "https:", 1)
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"status", "--bridge", b.URL}, "--token-file or FAIRLEAD_ADMIN_TOKEN_FILE is required"},
		{[]string{"status", "--bridge", b.URL, "--token-file", "/absent"}, "--token-file: open /absent"},
		{[]string{"status", "--bridge", b.URL, "--token-file", empty}, "must contain exactly one token"},
		{[]string{"status", "--bridge", b.URL, "--token-file", wrong}, "rejected the token in " + wrong},
		{[]string{"kubectl", "--bridge", b.URL, "--token-file", wrong, "prod", "--", "get", "pod"},
			"rejected the token in " + wrong},
		{append([]string{"status", "--bridge", stopped}, token...),
			"cannot connect to the bridge at " + stopped},
		{append([]string{"status", "--bridge", "127.0.0.1:8082"}, token...),
			`invalid URL "127.0.0.1:8082"; use a URL such as http://127.0.0.1:8082`},
		{append([]string{"status", "--bridge", other.URL}, token...), "is not a bridge's admin API"},
		{append([]string{"status", "--bridge", b.URL, "-o", "xml"}, token...),
			`does not support the format "xml"; valid formats are table, wide, json, yaml`},
		{append([]string{"status", "--bridge", secure}, token...),
			"is signed by an unknown CA; specify --pin or --ca-file"},
		{append([]string{"status", "--bridge", secure, "--pin", "sha256:0"}, token...),
			"does not match the CA pin sha256:0"},
		{append([]string{"status", "--bridge", secure, "--ca-file", wrong}, token...), "contains no PEM certificate"},
		{append([]string{"statos"}, token...), `unknown command "statos"`},
	} {
		if out, _, err := executeCLI(t, c.args...); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("fairlead %s: %v %s\nwant %q", strings.Join(c.args, " "), err, out, c.want)
		}
	}
}
