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

// Distribution is an unpacked distribution of a Spinnaker service.
type Distribution struct {
	// Version is the version in the names of the jars.
	Version    string
	Generation Generation
	// ClassPath lists all jars. Main is the class to start.
	ClassPath, Main string
}

// Service returns the distribution of a Spinnaker service, such as "orca". It uses the directory in FAIRLEAD_NAME_HOME,
// or else a Docker image: FAIRLEAD_NAME_IMAGE, or the official one. It returns a MissingError if neither variable is
// set and the official image is not available.
func (c *Cache) Service(ctx context.Context, name string) (*Distribution, error) {
	home, err := c.findServiceHome(ctx, name, func(home string) error {
		_, err := readDistribution(name, home)
		return err
	})
	if err != nil {
		return nil, err
	}
	return readDistribution(name, home)
}

// ServiceOfRelease is like Service, but selects a release if FAIRLEAD_CLOUDDRIVER_HOME lists several directories. The
// variables of the other services have only one.
func (c *Cache) ServiceOfRelease(ctx context.Context, name, release string) (*Distribution, error) {
	homes := filepath.SplitList(os.Getenv(homeVariable))
	if name != "clouddriver" || len(homes) < 2 {
		return c.Service(ctx, name)
	}
	if err := c.Scope.RequireFull(name); err != nil {
		return nil, err
	}

	for _, home := range homes {
		candidates, err := homeCandidates(home)
		if err != nil {
			return nil, err
		}
		if candidates[0].version.matches(release) {
			return readDistribution(name, home)
		}
	}
	return nil, &MissingError{Part: name, Text: "Clouddriver " + release + " was not found",
		Cause: fmt.Errorf("%s lists only other releases", homeVariable)}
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
	prefix := "FAIRLEAD_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	title := strings.ToUpper(name[:1]) + name[1:]
	homeVariable, imageVariable := prefix+"_HOME", prefix+"_IMAGE"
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
	release := cmp.Or(webJar.FindStringSubmatch(jars[web])[1], "main")
	return &Distribution{
		Version:    release,
		Generation: generationOf(jars, version(release)),
		Main:       "com.netflix.spinnaker." + service + ".Main",
		ClassPath:  strings.Join(sortJars(filepath.Join(home, "bin", service), jars), string(filepath.ListSeparator)),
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
