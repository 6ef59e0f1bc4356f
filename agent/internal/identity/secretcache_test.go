package identity

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/secrets"
)

func TestATokenInASecretFollowsItsRotationAndOutlivesItsStore(t *testing.T) {
	file := filepath.Join(t.TempDir(), "armory-agent.yml")
	content := "clouddriver: {auth: {token: 'encrypted:k8s!n:agents!k:token'}}\nkubernetes: {accounts: []}"
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(config.Options{File: file, Root: t.TempDir(), Getenv: func(string) string { return "" }})
	if err != nil {
		t.Fatal(err)
	}
	answer, away, asked := "flt_one\n", error(nil), 0
	kept := &SecretCache{refreshInterval: time.Hour, entries: map[string]cachedSecret{},
		read: func(_ context.Context, from secrets.Reference) ([]byte, error) {
			asked++
			if from.String() != "encrypted:k8s!n:agents!k:token" {
				t.Error(from)
			}
			return []byte(answer), away
		}}
	expect := func(want string, times int) {
		t.Helper()
		if got, err := kept.Token(cfg.Clouddriver.Token); err != nil || got != want || asked != times {
			t.Errorf("%q after %d reads, %v; want %q after %d", got, asked, err, want, times)
		}
	}
	expect("flt_one", 1)
	answer = "flt_two"
	expect("flt_one", 1)
	kept.refreshInterval = 0
	expect("flt_two", 2)
	away = errors.New("sealed")
	expect("flt_two", 3)
	clear(kept.entries)
	if _, err := kept.Token(cfg.Clouddriver.Token); !errors.Is(err, away) {
		t.Error(err)
	}
}

func TestPasswordsAreTextsOrSecrets(t *testing.T) {
	kept := &SecretCache{entries: map[string]cachedSecret{}, read: func(context.Context, secrets.Reference) ([]byte,
		error) {
		return []byte(" of a secret \n"), nil
	}}
	if kept.Password("") != nil {
		t.Error("there is a password where none is given")
	}
	for given, want := range map[config.Secret]string{" text ": " text ", "encrypted:k8s!n:x!k:y": " of a secret "} {
		if got, err := kept.Password(given)(); err != nil || string(got) != want {
			t.Errorf("%q: %q %v", given.Reveal(), got, err)
		}
	}
}
