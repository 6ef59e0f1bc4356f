package build

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestService_HasJarsOfStartScriptAndDefaults(t *testing.T) {
	home := t.TempDir()
	for name, content := range map[string]string{
		"lib/a.jar": "", "lib/orca-web-2026.2.3.jar": "", "config/orca.yml": "",
		"bin/orca": "CLASSPATH=$APP_HOME/lib/orca-web-2026.2.3.jar:$APP_HOME/lib/a.jar",
	} {
		must.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(home, name)), 0o700))
		must.NoError(t, os.WriteFile(filepath.Join(home, name), []byte(content), 0o600))
	}
	t.Setenv("FAIRLEAD_ORCA_HOME", home)
	orca, err := (&Cache{}).Service(t.Context(), "orca")
	must.NoError(t, err)
	want := home + "/lib/orca-web-2026.2.3.jar:" + home + "/lib/a.jar:" + home + "/config"
	if orca.Version != "2026.2.3" || orca.ClassPath != want {
		t.Errorf("got %+v, want version 2026.2.3 and class path %s", orca, want)
	}
}

func TestService_WrongHomeIsErrorAndNotSkip(t *testing.T) {
	t.Setenv("FAIRLEAD_ORCA_HOME", t.TempDir())
	_, err := (&Cache{}).Service(t.Context(), "orca")
	var missing *MissingError
	if err == nil || errors.As(err, &missing) || !strings.Contains(err.Error(), "lib/orca-web*.jar") {
		t.Errorf("got %v, want an error that names the jar", err)
	}
}

func TestDeck_IsMissingOnlyWithoutHome(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	t.Setenv("FAIRLEAD_DECK_IMAGE", "")
	t.Setenv("FAIRLEAD_DECK_HOME", "")
	var missing *MissingError
	if _, err := (&Cache{}).Deck(t.Context()); !errors.As(err, &missing) || missing.Part != "deck" {
		t.Errorf("got %v, want a MissingError for deck", err)
	}
	t.Setenv("FAIRLEAD_DECK_HOME", t.TempDir())
	_, err := (&Cache{}).Deck(t.Context())
	if err == nil || errors.As(err, &missing) || !strings.Contains(err.Error(), "html/index.html") {
		t.Errorf("got %v, want an error that names the page", err)
	}
}
