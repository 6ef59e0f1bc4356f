package build

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func widgetPackage() prebuiltPackage {
	return prebuiltPackage{name: "widget", version: "1.9.2", versionLimit: "2.0.0", programs: []string{"widget"}}
}

// fakePath replaces PATH with a directory of shell scripts and returns that directory.
func fakePath(t *testing.T, scripts map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, script := range scripts {
		must.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	}
	t.Setenv("PATH", dir)
	t.Setenv("FAIRLEAD_INSTALL", "")
	return dir
}

func TestFindPrebuilt_UsesPathOnlyIfVersionFits(t *testing.T) {
	for output, fits := range map[string]bool{
		"Widget v1.9.2": true, "1.10.0": true, "1.9.1": false, "2.0.0": false, "version (devel)": false,
		"version (devel) built with go1.26.2": false,
	} {
		dir := fakePath(t, map[string]string{"widget": "echo '" + output + "'"})
		found, err := (&Cache{Dir: t.TempDir()}).findPrebuilt(t.Context(), widgetPackage())
		must.NoError(t, err)
		if (found == dir) != fits || (found == "") == fits {
			t.Errorf("version %q: found %q, want fits=%t", output, found, fits)
		}
	}
}

func TestFindPrebuilt_InstallsPinnedVersionOnce(t *testing.T) {
	calls := filepath.Join(t.TempDir(), "calls")
	fakePath(t, map[string]string{"micromamba": `echo "$@" >>` + calls + `
for arg; do case $arg in --prefix=*) /bin/mkdir -p "${arg#*=}/bin";; esac; done`})
	cache := &Cache{Dir: t.TempDir()}
	for range 2 {
		dir, err := cache.findPrebuilt(t.Context(), widgetPackage())
		must.NoError(t, err)
		if !strings.HasPrefix(dir, cache.Dir) || !exists(dir, ".") {
			t.Errorf("found %q, want a directory in the cache", dir)
		}
	}
	logged, err := os.ReadFile(calls)
	must.NoError(t, err)
	if text := string(logged); strings.Count(text, "\n") != 1 || !strings.Contains(text, "widget==1.9.2") {
		t.Errorf("micromamba calls:\n%s", text)
	}
}

func TestFindPrebuilt_ReportsFailedInstall(t *testing.T) {
	fakePath(t, map[string]string{"micromamba": "echo no network >&2; exit 1"})
	cache := &Cache{Dir: t.TempDir()}
	_, err := cache.findPrebuilt(t.Context(), widgetPackage())
	if err == nil || !strings.Contains(err.Error(), "no network") ||
		!strings.Contains(err.Error(), "FAIRLEAD_INSTALL") {
		t.Errorf("got %v, want the cause and the fix", err)
	}
	t.Setenv("FAIRLEAD_INSTALL", "no")
	if dir, err := cache.findPrebuilt(t.Context(), widgetPackage()); dir != "" || err != nil {
		t.Errorf("with FAIRLEAD_INSTALL=no: got %q, %v; want a build from source", dir, err)
	}
}

func TestControlPlane_RejectsUnknownSource(t *testing.T) {
	t.Setenv(ControlPlaneVariable, "binary")
	_, err := (&Cache{Dir: t.TempDir()}).ControlPlane(t.Context())
	if err == nil || !strings.Contains(err.Error(), `"binary": set it to source or prebuilt`) {
		t.Errorf("got %v", err)
	}
}
