package build

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Environment variables that select a Clouddriver.
const (
	homeVariable  = "FAIRLEAD_CLOUDDRIVER_HOME"
	imageVariable = "FAIRLEAD_CLOUDDRIVER_IMAGE"
)

// Clouddriver is a Clouddriver installation on this machine.
type Clouddriver struct {
	// Release is the Spinnaker version (1.38, 2026.2.3), or Clouddriver's own version if it belongs to no release
	// (main-204).
	Release    string
	Generation Generation
	// ClassPath includes the Kubernetes provider, SQL support and the default configuration. Main is the class to
	// start.
	ClassPath, Main string
	// Source describes where the Clouddriver was found.
	Source string
}

// clouddriverSource is a location that may contain Clouddrivers.
type clouddriverSource struct {
	name string
	// candidates lists the Clouddrivers in the source. Only image sources use the requested release. It returns an
	// unavailableError if a default source is unavailable; any other error means that a configured source is invalid.
	candidates func(ctx context.Context, requested string) ([]candidate, error)
}

// candidate is a Clouddriver that a source can provide.
type candidate struct {
	version version
	// tag is an alternative name that takes precedence over the version.
	tag        string
	generation Generation
	// distribution may have to download the Clouddriver.
	distribution func(ctx context.Context) (*Distribution, error)
}

// unavailableError explains why a source that the user did not configure has no Clouddriver.
type unavailableError string

func (a unavailableError) Error() string { return string(a) }

// clouddriverSources returns the sources in search order.
func (c *Cache) clouddriverSources() []clouddriverSource {
	var all []clouddriverSource
	for _, value := range filepath.SplitList(os.Getenv(homeVariable)) {
		all = append(all, clouddriverSource{homeVariable + "=" + value, func(context.Context, string) ([]candidate,
			error) {
			return homeCandidates(value)
		}})
	}
	if image := os.Getenv(imageVariable); image != "" {
		return append(all, c.imageSource(image), c.publishedSource())
	}
	return append(all, c.publishedSource(), c.imageSource(""))
}

// publishedSource returns the source of the release that Spinnaker has published to Maven Central.
func (c *Cache) publishedSource() clouddriverSource {
	published := candidate{version: PublishedRelease, generation: Jakarta,
		distribution: func(ctx context.Context) (*Distribution, error) { return c.published(ctx, "clouddriver") }}
	return clouddriverSource{"Maven Central", func(context.Context, string) ([]candidate, error) {
		return []candidate{published}, nil
	}}
}

// Clouddriver returns a release (1.38, 2026.2, 2026.2.3, main-204) from the first source that has it. An empty release
// selects the newest that the user has provided, or else PublishedRelease. It returns a MissingError if no source
// has the release.
func (c *Cache) Clouddriver(ctx context.Context, release string) (*Clouddriver, error) {
	if err := CheckRelease(release); err != nil {
		return nil, err
	}
	if release == Host {
		return c.pluginHost(ctx)
	}
	return c.find(ctx, release, func(o candidate) bool { return o.tag == release || o.version.matches(release) })
}

// ClouddriverOrSameGeneration returns a release or, if it is missing, the newest release of the same generation. Tests
// that cover both generations work with any release of each.
func (c *Cache) ClouddriverOrSameGeneration(ctx context.Context, release string) (*Clouddriver, error) {
	found, err := c.Clouddriver(ctx, release)
	var missing *MissingError
	if !errors.As(err, &missing) || missing.Part != "clouddriver" {
		return found, err
	}
	generation := versionOf(release).generation()
	found, fallbackErr := c.find(ctx, release, func(o candidate) bool { return o.generation == generation })
	if fallbackErr != nil {
		return nil, err
	}
	return found, nil
}

// ProvidedReleases returns the releases in all sources, oldest first. It pulls no official image.
func (c *Cache) ProvidedReleases(ctx context.Context) ([]string, error) {
	if err := c.Scope.RequireSetup("Clouddriver"); err != nil {
		return nil, err
	}
	var versions []version
	for _, source := range c.clouddriverSources() {
		if source.name == officialImageSource {
			continue
		}
		candidates, err := source.candidates(ctx, "")
		if err != nil {
			return nil, err
		}
		for _, o := range candidates {
			versions = append(versions, o.version)
		}
	}
	slices.SortFunc(versions, version.compare)

	var releases []string
	for _, v := range versions {
		if v.compare(minVersion) >= 0 {
			releases = append(releases, v.release())
		}
	}
	return slices.Compact(releases), nil
}

func (c *Cache) find(ctx context.Context, release string, matches func(candidate) bool) (*Clouddriver, error) {
	if err := c.Scope.RequireSetup("Clouddriver"); err != nil {
		return nil, err
	}
	var searched []string
	for _, source := range c.clouddriverSources() {
		candidates, err := source.candidates(ctx, release)
		var unavailable unavailableError
		if errors.As(err, &unavailable) {
			searched = append(searched, unavailable.Error())
			continue
		}
		if err != nil {
			return nil, err
		}
		searched = append(searched, source.name+" has "+formatReleases(candidates))
		candidates = slices.DeleteFunc(candidates, func(o candidate) bool { return !matches(o) })
		if len(candidates) == 0 {
			continue
		}
		return resolveCandidate(ctx, source, slices.MaxFunc(candidates, func(a, b candidate) int {
			return a.version.compare(b.version)
		}))
	}
	return nil, &MissingError{
		Part:  "clouddriver",
		Cause: errors.New(strings.Join(searched, "; ")),
		Text: strings.TrimSpace("Clouddriver "+release) + " was not found. Use " + PublishedRelease + ", or set " +
			homeVariable + " to an unpacked distribution or " + imageVariable + " to an image. Searched",
	}
}

func formatReleases(candidates []candidate) string {
	var all []string
	for _, o := range candidates {
		all = append(all, o.version.release())
	}
	return cmp.Or(strings.Join(all, ", "), "none")
}

func resolveCandidate(ctx context.Context, from clouddriverSource, o candidate) (*Clouddriver, error) {
	if o.version.compare(minVersion) < 0 {
		return nil, fmt.Errorf("%s has Clouddriver %s, which is %s", from.name, o.version, tooOldMessage)
	}
	distribution, err := o.distribution(ctx)
	if err != nil {
		return nil, err
	}
	return &Clouddriver{
		Release:    o.version.release(),
		Generation: distribution.Generation,
		ClassPath:  distribution.ClassPath,
		Main:       distribution.Main,
		Source:     from.name,
	}, nil
}

// explainDiskFull replaces a disk-full error with advice. remedy is the alternative to freeing space in directory.
func explainDiskFull(err error, directory, remedy string) error {
	if err == nil || !strings.Contains(strings.ToLower(err.Error()), "no space left on device") {
		return err
	}
	return fmt.Errorf("no space left in %s: free some space, or %s", directory, remedy)
}
