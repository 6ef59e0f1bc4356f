package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
)

func TestReceipt_ExportAndVerify(t *testing.T) {
	t.Parallel()
	b, _ := useBridge(t, "test")
	b.ConnectAgent(bridgetest.NewHello("agent-1", "prod")).SucceedOperations("{}")
	b.WaitFor("the account can be changed", func() bool {
		_, code := runCLI(t, "kubectl prod -- delete pod x")
		return code == 0
	})
	var receipts string
	b.WaitFor("the change is in the history", func() bool {
		receipts, _ = runCLI(t, "receipt export --since 1h")
		return strings.Contains(receipts, `"outcome":"succeeded"`)
	})
	for _, want := range []string{`"account":"prod","user":"admin.tokenFile"`, `"verb":"delete","target":"pod x","sha256":"`,
		`"signature":"`} {
		if !strings.Contains(receipts, want) {
			t.Errorf("no %s in %s", want, receipts)
		}
	}
	dir := t.TempDir()
	file := func(name, content string) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	pem, _ := runCLI(t, "receipt key")
	key := file("key", pem)
	good := file("good", "\ufeff"+strings.ReplaceAll(receipts, "\n", "\r\n"))
	bad := file("bad", receipts+strings.Replace(receipts, "pod x", "pod y", 1))
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"verify " + good, 0, " signatures are valid (key "},
		{"verify --bridge " + stoppedServerURL(t) + " --key " + key + " " + good, 0, " signatures are valid"},
		{"verify " + bad, 1, " was modified after it was signed\n"},
		{"verify -o json " + bad, 1, `"reason":`},
		{"verify --key " + good + " " + good, cmdutil.ExitUsage, "no PEM-encoded public key found"},
		{"verify " + file("empty", "\n"), 1, "contains no receipts"},
		{"verify " + dir + "/absent", cmdutil.ExitUsage, "cannot read receipts: open "},
		{"verify", cmdutil.ExitUsage, "missing argument FILE; usage: fairlead receipt verify FILE"},
		{"export --since -1h", cmdutil.ExitUsage, "positive duration such as 24h or 30d, got -1h0m0s"},
	} {
		if out, code := runCLI(t, "receipt "+c.args); code != c.code || !strings.Contains(out, c.want) {
			t.Errorf("fairlead receipt %s: exit code %d, want %d and %q\n%s", c.args, code, c.code, c.want, out)
		}
	}
}
