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
	Place string
}

// place is somewhere that may have Clouddrivers.
type place struct {
	name string
	// offers are those that it has. For an image's sake it is told which release is wanted; others ignore that. An
	// error is absent if there is no such place, and otherwise says what is wrong with one that somebody named.
	offers func(ctx context.Context, asked string) ([]offer, error)
}

// offer is a Clouddriver that a place has.
type offer struct {
	version version
	// tag is a further name for it, which wins over the version.
	tag        string
	generation Generation
	classPath  func(ctx context.Context) (string, error)
}

// absent says why a place that nobody named has nothing.
type absent string

func (a absent) Error() string { return string(a) }

// places are where a Clouddriver is looked for, in this order.
func (c *Cache) places() []place {
	var all []place
	if given := os.Getenv(repositoryVariable); given != "" {
		all = append(all, place{repositoryVariable + "=" + given, func(context.Context, string) ([]offer, error) {
			return c.namedRepository(given)
		}})
	}
	if local := localRepository(); local != "" {
		all = append(all, place{"the local Maven repository " + local, func(context.Context, string) ([]offer, error) {
			return c.repositoryOffers(local, local)
		}})
	}
	if given := os.Getenv(homeVariable); given != "" {
		all = append(all, place{homeVariable + "=" + given, func(context.Context, string) ([]offer, error) {
			return namedHome(given)
		}})
	}
	return append(all, c.imagePlace(os.Getenv(imageVariable)))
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
	return c.find(ctx, release, func(o offer) bool { return o.tag == release || o.version.is(release) })
}

// ClouddriverLike finds a release or, where that is missing, the newest one of the same generation: tests that want
// both generations do with any.
func (c *Cache) ClouddriverLike(ctx context.Context, release string) (*Clouddriver, error) {
	found, err := c.Clouddriver(ctx, release)
	var missing *MissingError
	if !errors.As(err, &missing) || missing.Part != "clouddriver" {
		return found, err
	}
	like := versionOf(release).generation()
	found, other := c.find(ctx, release, func(o offer) bool { return o.generation == like })
	if other != nil {
		return nil, err
	}
	return found, nil
}

func (c *Cache) find(ctx context.Context, release string, wanted func(offer) bool) (*Clouddriver, error) {
	var looked []string
	for _, place := range c.places() {
		offers, err := place.offers(ctx, release)
		var none absent
		if errors.As(err, &none) {
			looked = append(looked, none.Error())
			continue
		}
		if err != nil {
			return nil, err
		}
		looked = append(looked, place.name+" has "+listed(offers))
		offers = slices.DeleteFunc(offers, func(o offer) bool { return !wanted(o) })
		if len(offers) == 0 {
			continue
		}
		return take(ctx, place, slices.MaxFunc(offers, func(a, b offer) int { return a.version.compare(b.version) }))
	}
	return nil, &MissingError{
		Part:  "clouddriver",
		Cause: errors.New(strings.Join(looked, "; ")),
		Text: strings.TrimSpace("Clouddriver "+release) + " was not found. Set " +
			repositoryVariable + " to a Maven repository, " + homeVariable + " to an unpacked distribution or " +
			imageVariable +
			" to an image, or run without Clouddriver (--clouddriver none). Searched",
	}
}

func listed(offers []offer) string {
	var all []string
	for _, o := range offers {
		all = append(all, o.version.release())
	}
	return cmp.Or(strings.Join(all, ", "), "none")
}

func take(ctx context.Context, from place, o offer) (*Clouddriver, error) {
	if o.version.compare(oldest) < 0 {
		return nil, fmt.Errorf("%s has Clouddriver %s, which is %s", from.name, o.version, tooOld)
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
		Place:      from.name,
	}, nil
}

// full makes a sentence of an error because of a full disk; remedy is what to do if no room can be made there.
func full(err error, directory, remedy string) error {
	if err == nil || !strings.Contains(strings.ToLower(err.Error()), "no space left on device") {
		return err
	}
	return fmt.Errorf("no space left in %s: free some space, or %s", directory, remedy)
}
