package badinput

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/unreachable"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

func TestBridge_RejectsInvalidConfig(t *testing.T) {
	bridge := testenv.Program(t, testenv.BridgeProgram)
	dir := t.TempDir()
	database := unreachable.Address(t)
	base := fmt.Sprintf(
		"keyFile: %s/key\ndatabase: {dsn: \"u:p@tcp("+database+")/clouddriver\"}\nagents: {address: \"127.0.0.1:0\"}\nplugin: {address: \"127.0.0.1:0\", secretFile: %s/secret}\nadmin: {address: \"127.0.0.1:0\", tokenFile: %s/token}\nmetrics: {address: \"127.0.0.1:0\"}\n", dir, dir, dir)
	t.Run("missing key file", func(t *testing.T) {
		expectContains(t, runExpectingFailure(t, bridge, "--config", writeConfig(t, base)), "keyFile", dir+"/key",
			"fairlead-bridge key create")
	})
	key := filepath.Join(dir, "key")
	if err := os.WriteFile(key, []byte("too short\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Run("bad key file", func(t *testing.T) {
		expectContains(t, runExpectingFailure(t, bridge, "--config", writeConfig(t, base)), key, "32")
	})
	if err := os.WriteFile(key, []byte("AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Run("key file that every user may read", func(t *testing.T) {
		if err := os.Chmod(key, 0o644); err != nil {
			t.Fatal(err)
		}
		expectContains(t, runExpectingFailure(t, bridge, "--config", writeConfig(t, base)), "keyFile", key,
			"is world-readable (mode 0644)", "chmod 0600", "defaultMode: 0440")
		if err := os.Chmod(key, 0o600); err != nil {
			t.Fatal(err)
		}
	})
	t.Run("key file that the bridge may not read", func(t *testing.T) {
		if os.Getuid() != 0 {
			t.Skip("needs root: to run a program as another user")
		}
		// The other user can read everything except the key.
		publicDir, err := os.MkdirTemp("", "unreadable-") // t.TempDir is accessible only to its owner.
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = os.RemoveAll(publicDir) }()
		if err := os.Chmod(publicDir, 0o755); err != nil {
			t.Fatal(err)
		}
		program, config, privateKey := filepath.Join(publicDir, "fairlead-bridge"), filepath.Join(publicDir,
			"config.yml"),
			filepath.Join(publicDir, "key")
		if out, err := exec.CommandContext(t.Context(), "cp", bridge, program).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		for file, content := range map[string]string{config: strings.ReplaceAll(base, dir+"/key", privateKey),
			privateKey: "AAAA\n"} {
			mode := os.FileMode(0o644)
			if file == privateKey {
				mode = 0o600
			}
			if err := os.WriteFile(file, []byte(content), mode); err != nil {
				t.Fatal(err)
			}
		}
		const nobody = 65534
		command := exec.CommandContext(t.Context(), program, "--config", config)
		command.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
		out, err := command.CombinedOutput()
		if err == nil {
			t.Error("it started")
		}
		expectContains(t, string(out), "keyFile", privateKey, "is not readable by user 65534",
			"securityContext.fsGroup")
	})
	t.Run("invalid identity rules", func(t *testing.T) {
		text := runExpectingFailure(t, bridge,
			"--config", writeConfig(t, strings.Replace(base, "agents: {",
				"agents: {serviceAccounts: [{issuer: \"https://i\", subjects: [x], accounts: [a]}], certificates: [{accounts: [a], subject: [\"(\"]}], ", 1)))
		expectContains(t, text, "agents.serviceAccounts[0]: audience: required setting is missing",
			"agents.certificates[0]: subject: \"(\" is not a valid regular expression")
	})
	t.Run("certificate without a key", func(t *testing.T) {
		text := runExpectingFailure(t, bridge,
			"--config", writeConfig(t, strings.Replace(base, "agents: {", "agents: {tls: {certFile: /nowhere/tls.crt}, ", 1)))
		expectContains(t, text, "agents.tls.certFile and agents.tls.keyFile: must be set together",
			"/nowhere/tls.crt: no such file")
	})
	t.Run("unknown key", func(t *testing.T) {
		expectContains(t, runExpectingFailure(t, bridge, "--config", writeConfig(t, base+"databse: {}\n")),
			"config.yml:7", "databse", "database")
	})
	t.Run("negative duration", func(t *testing.T) {
		text := runExpectingFailure(t, bridge, "--config", writeConfig(t, base+"operations: {agentWaitTimeout: -3s}\n"))
		expectContains(t, text, "operations.agentWaitTimeout", "-3s")
	})
	t.Run("database that is down", func(t *testing.T) {
		runUntilOutput(t, []string{database + "/clouddriver", "connection refused"}, bridge, "--config",
			writeConfig(t, base))
	})
}

func TestBridge_ServesAccountsAndReportsMissingTemplates(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster, WithoutKubectl: true,
	})
	db := openDB(t, env)
	// The template tables do not exist before Clouddriver's first start.
	for _, table := range []string{"cats_v1_resource_template", "cats_v1_rel_template"} {
		if _, err := db.ExecContext(t.Context(), "RENAME TABLE "+table+" TO hidden_"+table); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := env.Restart(ctx, "bridge", 0, false); err != nil {
		t.Fatal(err)
	}
	client, err := env.Bridges[0].AdminClient()
	if err != nil {
		t.Fatal(err)
	}
	if err := testenv.Wait(ctx, func(ctx context.Context) error {
		accounts, err := client.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
		if err != nil {
			return err
		}
		if len(accounts.Msg.GetAccounts()) != 1 || accounts.Msg.GetAccounts()[0].GetState() != "connected" {
			return fmt.Errorf("accounts are %v", accounts.Msg.GetAccounts())
		}
		status, err := client.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
		if err != nil {
			return err
		}
		return checkContains(fmt.Sprint(status.Msg.GetProblems()), []string{"cats_v1"})
	}); err != nil {
		t.Fatal(err)
	}
}
