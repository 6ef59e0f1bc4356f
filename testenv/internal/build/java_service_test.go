package build

import (
	"archive/zip"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

const fakeMain = "com.netflix.spinnaker.orca.Main"

// writeFakeJar writes a jar with the headers of class files. majorVersions is keyed by the name of the entry.
func writeFakeJar(t *testing.T, name string, majorVersions map[string]byte) (path string) {
	t.Helper()
	var content bytes.Buffer
	archive := zip.NewWriter(&content)
	for entry, major := range majorVersions {
		file, err := archive.Create(entry)
		must.NoError(t, err)
		_, err = file.Write([]byte{0xca, 0xfe, 0xba, 0xbe, 0, 0, 0, major})
		must.NoError(t, err)
	}
	must.NoError(t, archive.Close())

	path = filepath.Join(t.TempDir(), name)
	must.NoError(t, os.WriteFile(path, content.Bytes(), 0o644))
	return path
}

// fakeServiceClassPath returns the class path of a service whose main class is older than its other classes.
func fakeServiceClassPath(t *testing.T, major byte, kork string) string {
	t.Helper()
	return writeFakeJar(t, "kork-core-"+kork+".jar", map[string]byte{"Library.class": 52}) + ":" +
		writeFakeJar(t, "orca-web.jar", map[string]byte{
			"com/netflix/spinnaker/orca/Main.class":       52,
			"com/netflix/spinnaker/orca/Controller.class": major,
			"META-INF/versions/99/Optional.class":         143,
		})
}

func TestJavaFor_FollowsClassFiles(t *testing.T) {
	for release, test := range map[string]struct {
		major   byte
		kork    string
		version string
	}{
		"Java 8 classes": {52, "7.99.1", "11.0.30"},
		"1.26":           {55, "7.109.0", "11.0.30"},
		"1.32":           {55, "7.188.1", "11.0.30"},
		"1.33":           {55, "7.206.1", "17.0.9"},
		"1.35":           {55, "7.237.0", "17.0.9"},
		"1.38":           {61, "7.254.0", "17.0.9"},
		"2026.2":         {61, "2026.2.3", "17.0.9"},
		"2026.4":         {69, "2026.4.0", "25.0.3"},
		"a later Java":   {73, "main-900", "29.0.1"},
	} {
		t.Run(release, func(t *testing.T) {
			want := writeFakeJRE(t, test.version)
			t.Setenv("JAVA_HOME", writeFakeJDK(t, "21.0.1"))
			t.Setenv("PATH", filepath.Join(want, "bin"))
			classPath := fakeServiceClassPath(t, test.major, test.kork)

			got, err := (&Cache{Dir: t.TempDir()}).JavaFor(t.Context(), classPath, fakeMain)
			if got.Program != javaProgram(want) {
				t.Errorf("got %+v and error %v, want Java %s", got, err, test.version)
			}
		})
	}
}

func TestJavaFor_RunsPluginHostOnBuildJDK(t *testing.T) {
	jdk := writeFakeJDK(t, "25.0.3")
	t.Setenv("JAVA_HOME", jdk)
	jar := writeFakeJar(t, "host.jar", map[string]byte{"io/fairlead/host/Host.class": 55})

	got, err := (&Cache{Dir: t.TempDir()}).JavaFor(t.Context(), jar, hostMain)
	must.NoError(t, err)
	if want := (ServiceJava{Program: javaProgram(jdk), Target: 11}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestJavaFor_NamesMissingVersion(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	t.Setenv("FAIRLEAD_INSTALL", "no")
	cache := &Cache{Dir: t.TempDir(), Scope: FullScope}

	_, err := cache.JavaFor(t.Context(), fakeServiceClassPath(t, 143, "main-900"), fakeMain)
	if _, isMissing := errors.AsType[*MissingError](err); !isMissing || !strings.Contains(err.Error(), "Java 99") {
		t.Errorf("got %v, want a MissingError for Java 99", err)
	}
}

func TestJavaFor_RejectsClassPathWithoutMainClass(t *testing.T) {
	jar := writeFakeJar(t, "library.jar", map[string]byte{"Library.class": 61})
	_, err := (&Cache{Dir: t.TempDir()}).JavaFor(t.Context(), jar, fakeMain)
	if err == nil || !strings.Contains(err.Error(), fakeMain) {
		t.Errorf("got %v, want an error that names %s", err, fakeMain)
	}
}
