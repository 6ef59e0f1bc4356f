package build

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Distribution is an unpacked distribution of a Spinnaker service, with the directories bin, config and lib.
type Distribution struct {
	// Version is the version in the names of the jars.
	Version    string
	Generation Generation
	// ClassPath lists all jars, and the directory with the service's default configuration. Main is the class to start.
	ClassPath, Main string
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

	classPath := sortJars(filepath.Join(home, "bin", service), jars)
	if exists(home, "config") {
		// The start script puts this directory first, but Java cannot archive the classes that follow a directory.
		classPath = append(classPath, filepath.Join(home, "config"))
	}
	return &Distribution{
		Version:    release,
		Generation: generationOf(jars, version(release)),
		Main:       mainClass(service),
		ClassPath:  strings.Join(classPath, string(filepath.ListSeparator)),
	}, nil
}

func mainClass(service string) string { return "com.netflix.spinnaker." + service + ".Main" }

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
