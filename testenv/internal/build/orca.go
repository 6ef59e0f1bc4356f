package build

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Environment variables that select an Orca.
const (
	orcaHomeVariable  = "FAIRLEAD_ORCA_HOME"
	orcaImageVariable = "FAIRLEAD_ORCA_IMAGE"
)

// Distribution is an unpacked distribution of a Spinnaker service.
type Distribution struct {
	// Version is the version in the names of the jars.
	Version string
	// ClassPath lists all jars. Main is the class to start.
	ClassPath, Main string
}

// Orca returns the distribution in FAIRLEAD_ORCA_HOME, or else the one in a Docker image: FAIRLEAD_ORCA_IMAGE, or the
// official one. It returns a MissingError if neither variable is set and the official image is not available.
func (c *Cache) Orca(ctx context.Context) (*Distribution, error) {
	if home := os.Getenv(orcaHomeVariable); home != "" {
		orca, err := readOrca(home)
		if err != nil {
			return nil, fmt.Errorf("%s=%s: %w; set it to an unpacked Orca distribution (/opt/orca in official images)",
				orcaHomeVariable, home, err)
		}
		return orca, nil
	}
	named := os.Getenv(orcaImageVariable)
	image := cmp.Or(named, strings.Replace(officialImage(""), "/clouddriver:", "/orca:", 1))
	home, err := c.unpackImage(ctx, imageService{
		name: "Orca", homeVariable: orcaHomeVariable,
		validate: func(home string) error { _, err := readOrca(home); return err },
	}, image, named != "")
	switch {
	case err == nil:
		return readOrca(home)
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case named != "":
		return nil, fmt.Errorf("%s=%s: %w", orcaImageVariable, named, err)
	}
	return nil, &MissingError{
		Part:  "orca",
		Cause: err,
		Text: "Orca is missing. Set " + orcaHomeVariable + " to an unpacked distribution or " + orcaImageVariable +
			" to an image. Cannot use the image " + image,
	}
}

func readOrca(home string) (*Distribution, error) { return readDistribution("orca", home) }

func readDistribution(service, home string) (*Distribution, error) {
	home, err := filepath.Abs(home)
	if err != nil {
		return nil, err
	}
	jars, err := filepath.Glob(filepath.Join(escapeGlob(home), "lib", "*.jar"))
	if err != nil {
		return nil, err
	}
	webJar := regexp.MustCompile("/" + service + `-web(?:-([^/]+))?\.jar$`)
	web := slices.IndexFunc(jars, webJar.MatchString)
	if web < 0 {
		return nil, fmt.Errorf("lib/%s-web*.jar not found", service)
	}
	return &Distribution{
		Version:   cmp.Or(webJar.FindStringSubmatch(jars[web])[1], "main"),
		Main:      "com.netflix.spinnaker." + service + ".Main",
		ClassPath: strings.Join(sortJars(filepath.Join(home, "bin", service), jars), string(filepath.ListSeparator)),
	}, nil
}

// FakeFront50 returns the fake Front50 that Orca reads from.
func FakeFront50() Program {
	return Program{
		Name:    "fake-front50",
		Package: "./testenv/cmd/fake-front50",
		Sources: []string{"testenv/cmd/fake-front50", "go.mod"},
	}
}
