package build

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestOrca_OrdersJarsLikeStartScript(t *testing.T) {
	home := t.TempDir()
	for name, content := range map[string]string{
		"lib/a.jar": "", "lib/orca-web-2026.2.3.jar": "",
		"bin/orca": "CLASSPATH=$APP_HOME/lib/orca-web-2026.2.3.jar:$APP_HOME/lib/a.jar",
	} {
		must.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(home, name)), 0o700))
		must.NoError(t, os.WriteFile(filepath.Join(home, name), []byte(content), 0o600))
	}
	t.Setenv(orcaHomeVariable, home)
	orca, err := (&Cache{}).Orca(t.Context())
	must.NoError(t, err)
	want := home + "/lib/orca-web-2026.2.3.jar:" + home + "/lib/a.jar"
	if orca.Version != "2026.2.3" || orca.ClassPath != want {
		t.Errorf("got %+v, want version 2026.2.3 and class path %s", orca, want)
	}
}

func TestOrca_WrongHomeIsErrorAndNotSkip(t *testing.T) {
	t.Setenv(orcaHomeVariable, t.TempDir())
	_, err := (&Cache{}).Orca(t.Context())
	var missing *MissingError
	if err == nil || errors.As(err, &missing) || !strings.Contains(err.Error(), "lib/orca-web*.jar") {
		t.Errorf("got %v, want an error that names the jar", err)
	}
}

func TestOrca_MissingWithoutHomeAndDocker(t *testing.T) {
	t.Setenv(orcaHomeVariable, "")
	t.Setenv(orcaImageVariable, "")
	t.Setenv("PATH", t.TempDir())
	_, err := (&Cache{}).Orca(t.Context())
	var missing *MissingError
	if !errors.As(err, &missing) || missing.Part != "orca" || !strings.Contains(err.Error(), orcaHomeVariable) {
		t.Errorf("got %v, want a MissingError that names %s", err, orcaHomeVariable)
	}
}
