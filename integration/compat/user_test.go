package compat

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const commandTimeout = 2 * time.Minute

// user runs the CLI with a token.
type user struct{ cli, bridge, tokenFile string }

// token is a created token. File has its secret.
type token struct{ ID, Token, File string }

func (u user) try(ctx context.Context, stdin, arguments string) (string, error) {
	command := exec.CommandContext(ctx, u.cli, "--bridge", u.bridge, "--token-file", u.tokenFile)
	command.Args = append(command.Args, strings.Fields(arguments)...)
	command.Stdin = strings.NewReader(stdin)
	var stderr strings.Builder
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		err = fmt.Errorf("fairlead %s: %w: %s%s", arguments, err, out, &stderr)
	}
	return unwrapLines(out), err
}

func (u user) run(t *testing.T, stdin, arguments string) string {
	t.Helper()
	out, err := u.try(must.Context(t, commandTimeout), stdin, arguments)
	must.NoError(t, err)
	return out
}

// awaitOutput repeats a command until it prints a text, with any exit code.
func (u user) awaitOutput(t *testing.T, arguments, text string) {
	t.Helper()
	must.NoError(t, testenv.Wait(must.Context(t, commandTimeout), func(ctx context.Context) error {
		if out, _ := u.try(ctx, "", arguments); !strings.Contains(out, text) {
			return fmt.Errorf("the output of fairlead %s lacks %q: %s", arguments, text, out)
		}
		return nil
	}))
}

func (u user) createToken(t *testing.T, flags string) (created token) {
	t.Helper()
	must.NoError(t, json.Unmarshal([]byte(u.run(t, "", "token create -o json "+flags)), &created))
	created.File = filepath.Join(t.TempDir(), "token")
	must.NoError(t, os.WriteFile(created.File, []byte(created.Token), 0o600))
	return created
}

func (u user) deploy(t *testing.T, accounts ...string) {
	t.Helper()
	for _, account := range accounts {
		u.run(t, `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"web","namespace":"default"}}`,
			"kubectl "+account+" -- apply -f -")
	}
}

func unwrapLines(output []byte) string { return strings.Join(strings.Fields(string(output)), " ") }
