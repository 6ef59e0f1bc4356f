package build

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// newIsolatedCache returns a cache in an environment without Clouddriver, Maven or Docker.
func newIsolatedCache(t *testing.T) *Cache {
	t.Helper()
	t.Setenv("HOME", t.TempDir())
	t.Setenv("PATH", t.TempDir())
	t.Setenv("FAIRLEAD_INSTALL", "no")
	for _, variable := range []string{homeVariable, imageVariable, "MAVEN_ARGS", "MAVEN_OPTS"} {
		t.Setenv(variable, "")
	}
	return &Cache{Dir: t.TempDir()}
}

// createFiles creates empty files.
func createFiles(t *testing.T, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// fakeDistribution creates an unpacked Clouddriver with empty jars. Only their names are inspected.
func fakeDistribution(t *testing.T, version, springBoot string) string {
	t.Helper()
	home := t.TempDir()
	createFiles(t, home, "lib/clouddriver-kubernetes-"+version+".jar", "lib/clouddriver-web-"+version+".jar",
		"lib/spring-boot-"+springBoot+".jar", "lib/spring-boot-actuator-9.9.9.jar")
	return home
}

func TestClouddriver_FailsImmediatelyWithAdviceIfMissing(t *testing.T) {
	cache := newIsolatedCache(t)
	var err error
	synctest.Test(t, func(t *testing.T) {
		started := time.Now()
		_, err = cache.Clouddriver(t.Context(), "2026.2")
		if waited := time.Since(started); waited > 0 {
			t.Errorf("the lookup waited on timers for %v", waited)
		}
	})
	var missing *MissingError
	if !errors.As(err, &missing) || missing.Part != "clouddriver" {
		t.Fatalf("error %v", err)
	}
	for _, word := range []string{
		"Clouddriver 2026.2 was not found", homeVariable, imageVariable, "Maven Central has " + PublishedRelease,
		"docker not found",
	} {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("%q is not in: %v", word, err)
		}
	}
}

func TestClouddriver_DetectsReleaseAndGeneration(t *testing.T) {
	for _, test := range []struct {
		version, springBoot, release string
		generation                   Generation
	}{
		{"8.0.4", "2.2.5.RELEASE", "1.26", Javax},
		{"5.74.8", "2.2.5.RELEASE", "1.27", Javax},
		{"5.76.9", "2.2.13.RELEASE", "1.28", Javax},
		{"5.90.2", "2.7.18", "1.36", Javax},
		{"2025.3.1", "2.7.18", "2025.3.1", Javax},
		{"2026.1-14", "3.1.12", "2026.1-14", Jakarta},
		{"2026.4.3", "4.1.1", "2026.4.3", Jakarta},
		{"main-204", "3.5.16", "main-204", Jakarta},
		{"main-7", "2.7.18", "main-7", Javax},
		{"0.1.0-SNAPSHOT", "3.5.16", "0.1.0-SNAPSHOT", Jakarta},
	} {
		cache := newIsolatedCache(t)
		home := fakeDistribution(t, test.version, test.springBoot)
		t.Setenv(homeVariable, home)
		found, err := cache.Clouddriver(t.Context(), "")
		if err != nil {
			t.Errorf("%s: %v", test.version, err)
			continue
		}
		if found.Release != test.release || found.Generation != test.generation ||
			found.Source != homeVariable+"="+home {
			t.Errorf("%s: %+v", test.version, found)
		}
		jars := filepath.SplitList(found.ClassPath)
		if len(jars) != 4 || filepath.Dir(jars[0]) != filepath.Join(home, "lib") {
			t.Errorf("%s: class path %s", test.version, found.ClassPath)
		}
	}
}

