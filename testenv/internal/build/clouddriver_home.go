package build

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	webJar        = regexp.MustCompile(`/clouddriver-web(?:-([^/]+))?\.jar$`)
	kubernetesJar = regexp.MustCompile(`/clouddriver-kubernetes[^/]*\.jar$`)
)

// namedHome is the Clouddriver of an unpacked distribution that somebody named.
func namedHome(given string) ([]offer, error) {
	home, err := filepath.Abs(given)
	if err != nil {
		return nil, err
	}
	o, err := unpacked(home)
	if _, gone := os.Stat(home); errors.Is(gone, fs.ErrNotExist) {
		err = errors.New("directory not found")
	}
	if err != nil {
		return nil, fmt.Errorf(
			"%s=%s: %w; set it to an unpacked Clouddriver distribution (%s in official images)",
			homeVariable, given, err, clouddriverHome)
	}
	return []offer{o}, nil
}

// unpacked is the Clouddriver of an unpacked distribution.
func unpacked(home string) (offer, error) {
	jars, err := filepath.Glob(filepath.Join(escaped(home), "lib", "*.jar"))
	if err != nil {
		return offer{}, err
	}
	at := slices.IndexFunc(jars, webJar.MatchString)
	if at < 0 {
		return offer{}, errors.New("lib/clouddriver-web*.jar not found")
	}
	if !slices.ContainsFunc(jars, kubernetesJar.MatchString) {
		return offer{}, errors.New("the Kubernetes provider is missing: lib/clouddriver-kubernetes*.jar not found")
	}
	v := cmp.Or(version(webJar.FindStringSubmatch(jars[at])[1]), "main")
	jars = inOrder(filepath.Join(home, "bin", "clouddriver"), jars)
	classPath := strings.Join(jars, string(filepath.ListSeparator))
	take := func(context.Context) (string, error) { return classPath, nil }
	return offer{version: v, generation: generationOf(jars, v), classPath: take}, nil
}

// inOrder sorts jars as the distribution's start script does, where classes are in several of them.
func inOrder(startScript string, jars []string) []string {
	script, err := os.ReadFile(startScript)
	if err != nil {
		return jars // nobody starts it by that
	}
	place := func(jar string) int {
		if at := strings.Index(string(script), "/lib/"+filepath.Base(jar)); at >= 0 {
			return at
		}
		return len(script)
	}
	slices.SortStableFunc(jars, func(a, b string) int { return place(a) - place(b) })
	return jars
}

// escaped is a path as filepath.Glob takes it literally.
func escaped(path string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(path)
}
