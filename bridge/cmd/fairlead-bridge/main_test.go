package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/internal/testing/unreachable"
)

func TestMain(m *testing.M) {
	if os.Getenv(runMainVariable) != "" {
		main()
		return
	}
	goleak.VerifyTestMain(m)
}

func execute(t *testing.T, args ...string) (string, error) {
	t.Helper()
	c := newRootCommand()
	var out bytes.Buffer
	c.SetOut(&out)
	c.SetErr(&out)
	c.SetArgs(args)
	err := c.ExecuteContext(t.Context())
	return out.String(), err
}

func TestCommands_CheckConfigAndCreateKeys(t *testing.T) {
	dir := t.TempDir()
	key, file := filepath.Join(dir, "key"), filepath.Join(dir, "fairlead-bridge.yml")
	if _, err := execute(t, "key", "create", key); err != nil {
		t.Fatal(err)
	}
	if _, err := execute(t, "key", "create", key); err == nil || !strings.Contains(err.Error(), "was not overwritten") {
		t.Errorf("second key create: %v", err)
	}
	content, err := os.ReadFile(key)
	if output, showErr := execute(t, "key", "show", key); err != nil || showErr != nil || output != string(content) {
		t.Errorf("%q, %v, %v", output, err, showErr)
	}
	write := func(content string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("keyFile: " + key + "\ndatabase: {dsn: u@tcp(h)/d}\nplugin: {secretFile: ./s}\nadmin: {tokenFile: ./t}\n")
	if out, err := execute(t, "config", "check", "--config", file); err != nil || !strings.Contains(out, "is valid") {
		t.Errorf("%s, %v", out, err)
	}
	write("keyFiles: x\n")
	for _, args := range [][]string{{"config", "check", "--config", file}, {"--config", file}} {
		if _, err := execute(t, args...); err == nil ||
			!strings.Contains(err.Error(), file+":1: keyFiles: unknown setting; did you mean keyFile?") {
			t.Errorf("%v: %v", args, err)
		}
	}
	if out, err := execute(t, "config", "keys"); err != nil ||
		!strings.Contains(out, "FAIRLEAD_DATABASE_PASSWORD_FILE") {
		t.Errorf("%s, %v", out, err)
	}
}

func TestCommands_WarnAboutMisspelledVariables(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "") // The test itself may run in a pod.
	for name, value := range map[string]string{
		"FAIRLEAD_KEY_FILE":           filepath.Join(t.TempDir(), "absent"),
		"FAIRLEAD_DATABASE_DSN":       "u@tcp(" + unreachable.Address(t) + ")/d",
		"FAIRLEAD_PLUGIN_SECRET_FILE": filepath.Join(t.TempDir(), "secret"),
		"FAIRLEAD_ADMIN_TOKEN_FILE":   filepath.Join(t.TempDir(), "token"),

		"FAIRLEAD_ACCOUNTS_CIRCUIT_BREAKER_PRECENT": "hunter2",
	} {
		t.Setenv(name, value)
	}
	checkOutput, err := execute(t, "config", "check")
	if err != nil {
		t.Error(err)
	}
	startOutput, err := execute(t)
	if err == nil {
		t.Error("the bridge started without its encryption key")
	}

	const want = "FAIRLEAD_ACCOUNTS_CIRCUIT_BREAKER_PRECENT; did you mean FAIRLEAD_ACCOUNTS_CIRCUIT_BREAKER_PERCENT?"
	for _, output := range []string{checkOutput, startOutput} {
		if !strings.Contains(output, want) || strings.Contains(output, "hunter2") {
			t.Errorf("got %q, want %q without the value", output, want)
		}
	}
}
