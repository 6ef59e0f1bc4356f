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

// homeCandidates returns the Clouddriver in the directory that homeVariable specifies.
func homeCandidates(value string) ([]candidate, error) {
	home, err := filepath.Abs(value)
	if err != nil {
		return nil, err
	}
	o, err := readClouddriverHome(home)
	if _, statErr := os.Stat(home); errors.Is(statErr, fs.ErrNotExist) {
		err = errors.New("directory not found")
	}
	if err != nil {
		return nil, fmt.Errorf(
			"%s=%s: %w; set it to an unpacked Clouddriver distribution (%s in official images)",
			homeVariable, value, err, clouddriverHome)
	}
	return []candidate{o}, nil
}

// readClouddriverHome returns the Clouddriver in an unpacked distribution.
func readClouddriverHome(home string) (candidate, error) {
	jars, err := filepath.Glob(filepath.Join(escapeGlob(home), "lib", "*.jar"))
	if err != nil {
		return candidate{}, err
	}
	at := slices.IndexFunc(jars, webJar.MatchString)
	if at < 0 {
		return candidate{}, errors.New("lib/clouddriver-web*.jar not found")
	}
	if !slices.ContainsFunc(jars, kubernetesJar.MatchString) {
		return candidate{}, errors.New("the Kubernetes provider is missing: lib/clouddriver-kubernetes*.jar not found")
	}
	v := cmp.Or(version(webJar.FindStringSubmatch(jars[at])[1]), "main")
	jars = sortJars(filepath.Join(home, "bin", "clouddriver"), jars)
	classPath := strings.Join(jars, string(filepath.ListSeparator))
	getClassPath := func(context.Context) (string, error) { return classPath, nil }
	return candidate{version: v, generation: generationOf(jars, v), classPath: getClassPath}, nil
}

// sortJars sorts jars as the distribution's start script does. The order matters for classes that are in several jars.
func sortJars(startScript string, jars []string) []string {
	script, err := os.ReadFile(startScript)
	if err != nil {
		return jars // without a start script there is no order to follow
	}
	position := func(jar string) int {
		if at := strings.Index(string(script), "/lib/"+filepath.Base(jar)); at >= 0 {
			return at
		}
		return len(script)
	}
	slices.SortStableFunc(jars, func(a, b string) int { return position(a) - position(b) })
	return jars
}

// escapeGlob escapes path so that filepath.Glob matches it literally.
func escapeGlob(path string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(path)
}
