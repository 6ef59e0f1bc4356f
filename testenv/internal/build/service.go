package build

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
)

// Service returns the distribution of a Spinnaker service, such as "orca". It uses the directory in FAIRLEAD_NAME_HOME
// or the image in FAIRLEAD_NAME_IMAGE. Without them, it uses PublishedRelease. For a service that is not published,
// such as Halyard, it uses the official image, and returns a MissingError if that is not available.
func (c *Cache) Service(ctx context.Context, name string) (*Distribution, error) {
	homeVariable, imageVariable := sourceVariables(name)
	isProvided := os.Getenv(homeVariable) != "" || os.Getenv(imageVariable) != ""
	if !isProvided && slices.Contains(PublishedServices(), name) {
		return c.published(ctx, name)
	}

	home, err := c.findServiceHome(ctx, name, func(home string) error {
		_, err := readDistribution(name, home)
		return err
	})
	if err != nil {
		return nil, err
	}
	return readDistribution(name, home)
}

// sourceVariables returns the names of the environment variables with which a user provides a program.
func sourceVariables(name string) (homeVariable, imageVariable string) {
	prefix := "FAIRLEAD_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	return prefix + "_HOME", prefix + "_IMAGE"
}

// findServiceHome returns the directory of a service, which has passed validate.
func (c *Cache) findServiceHome(ctx context.Context, name string, validate func(home string) error) (string, error) {
	image := strings.Replace(officialImage(""), "/clouddriver:", "/"+name+":", 1)
	return c.findHome(ctx, name, image, "/opt/"+name, validate)
}

// findHome returns the directory in FAIRLEAD_NAME_HOME, or else a copy of an image's directory dir.
func (c *Cache) findHome(ctx context.Context, name, defaultImage, dir string,
	validate func(home string) error) (string, error) {
	if err := c.Scope.RequireFull(name); err != nil {
		return "", err
	}
	title := strings.ToUpper(name[:1]) + name[1:]
	homeVariable, imageVariable := sourceVariables(name)
	if home := os.Getenv(homeVariable); home != "" {
		if err := validate(home); err != nil {
			return "", fmt.Errorf("%s=%s: %w; set it to an unpacked %s distribution (%s in official images)",
				homeVariable, home, err, title, dir)
		}
		return home, nil
	}
	named := os.Getenv(imageVariable)
	image := cmp.Or(named, defaultImage)
	home, err := c.unpackImage(ctx, imageService{name: title, dir: dir, homeVariable: homeVariable, validate: validate},
		image, named != "")
	switch {
	case err == nil:
		return home, nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case named != "":
		return "", fmt.Errorf("%s=%s: %w", imageVariable, named, err)
	}
	return "", &MissingError{
		Part:  name,
		Cause: err,
		Text: title + " is missing. Set " + homeVariable + " to an unpacked distribution or " + imageVariable +
			" to an image. Cannot use the image " + image,
	}
}

// FakeFront50 returns the fake Front50 that Orca reads from.
func FakeFront50() Program {
	return Program{
		Name:    "fake-front50",
		Package: "./testenv/cmd/fake-front50",
		Sources: []string{"testenv/cmd/fake-front50", "go.mod"},
	}
}