func TestClouddriver_OrdersJarsLikeStartScript(t *testing.T) {
	cache := newIsolatedCache(t)
	home := fakeDistribution(t, "5.95.0", "2.7.18")
	t.Setenv(homeVariable, home)
	createFiles(t, home, "bin/clouddriver")
	script := "CLASSPATH=$APP_HOME/config:$APP_HOME/lib/clouddriver-web-5.95.0.jar:$APP_HOME/lib/spring-boot-2.7.18.jar" +
		":$APP_HOME/lib/clouddriver-kubernetes-5.95.0.jar\n"
	if err := os.WriteFile(filepath.Join(home, "bin", "clouddriver"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	found, err := cache.Clouddriver(t.Context(), "1.38")
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, jar := range filepath.SplitList(found.ClassPath) {
		names = append(names, filepath.Base(jar))
	}
	want := []string{
		"clouddriver-web-5.95.0.jar", "spring-boot-2.7.18.jar", "clouddriver-kubernetes-5.95.0.jar",
		"spring-boot-actuator-9.9.9.jar",
	}
	if !slices.Equal(names, want) {
		t.Errorf("%v, want %v", names, want)
	}
}

func TestVersion_MatchesRequestedRelease(t *testing.T) {
	available := []version{"5.95.0", "2026.2.3", "5.90.2", "2026.1.2", "2026.2.10"}
	for requested, want := range map[string]version{
		"": "2026.2.10", "2026.2": "2026.2.10", "2026.2.3": "2026.2.3", "2026.1": "2026.1.2",
		"1.38": "5.95.0", "1.36.1": "5.90.2", "5.90": "5.90.2", "1.37": "none", "2026": "2026.2.10", "202": "none",
	} {
		newest := version("none")
		for _, v := range available {
			if v.matches(requested) && (newest == "none" || v.compare(newest) > 0) {
				newest = v
			}
		}
		if newest != want {
			t.Errorf("%q: %s, want %s", requested, newest, want)
		}
	}
}

func TestClouddriver_FallsBackToSameGeneration(t *testing.T) {
	cache := newIsolatedCache(t)
	t.Setenv(homeVariable, fakeDistribution(t, "5.90.2", "2.7.18"))
	if found, err := cache.ClouddriverOrSameGeneration(t.Context(), "1.38"); err != nil || found.Release != "1.36" {
		t.Errorf("for 1.38: %+v, %v", found, err)
	}

	t.Setenv(homeVariable, fakeDistribution(t, "2026.2.3", "3.5.16"))
	_, err := cache.ClouddriverOrSameGeneration(t.Context(), "1.38")
	var missing *MissingError
	if !errors.As(err, &missing) || !strings.Contains(err.Error(), "has 2026.2.3") {
		t.Errorf("without the generation: %v", err)
	}
}

func TestClouddriver_ErrorNamesInvalidVariable(t *testing.T) {
	empty := t.TempDir()
	withoutKubernetes, old := t.TempDir(), fakeDistribution(t, "7.3.0", "2.2.13.RELEASE")
	createFiles(t, withoutKubernetes, "lib/clouddriver-web-5.95.0.jar")
	for _, test := range []struct{ variable, value, want string }{
		{homeVariable, "/no/such/place",
			"directory not found; set it to an unpacked Clouddriver distribution"},
		{homeVariable, empty, "lib/clouddriver-web*.jar not found; set it to an unpacked"},
		{homeVariable, withoutKubernetes, "the Kubernetes provider is missing"},
		{homeVariable, old, "which is too old: Fairlead works with Spinnaker 1.26"},
		{imageVariable, "clouddriver:mine", "docker not found in PATH: install Docker, or set"},
	} {
		t.Run(test.variable+" "+test.want[:20], func(t *testing.T) {
			cache := newIsolatedCache(t)
			t.Setenv(test.variable, test.value)
			_, err := cache.Clouddriver(t.Context(), "")
			var missing *MissingError
			if err == nil || errors.As(err, &missing) {
				t.Fatalf("error %v", err)
			}
			if !strings.Contains(err.Error(), test.variable+"="+test.value) ||
				!strings.Contains(err.Error(), test.want) {
				t.Errorf("error %v", err)
			}
		})
	}
}

func TestProvidedReleases_ListsEverySupportedRelease(t *testing.T) {
	cache := newIsolatedCache(t)
	var homes []string
	for _, version := range []string{"5.95.0", "7.3.0", "2026.2.3", "5.95.0"} {
		homes = append(homes, fakeDistribution(t, version, "3.5.16"))
	}
	t.Setenv(homeVariable, strings.Join(homes, ":"))

	got, err := cache.ProvidedReleases(t.Context())
	if want := "1.38 2026.2.3 " + PublishedRelease; strings.Join(got, " ") != want {
		t.Errorf("got %v and error %v, want %s", got, err, want)
	}
}

func TestCheckRelease_RejectsInvalidAndOldReleases(t *testing.T) {
	for requested, want := range map[string]string{
		"": "", "1.28": "", "1.38.0": "", "2026.2": "", "2026.2-11": "", "main": "", "main-204": "", "5.76.0": "",
		"5.95.0-acme": "", "1.27": "", "5.74.8": "", "1.26": "", "8.0.4": "", "2026.3": "", "2026.4.3": "",
		"1.25": "too old", "1.9": "too old", "7.3.0": "too old", "5.6.0": "too old", "latest": "specify a release",
		"2026.2 ": "specify a release", "../x": "specify a release",
	} {
		err := CheckRelease(requested)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", requested, err, want)
		}
	}
}

func TestClouddriver_FindsEachOfSeveralDistributions(t *testing.T) {
	cache := newIsolatedCache(t)
	t.Setenv(homeVariable, fakeDistribution(t, "2026.2.3", "3.5.16")+":"+fakeDistribution(t, "5.95.0", "2.7.18"))
	for release, want := range map[string]Generation{"": Jakarta, "2026.2": Jakarta, "1.38": Javax} {
		if found, err := cache.Clouddriver(t.Context(), release); err != nil || found.Generation != want {
			t.Errorf("release %q: got %+v, %v", release, found, err)
		}
	}
}
