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
	t.Setenv("PATH", filepath.Join(writeFakeJDK(t, "17.0.9"), "bin"))
	for _, version := range []string{"17.0.9", "21", "25.0.3", "28-ea"} {
		home := writeFakeJDK(t, version)
		t.Setenv("JAVA_HOME", home)
		if got, err := Java().Find(); got != javaProgram(home) {
			t.Errorf("JDK %s: got %q, %v", version, got, err)
		}
	}
}

func TestJavaHome_ExplainsUnusableJavaHome(t *testing.T) {
	usable := writeFakeJDK(t, "21.0.1")
	t.Setenv("PATH", filepath.Join(usable, "bin"))
	for reason, home := range map[string]string{
		"is Java 8":      writeFakeJDK(t, "1.8.0_402"),
		"is Java 11":     writeFakeJDK(t, "11.0.30"),
		"is a JRE":       writeFakeJRE(t, "17.0.9"),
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

func TestJDKPackage_IsDefaultUnlessTooOld(t *testing.T) {
	for osRelease, want := range map[string]string{
		"VERSION_CODENAME=bookworm": "default-jdk-headless",
		"VERSION_CODENAME=trixie":   "default-jdk-headless",
		"VERSION_CODENAME=noble":    "default-jdk-headless",
		"VERSION_CODENAME=jammy":    jdk17Package,
		"UBUNTU_CODENAME=jammy":     jdk17Package,
	} {
		if got := jdkPackageFor(osRelease); got != want {
			t.Errorf("%s: got %s, want %s", osRelease, got, want)
		}
	}
}
