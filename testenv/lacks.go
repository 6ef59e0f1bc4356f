package testenv

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// LookForClouddriver finds a version; empty means the newest that is there. The error is one for LacksClouddriver if it
// is nowhere to be had.
func CheckClouddriver(ctx context.Context, version string, progress io.Writer) error {
	if version == NoClouddriver {
		return nil
	}
	cache, err := openCacheWithProgress(progress)
	if err != nil {
		return err
	}
	_, err = cache.Clouddriver(ctx, version)
	return err
}

// LacksClouddriver reports whether Up failed because Clouddriver's artifacts are nowhere to be had: NoClouddriver still
// works then.
func IsClouddriverMissing(err error) bool {
	var missing *build.MissingError
	return errors.As(err, &missing) && missing.Part == "clouddriver"
}

// like is the release with which a test runs that wants version: that one, or another one of its generation if the
// machine has only that.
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

// VersionsHere are those of Versions that the machine has, so that a suite that needs one of them is not left out for
// the lack of another. It is all of them where there is none: the suite then says what it needs.
func AvailableVersions(t testing.TB) []string {
	t.Helper()
	var available []string
	for _, version := range Versions() {
		switch _, err := resolveRelease(t.Context(), version, testLogWriter{t}); {
		case err == nil:
			available = append(available, version)
		case !IsClouddriverMissing(err):
			t.Fatalf("Clouddriver %s: %v", version, err)
		}
	}
	if available == nil {
		return Versions()
	}
	return available
}

// SkipMissing skips the test if err says that the machine lacks a part, and fails it for every other error; what says
// what the test wanted. The reason begins with "needs PART": .ci/allowed-skips lists those that a machine may lack.
func SkipIfMissing(t testing.TB, requirement string, err error) {
	t.Helper()
	var missing *build.MissingError
	switch {
	case err == nil:
	case errors.As(err, &missing):
		t.Skipf("needs %s: %s: %v", missing.Part, requirement, missing)
	default:
		t.Fatalf("%s: %v", requirement, err)
	}
}
