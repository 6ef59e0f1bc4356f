package build

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// newPinnedCache returns a cache whose lock file for Orca has the given jars. They are already downloaded, each
// with its coordinates as its content.
func newPinnedCache(t *testing.T, coordinates ...string) (*Cache, []pinnedJar) {
	t.Helper()
	cache := newIsolatedCache(t)
	cache.Root = t.TempDir()
	t.Setenv("FAIRLEAD_ORCA_HOME", "")
	t.Setenv("FAIRLEAD_ORCA_IMAGE", "")
	createFiles(t, cache.Root, "testenv/spinnaker/orca.yml")

	var lock []byte
	for _, jar := range coordinates {
		lock = fmt.Appendf(lock, "%s %x\r\n", jar, sha256.Sum256([]byte(jar)))
	}
	lockFile := filepath.Join(cache.Root, "testenv/spinnaker/orca.lock")
	must.NoError(t, os.WriteFile(lockFile, lock, 0o644))
	jars, err := readLockFile(lockFile)
	must.NoError(t, err)
	for i, jar := range jars {
		createFiles(t, filepath.Join(cache.Dir, jarsName), jar.repositoryPath())
		path := filepath.Join(cache.Dir, jarsName, jar.repositoryPath())
		must.NoError(t, os.WriteFile(path, []byte(coordinates[i]), 0o644))
	}
	return cache, jars
}

func TestPublished_HasPinnedJarsInOrderAndDefaults(t *testing.T) {
	cache, _ := newPinnedCache(t, "io.spinnaker.orca:orca-web:2026.4.3", "b:core:1", "a:core:1", "a:native:2:linux")
	orca, err := cache.Service(t.Context(), "orca")
	must.NoError(t, err)

	var names []string
	for _, entry := range filepath.SplitList(orca.ClassPath) {
		names = append(names, filepath.Base(entry))
	}
	want := []string{"orca-web-2026.4.3.jar", "core-1.jar", "a.core-1.jar", "native-2-linux.jar", "config"}
	if !slices.Equal(names, want) {
		t.Errorf("the class path has %v, want %v", names, want)
	}
}

func TestPublished_RejectsChangedJar(t *testing.T) {
	cache, jars := newPinnedCache(t, "io.spinnaker.orca:orca-web:2026.4.3", "a:core:1")
	changed := filepath.Join(cache.Dir, jarsName, jars[1].repositoryPath())
	must.NoError(t, os.WriteFile(changed, []byte("other"), 0o644))

	_, err := cache.Service(t.Context(), "orca")
	_, isSkip := errors.AsType[*MissingError](err)
	if err == nil || isSkip || !strings.Contains(err.Error(), "core-1.jar") {
		t.Errorf("got %v, want an error that names the jar", err)
	}
	if _, err := os.Stat(changed); err == nil {
		t.Error("the next attempt would use the changed jar again")
	}
	if left, _ := filepath.Glob(filepath.Join(cache.Dir, "orca", "*")); len(left) > 0 {
		t.Errorf("the cache has %v", left)
	}
}

func TestReadLockFile_NamesInvalidLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "orca.lock")
	must.NoError(t, os.WriteFile(path, []byte("a:b:1 "+strings.Repeat("0", 64)+"\na:b:2\n"), 0o644))
	if _, err := readLockFile(path); err == nil || !strings.Contains(err.Error(), "orca.lock:2:") {
		t.Errorf("got %v, want an error for line 2", err)
	}
}

func TestLockFiles_PinThePublishedRelease(t *testing.T) {
	if !version(PublishedRelease).matches(DefaultClouddriver) {
		t.Errorf("tests ask for Clouddriver %s, which is not %s", DefaultClouddriver, PublishedRelease)
	}
	for _, service := range PublishedServices() {
		jars, err := readLockFile(filepath.Join("../../spinnaker", service+".lock"))
		must.NoError(t, err)
		if want := service + "-web-" + PublishedRelease + ".jar"; jars[0].fileName != want {
			t.Errorf("%s starts with %s, want %s", service, jars[0].fileName, want)
		}
		for _, jar := range jars {
			if strings.HasPrefix(jar.group, "io.spinnaker.") && jar.version != PublishedRelease {
				t.Errorf("%s has %s", service, jar.fileName)
			}
		}
	}
}
