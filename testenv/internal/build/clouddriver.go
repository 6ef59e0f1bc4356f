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

// Where a Clouddriver can be named.
const (
	repositoryVariable = "FAIRLEAD_CLOUDDRIVER_REPOSITORY"
	homeVariable       = "FAIRLEAD_CLOUDDRIVER_HOME"
	imageVariable      = "FAIRLEAD_CLOUDDRIVER_IMAGE"
)

// Clouddriver is one that this machine has.
type Clouddriver struct {
	// Release is Spinnaker's number (1.38, 2026.2.3), or Clouddriver's own if no release has it (main-204).
	Release    string
	Generation Generation
	// ClassPath has the Kubernetes provider and SQL; Main is the class to start.
	ClassPath, Main string
	// Place says where it was found.
	Source string
}

// place is somewhere that may have Clouddrivers.
type clouddriverSource struct {
	name string
	// offers are those that it has. For an image's sake it is told which release is wanted; others ignore that. An
	// error is absent if there is no such place, and otherwise says what is wrong with one that somebody named.
	candidates func(ctx context.Context, requested string) ([]candidate, error)
}

// offer is a Clouddriver that a place has.
type candidate struct {
	version version
	// tag is a further name for it, which wins over the version.
	tag        string
	generation Generation
	classPath  func(ctx context.Context) (string, error)
}

// absent says why a place that nobody named has nothing.
type unavailableError string

func (a unavailableError) Error() string { return string(a) }

// places are where a Clouddriver is looked for, in this order.
func (c *Cache) clouddriverSources() []clouddriverSource {
	var all []clouddriverSource
	if value := os.Getenv(repositoryVariable); value != "" {
		all = append(all, clouddriverSource{repositoryVariable + "=" + value,
			func(context.Context, string) ([]candidate, error) {
				return c.configuredRepositoryCandidates(value)
			}})
	}
	if local := localRepository(); local != "" {
		all = append(all, clouddriverSource{"the local Maven repository " + local,
			func(context.Context, string) ([]candidate, error) {
				return c.repositoryCandidates(local, local)
			}})
	}
	if value := os.Getenv(homeVariable); value != "" {
		all = append(all, clouddriverSource{homeVariable + "=" + value, func(context.Context, string) ([]candidate,
			error) {
			return homeCandidates(value)
		}})
	}
	return append(all, c.imageSource(os.Getenv(imageVariable)))
}

// Clouddriver finds a release (1.38, 2026.2, 2026.2.3, main-204), or the newest one if it is empty, in the first place
// that has it. It is a MissingError if none has.
func (c *Cache) Clouddriver(ctx context.Context, release string) (*Clouddriver, error) {
	if err := CheckRelease(release); err != nil {
		return nil, err
	}
	if release == Host {
		return c.pluginHost(ctx)
	}
	return c.find(ctx, release, func(o candidate) bool { return o.tag == release || o.version.matches(release) })
}

// ClouddriverLike finds a release or, where that is missing, the newest one of the same generation: tests that want
// both generations do with any.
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

func (c *Cache) find(ctx context.Context, release string, matches func(candidate) bool) (*Clouddriver, error) {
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
		Text: strings.TrimSpace("Clouddriver "+release) + " was not found. Set " +
			repositoryVariable + " to a Maven repository, " + homeVariable + " to an unpacked distribution or " +
			imageVariable +
			" to an image, or run without Clouddriver (--clouddriver none). Searched",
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
	classPath, err := o.classPath(ctx)
	if err != nil {
		return nil, err
	}
	return &Clouddriver{
		Release:    o.version.release(),
		Generation: generationOf(filepath.SplitList(classPath), o.version),
		ClassPath:  classPath,
		Main:       "com.netflix.spinnaker.clouddriver.Main",
		Source:     from.name,
	}, nil
}

// full makes a sentence of an error because of a full disk; remedy is what to do if no room can be made there.
func explainDiskFull(err error, directory, remedy string) error {
	if err == nil || !strings.Contains(strings.ToLower(err.Error()), "no space left on device") {
		return err
	}
	return fmt.Errorf("no space left in %s: free some space, or %s", directory, remedy)
}
