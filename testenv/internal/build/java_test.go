package build

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func writeFakeJRE(t *testing.T, version string) (home string) {
	t.Helper()
	home = t.TempDir()
	writeFakeProgram(t, javaProgram(home), `echo '    java.home = `+home+`'; echo 'openjdk version "`+version+`"'`)
	return home
}

func writeFakeJDK(t *testing.T, version string) (home string) {
	t.Helper()
	home = writeFakeJRE(t, version)
	writeFakeProgram(t, filepath.Join(home, "bin", "javac"), "")
	return home
}

func TestJava_PrefersAnyRecentJDKInJavaHome(t *testing.T) {
	t.Setenv("PATH", filepath.Join(writeFakeJDK(t, "25.0.1"), "bin"))
	for _, version := range []string{"25", "25.0.3", "28-ea"} {
		home := writeFakeJDK(t, version)
		t.Setenv("JAVA_HOME", home)
		if got, err := Java().Find(); got != javaProgram(home) {
			t.Errorf("JDK %s: got %q, %v", version, got, err)
		}
	}
}

func TestJavaHome_ExplainsUnusableJavaHome(t *testing.T) {
	usable := writeFakeJDK(t, "25.0.1")
	t.Setenv("PATH", filepath.Join(usable, "bin"))
	for reason, home := range map[string]string{
		"is Java 8":      writeFakeJDK(t, "1.8.0_402"),
		"is Java 24":     writeFakeJDK(t, "24.0.2"),
		"is a JRE":       writeFakeJRE(t, "25.0.3"),
		"does not exist": t.TempDir(),
	} {
		t.Setenv("JAVA_HOME", home)
		var reported string
		cache := &Cache{Dir: t.TempDir(), OnProgress: func(text string) { reported = text }}
		got, err := cache.JavaHome(t.Context())
		must.NoError(t, err)
		if got != usable || !strings.Contains(reported, reason) {
			t.Errorf("got %s and %q, want %s and %q", got, reported, usable, reason)
		}
	}
}
