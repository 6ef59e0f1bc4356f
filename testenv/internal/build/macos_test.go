package build

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func writeFakeProgram(t *testing.T, path, script string) {
	t.Helper()
	must.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\n"+script+"\n"), 0o755))
}

// Apple's /usr/bin/java and the shims of version managers are not links into a JDK.
func TestJavaHomeEnv_ResolvesLauncher(t *testing.T) {
	usr, home := t.TempDir(), filepath.Join(t.TempDir(), "Temurin 25", "Contents", "Home")
	writeFakeProgram(t, filepath.Join(usr, "bin", "java"), `exec "`+home+`/bin/java" "$@"`)
	writeFakeProgram(t, filepath.Join(home, "bin", "java"), `
[ "$1" = -XshowSettings:properties ] && echo "    java.home = `+home+`" >&2
echo 'openjdk version "25.0.3"' >&2`)
	writeFakeProgram(t, filepath.Join(home, "bin", "javac"), "")
	t.Setenv("JAVA_HOME", usr)
	env, err := (&Cache{Dir: t.TempDir()}).javaHomeEnv(t.Context())
	if err != nil || !slices.Equal(env, []string{"JAVA_HOME=" + home}) {
		t.Errorf("got %v, %v; want JAVA_HOME=%s", env, err, home)
	}
}

func TestMakefile_RejectsUnsupportedUseBeforeCompiling(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip(`needs make: run "apt-get install make"`)
	}
	root, err := Root()
	must.NoError(t, err)
	fakes := t.TempDir()
	writeFakeProgram(t, filepath.Join(fakes, "uname"), "echo Darwin")
	writeFakeProgram(t, filepath.Join(fakes, "go"), `echo "compiling $*" >&2; exit 1`)
	t.Setenv("PATH", fakes+":"+os.Getenv("PATH"))
	t.Setenv("MAKEFLAGS", "")
	const needsLinux = "needs Linux, but this is Darwin"
	for arguments, want := range map[string]string{
		"demo": needsLinux, "test": needsLinux, "check": needsLinux, "test-all": needsLinux, "bench": needsLinux,
		"bin/testenv": needsLinux, "push": "compiling", "build": "compiling", "images BASE=debian": "compiling",
		"push BASE=debian": "only to make images", "dist BASE=debian": "only to make images",
	} {
		command := exec.CommandContext(t.Context(), "make", strings.Fields(arguments)...)
		command.Dir = root
		if output, err := command.CombinedOutput(); err == nil || !strings.Contains(string(output), want) {
			t.Errorf("make %s: got %q, %v; want %q", arguments, output, err, want)
		}
	}
}

// make push runs prepare to build the plugin.
func TestPrepare_ImportsNoLinuxPackageOnMacOS(t *testing.T) {
	root, err := Root()
	must.NoError(t, err)
	imports, err := Run(t.Context(), root, []string{"GOOS=darwin"}, "go", "list", "-deps", "./testenv/cmd/prepare")
	must.NoError(t, err)
	for _, pkg := range []string{"testenv/internal/sandbox", "testenv/internal/process"} {
		if strings.Contains(imports, pkg) {
			t.Errorf("prepare imports %s, which compiles only on Linux", pkg)
		}
	}
}
