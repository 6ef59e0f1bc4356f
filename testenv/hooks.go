package testenv

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/testenv/internal/fixture"
)

// ProvidedReleases returns the release of every Clouddriver on this machine, and of each of the Versions that has an
// official image. It skips the test if there is none.
func ProvidedReleases(t testing.TB) []string {
	t.Helper()
	releases, err := fixture.OpenCache(t).ProvidedReleases(t.Context())
	SkipIfMissing(t, "a Clouddriver", err)

	for _, version := range Versions() {
		release, err := resolveRelease(t.Context(), version, testLogWriter{t})
		if isClouddriverMissing(err) {
			continue
		}
		SkipIfMissing(t, "Clouddriver "+version, err)
		if !slices.Contains(releases, release) {
			releases = append(releases, release)
		}
	}
	if len(releases) == 0 {
		RequireClouddriver(t, Versions()[0])
	}
	return releases
}

// BrokenHooks describes each hook of the plugin that does not resolve in a Clouddriver release, with the feature that
// depends on it. It only reads class files.
func BrokenHooks(t testing.TB, release string) []string {
	t.Helper()
	cache := fixture.OpenCache(t)
	clouddriver, err := cache.Clouddriver(t.Context(), release)
	SkipIfMissing(t, "Clouddriver "+release, err)
	broken, err := cache.BrokenHooks(t.Context(), clouddriver)
	SkipIfMissing(t, "the hook check", err)
	return broken
}
