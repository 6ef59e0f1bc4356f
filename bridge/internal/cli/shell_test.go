//go:build unix

package cli

import (
	"bytes"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/testenv"
)

func TestCompletion_ScriptsHaveValidSyntax(t *testing.T) {
	t.Parallel()
	for _, shell := range []string{"bash", "zsh", "fish"} {
		script, code := runCLI(t, "completion "+shell)
		if code != 0 || !strings.Contains(script, cobra.ShellCompRequestCmd) || !strings.Contains(script, "fairlead") {
			t.Errorf("%s: exit code %d\n%s", shell, code, script)
		}
		program, err := exec.LookPath(shell)
		if err != nil {
			t.Log(shell, "is not installed; skipping the syntax check")
			continue
		}
		syntaxCheck := exec.Command(program, "-n", "/dev/stdin")
		syntaxCheck.Stdin = strings.NewReader(script)
		if out, err := syntaxCheck.CombinedOutput(); err != nil {
			t.Errorf("%s does not accept its script: %v\n%s", shell, err, out)
		}
	}
}

// listCommandPaths returns the paths of all "list" commands under c.
func listCommandPaths(c *cobra.Command) (paths []string) {
	for _, child := range c.Commands() {
		paths = append(paths, listCommandPaths(child)...)
	}
	if c.Name() == "list" {
		paths = append(paths, strings.TrimPrefix(c.CommandPath(), "fairlead "))
	}
	return paths
}

func TestListCommands_SupportAllOutputFormats(t *testing.T) {
	t.Parallel()
	b, _ := useBridge(t, "test")
	b.ConnectAgent(bridgetest.NewHello("agent-1", "prod"))
	b.WaitFor("the account is known", func() bool {
		out, _ := runCLI(t, "account list")
		return strings.Contains(out, "prod")
	})
	lists := listCommandPaths(newRootCommand(&cmdutil.Options{}))
	if len(lists) < 4 {
		t.Fatal(lists)
	}
	for _, path := range append(lists, "status") {
		table, code := runCLI(t, path)
		if code != 0 || table == "" {
			t.Errorf("fairlead %s: exit code %d: %s", path, code, table)
		}
		if out, code := runCLI(t, path+" -o table"); code != 0 || countLines(out) != countLines(table) {
			t.Errorf("fairlead %s: exit code %d, -o table differs from the default:\n%s%s", path, code, out, table)
		}
		wide, code := runCLI(t, path+" -o wide")
		heading, _, _ := strings.Cut(table, "\n")
		wider, _, _ := strings.Cut(wide, "\n")
		for _, column := range strings.Fields(heading) {
			if code != 0 || !strings.Contains(wider, column) {
				t.Errorf("fairlead %s -o wide: exit code %d, no %s in\n%s", path, code, column, wide)
			}
		}
		text, code := runCLI(t, path+" -o json")
		var fromJSON, fromYAML map[string]any
		if err := json.Unmarshal([]byte(text), &fromJSON); err != nil || code != 0 || len(fromJSON) == 0 {
			t.Errorf("fairlead %s -o json: exit code %d, %v: %s", path, code, err, text)
		}
		text, code = runCLI(t, path+" -o yaml")
		if err := yaml.Unmarshal([]byte(text), &fromYAML); err != nil || code != 0 {
			t.Errorf("fairlead %s -o yaml: exit code %d, %v: %s", path, code, err, text)
		}
		for key := range fromJSON {
			if _, ok := fromYAML[key]; !ok {
				t.Errorf("fairlead %s: %s is in its JSON and not in its YAML", path, key)
			}
		}
	}
}

func countLines(text string) int { return strings.Count(text, "\n") }

func TestInterrupt_StopsBlockedCommand(t *testing.T) {
	t.Parallel()
	program := testenv.Program(t, testenv.CLIProgram)
	// This bridge accepts requests and never responds.
	received := make(chan struct{}, 1)
	bridge := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		// The server detects a client disconnect only after the body has been read.
		_, _ = new(bytes.Buffer).ReadFrom(r.Body)
		received <- struct{}{}
		<-r.Context().Done()
	}))
	defer bridge.Close()
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	// This database accepts connections and never responds.
	database, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer database.Close()
	go func() {
		var conns []net.Conn
		for {
			c, err := database.Accept()
			if err != nil {
				break
			}
			conns = append(conns, c)
			received <- struct{}{}
		}
		for _, c := range conns {
			_ = c.Close()
		}
	}()
	env := append(os.Environ(), "FAIRLEAD_DATABASE_DSN=fairlead@tcp("+database.Addr().String()+")/clouddriver")
	for _, args := range []string{"status", "account list", "doctor", "support-bundle", "ca activate", "upgrade check",
		"uninstall --check"} {
		var out bytes.Buffer
		c := exec.CommandContext(t.Context(), program, append(strings.Fields(args), "--bridge", bridge.URL,
			"--token-file", token)...)
		c.Env = env
		c.Dir, c.Stdout, c.Stderr = t.TempDir(), &out, &out
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		<-received
		if err := c.Process.Signal(os.Interrupt); err != nil {
			t.Fatal(err)
		}
		_ = c.Wait() // ProcessState is checked below.
		if status, ok := c.ProcessState.Sys().(syscall.WaitStatus); !ok ||
			status.ExitStatus() != cmdutil.ExitInterrupted || out.String() != "fairlead: interrupted\n" {
			t.Errorf("fairlead %s: %v, %q", args, c.ProcessState, out.String())
		}
		if left, err := os.ReadDir(c.Dir); err != nil || len(left) > 0 {
			t.Errorf("fairlead %s leaves %v, %v", args, left, err)
		}
	}
}
