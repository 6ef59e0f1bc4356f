package build

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// openWithFakeInstallers opens an empty cache on a machine whose installers fail the test.
func openWithFakeInstallers(t *testing.T, scope string) *Cache {
	t.Helper()
	bin := t.TempDir()
	log := filepath.Join(bin, "log")
	for _, name := range []string{"apt-get", "micromamba", "go", "mvn", "npm", "docker", "git"} {
		must.NoError(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\necho $0 $* >>"+log+"\n"), 0o755))
	}
	t.Cleanup(func() {
		if commands, err := os.ReadFile(log); err == nil {
			t.Errorf("these commands ran:\n%s", commands)
		}
	})
	t.Setenv("PATH", bin)
	t.Setenv("FAIRLEAD_INSTALL", "")
	t.Setenv("FAIRLEAD_CACHE", t.TempDir())
	t.Setenv(ScopeVariable, scope)
	cache, err := Open()
	must.NoError(t, err)
	return cache
}

// missingPart returns the part that a call reports as missing, or "".
func missingPart[T any](_ T, err error) string {
	if missing, ok := errors.AsType[*MissingError](err); ok {
		return missing.Part
	}
	return ""
}

func TestScope_WithholdsThirdPartyServers(t *testing.T) {
	for scope, want := range map[string]string{"": "setup", "basic": DeferredPart} {
		cache := openWithFakeInstallers(t, scope)
		ctx := t.Context()
		for name, got := range map[string]string{
			"control plane": missingPart(cache.ControlPlane(ctx)),
			"node":          missingPart(cache.Node(ctx)),
			"Vault":         missingPart(cache.VaultProgram(ctx)),
			"Dex":           missingPart(cache.Go(ctx, Dex())),
			"kubectl 1.22":  missingPart(cache.ImageKubectl(ctx)),
			"npm packages":  missingPart(cache.NodeModules(ctx)),
			"axe":           missingPart(cache.Axe(ctx)),
			"release":       missingPart(cache.Released(ctx, "e9634e3")),
		} {
			if got != want {
				t.Errorf("with %s=%q, %s needs %q, want %q", ScopeVariable, scope, name, got, want)
			}
		}
	}
}

func TestScope_PlainGoTestInstallsAndBuildsNothing(t *testing.T) {
	cache := openWithFakeInstallers(t, "")
	absent := Tool{Part: "widget", Find: func() (string, error) { return "", os.ErrNotExist }}
	for name, got := range map[string]string{
		"Debian package": missingPart(cache.Tool(t.Context(), absent)),
		"bridge":         missingPart(cache.Go(t.Context(), Bridge())),
		"plugin":         missingPart(cache.PluginJar(t.Context())),
		"plugin host":    missingPart(cache.Clouddriver(t.Context(), Host)),
		"Orca":           missingPart(cache.Service(t.Context(), "orca")),
	} {
		if got == "" {
			t.Errorf("%s is not reported as missing", name)
		}
	}
}

func TestOpen_RejectsUnknownScope(t *testing.T) {
	t.Setenv(ScopeVariable, "no")
	if _, err := Open(); err == nil {
		t.Error("the value was accepted")
	}
}
