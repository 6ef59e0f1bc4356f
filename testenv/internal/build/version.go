package build

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Generation is the framework generation that a Clouddriver is built on. It determines the settings that differ between
// releases.
type Generation string

// Javax is Spring Boot 2, used up to Spinnaker 2025.3. Jakarta is Spring Boot 3 or later, used since 2025.4.
const (
	Javax   Generation = "javax"
	Jakarta Generation = "jakarta"
)

// version is Clouddriver's own version, from its jar names: 5.95.0, 2026.2.3, 2026.2-11 or main-204. It is "main" if
// the jar names have no version.
type version string

// legacyReleases lists the Spinnaker releases in which Clouddriver was versioned separately, each with its last
// Clouddriver version. Later releases share one version. Spinnaker 1.26 is the oldest release whose types the plugin
// supports.
var legacyReleases = []struct {
	release string
	last    version
}{
	{"1.26", "8.0.4"}, {"1.27", "5.74.8"},
	{"1.28", "5.76.9"}, {"1.29", "5.78.13"}, {"1.30", "5.80.9"}, {"1.31", "5.81.2"}, {"1.32", "5.82.2"},
	{"1.33", "5.83.4"}, {"1.34", "5.85.5"}, {"1.35", "5.86.4"}, {"1.36", "5.90.2"}, {"1.37", "5.91.7"},
	{"1.38", "5.95.0"},
}

// minVersion is the Clouddriver version of Spinnaker 1.26.
const minVersion version = "8.0.0"

// tooOldMessage is the end of the error for a version before minVersion.
const tooOldMessage = "too old: Fairlead works with Spinnaker 1.26 and later"

// DefaultClouddriver is the version that most tests run with. It matches PublishedRelease.
const DefaultClouddriver = "2026.4"

// ClouddriverVersions returns the versions that tests run with, oldest first: the last with Spring Boot 2 and javax,
// and the newest with jakarta. FAIRLEAD_TEST_CLOUDDRIVERS overrides them with a comma-separated list.
func ClouddriverVersions() []string {
	if named := strings.Fields(strings.ReplaceAll(os.Getenv("FAIRLEAD_TEST_CLOUDDRIVERS"), ",", " ")); len(named) > 0 {
		return named
	}
	return []string{"1.38", DefaultClouddriver}
}

var digitsPattern = regexp.MustCompile(`\d+`)

// release returns the Spinnaker version, or v itself if v belongs to no legacy release.
func (v version) release() string {
	for _, n := range legacyReleases {
		if all := versionNumbers(v); len(all) > 1 && slices.Equal(all[:2], versionNumbers(n.last)[:2]) {
			return n.release
		}
	}
	return string(v)
}

// versionOf returns the Clouddriver version of a Spinnaker release.
func versionOf(release string) version {
	for _, n := range legacyReleases {
		if release == n.release || strings.HasPrefix(release, n.release+".") {
			return n.last
		}
	}
	return version(release)
}

// matches reports whether v satisfies the requested release. An empty request matches every version.
func (v version) matches(requested string) bool {
	if strings.HasPrefix(requested, "1.") {
		// The Clouddriver version does not distinguish Spinnaker patch releases.
		return v.release() == strings.Join(strings.Split(requested, ".")[:2], ".")
	}
	rest, hasPrefix := strings.CutPrefix(string(v), requested)
	return hasPrefix && (requested == "" || rest == "" || strings.ContainsAny(rest[:1], ".-"))
}

// compare orders versions from oldest to newest. Builds of main and local builds (0.1.0-SNAPSHOT) are the newest.
func (v version) compare(w version) int {
	rank := func(v version) []int {
		all := versionNumbers(v)
		if strings.HasPrefix(string(v), "main") || len(all) > 0 && all[0] == 0 {
			return append([]int{1 << 30}, all...)
		}
		if len(all) > 0 && all[0] >= 6 && all[0] <= 8 {
			// Versions reached 8.0 with Spinnaker 1.26. Spinnaker 1.27 switched to build numbers, starting at 5.74.
			return append([]int{5, 73}, all...)
		}
		return all
	}
	return cmp.Or(slices.Compare(rank(v), rank(w)), cmp.Compare(v, w))
}

func versionNumbers(v version) []int {
	var all []int
	for _, part := range digitsPattern.FindAllString(string(v), -1) {
		n, _ := strconv.Atoi(part)
		all = append(all, n)
	}
	return all
}

// generation infers the generation from the version alone. generationOf is more reliable if the jars are known.
func (v version) generation() Generation {
	if v.compare("2025.4") < 0 {
		return Javax
	}
	return Jakarta
}

var (
	releasePattern = regexp.MustCompile(`^(\d+\.\d+([.+-]\w+)*|main(-\d+)?)$`)
	springBootJar  = regexp.MustCompile(`/spring-boot-(\d+)\.[^/]*\.jar$`)
)

// generationOf returns the generation of a Clouddriver with these jars.
func generationOf(jars []string, v version) Generation {
	for _, jar := range jars {
		if found := springBootJar.FindStringSubmatch(jar); found != nil {
			if major, _ := strconv.Atoi(found[1]); major < 3 {
				return Javax
			}
			return Jakarta
		}
	}
	return v.generation()
}

// CheckRelease returns an error if requested is not a Clouddriver release or is too old. An empty string selects the
// newest available release.
func CheckRelease(requested string) error {
	if requested == "" || requested == Host {
		return nil
	}
	if !releasePattern.MatchString(requested) {
		return fmt.Errorf("invalid Clouddriver version %q: specify a release (1.38, 2026.2, 2026.2.3) or a build (5.95.0, main-204)",
			requested)
	}
	old := version(requested).compare(minVersion) < 0
	if minor := versionNumbers(version(requested)); strings.HasPrefix(requested, "1.") {
		old = minor[1] < 26
	}
	if old {
		return fmt.Errorf("release %s of Clouddriver is %s", requested, tooOldMessage)
	}
	return nil
}
