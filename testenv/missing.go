package testenv

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/fixture"
)

func isClouddriverMissing(err error) bool {
	missing, isMissing := errors.AsType[*build.MissingError](err)
	return isMissing && missing.Part == "clouddriver"
}

// resolveRelease returns the release to use for a test that requests version: that version if it is available, or else
// another release of the same generation.
func resolveRelease(ctx context.Context, version string, progress io.Writer) (string, error) {
	if version == "" || version == NoClouddriver {
		return version, nil
	}
	cache, err := openCacheWithProgress(progress)
	if err != nil {
		return "", err
	}
	found, err := cache.ClouddriverOrSameGeneration(ctx, version)
	if err != nil {
		return "", err
	}
	return found.Release, nil
}

// RequireClouddriver skips the test if UpForTest would find no Clouddriver for version. Call it before expensive setup.
func RequireClouddriver(t testing.TB, version string) {
	t.Helper()
	_, err := resolveRelease(t.Context(), version, testLogWriter{t})
	SkipIfMissing(t, "Clouddriver "+version, err)
}

// AvailableVersions returns the Versions that are available on this machine, so that a suite is not skipped because
// only one of them is missing. If none is available, it returns all, so that the suite reports what it needs.
func AvailableVersions(t testing.TB) []string {
	t.Helper()
	var available []string
	for _, version := range Versions() {
		switch _, err := resolveRelease(t.Context(), version, testLogWriter{t}); {
		case err == nil:
			available = append(available, version)
		case !isClouddriverMissing(err):
			SkipIfMissing(t, "Clouddriver "+version, err)
		}
	}
	if available == nil {
		return Versions()
	}
	return available
}

// SkipIfMissing skips the test if err reports a missing dependency, and fails the test for any other error. requirement
// describes what the test needs. The skip reason begins with "needs PART"; .ci/allowed-skips lists the parts that may
// be missing.
func SkipIfMissing(t testing.TB, requirement string, err error) {
	t.Helper()
	fixture.SkipIfMissing(t, requirement, err)
}

// checkScope returns a MissingError if the current test may not start the environment.
func checkScope(options Options) error {
	cache, err := build.Open()
	if err != nil {
		return err
	}
	if options.WithoutCluster || options.Cluster == EmbeddedCluster {
		return cache.Scope.RequireSetup("environments")
	}
	return cache.Scope.RequireFull("environments with a real cluster")
}
