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

// Generation is what a Clouddriver is built on. Settings that differ between releases follow it.
type Generation string

// The generations: Spring Boot 2 up to Spinnaker 2025.3, Spring Boot 3 from 2025.4 on.
const (
	Javax   Generation = "javax"
	Jakarta Generation = "jakarta"
)

// version is a Clouddriver's own, as its jars have it: 5.95.0, 2026.2.3, 2026.2-11 or main-204. Where jars have none
// it is main.
type version string

// numbered are the releases of Spinnaker whose Clouddriver had a number of its own, each with the last one. Since then
// both have the same. Spinnaker 1.26 is the oldest whose types the plugin knows.
var legacyReleases = []struct {
	release string
	last    version
}{
	{"1.26", "8.0.4"}, {"1.27", "5.74.8"},
	{"1.28", "5.76.9"}, {"1.29", "5.78.13"}, {"1.30", "5.80.9"}, {"1.31", "5.81.2"}, {"1.32", "5.82.2"},
	{"1.33", "5.83.4"}, {"1.34", "5.85.5"}, {"1.35", "5.86.4"}, {"1.36", "5.90.2"}, {"1.37", "5.91.7"},
	{"1.38", "5.95.0"},
}

// oldest is the Clouddriver of Spinnaker 1.26.
const minVersion version = "8.0.0"

// tooOld ends the refusal of an older one.
const tooOldMessage = "too old: Fairlead works with Spinnaker 1.26 and later"

// DefaultClouddriver is the version that most tests run with, and whose image is taken where no Clouddriver is and none
// is asked for.
const DefaultClouddriver = "2026.2"

// ClouddriverVersions are those that tests run with, oldest first: the last with Spring Boot 2 and javax, and the
// newest with Spring Boot 3 and jakarta. FAIRLEAD_TEST_CLOUDDRIVERS names others, with commas between them.
func ClouddriverVersions() []string {
	if named := strings.Fields(strings.ReplaceAll(os.Getenv("FAIRLEAD_TEST_CLOUDDRIVERS"), ",", " ")); len(named) > 0 {
		return named
	}
	return []string{"1.38", DefaultClouddriver}
}

var digitsPattern = regexp.MustCompile(`\d+`)

// release is Spinnaker's number, or Clouddriver's own if no release has it.
func (v version) release() string {
	for _, n := range legacyReleases {
		if all := versionNumbers(v); len(all) > 1 && slices.Equal(all[:2], versionNumbers(n.last)[:2]) {
			return n.release
		}
	}
	return string(v)
}

// versionOf is Clouddriver's own number of a release of Spinnaker.
func versionOf(release string) version {
	for _, n := range legacyReleases {
		if release == n.release || strings.HasPrefix(release, n.release+".") {
			return n.last
		}
	}
	return version(release)
}

// is tells whether somebody who asks for a release, or for the newest one (""), means this one.
func (v version) matches(requested string) bool {
	if strings.HasPrefix(requested, "1.") {
		// Clouddriver's number does not tell Spinnaker's patches apart.
		return v.release() == strings.Join(strings.Split(requested, ".")[:2], ".")
	}
	rest, hasPrefix := strings.CutPrefix(string(v), requested)
	return hasPrefix && (requested == "" || rest == "" || strings.ContainsAny(rest[:1], ".-"))
}

// compare orders by age. Builds of main and those of one's own (0.1.0-SNAPSHOT) are the newest.
func (v version) compare(w version) int {
	rank := func(v version) []int {
		all := versionNumbers(v)
		if strings.HasPrefix(string(v), "main") || len(all) > 0 && all[0] == 0 {
			return append([]int{1 << 30}, all...)
		}
		if len(all) > 0 && all[0] >= 6 && all[0] <= 8 {
			// Releases up to Spinnaker 1.26 counted to 8.0. Then 1.27 went on with the numbers of builds, at 5.74.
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

// generation is that of the releases with this number. Jars know better: see generationOf.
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

// generationOf is the generation of a Clouddriver with these jars.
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

// ForJava11 tells whether a Clouddriver was made for Java 11, in which libraries could still look into Java's own
// packages. Spinnaker 1.38 is the oldest that is known to do without.
func (c *Clouddriver) TargetsJava11() bool {
	return versionOf(c.Release).compare(versionOf("1.38")) < 0
}

// CheckRelease refuses what is no release of Clouddriver, or one that is too old. Empty means the newest that is
// there.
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
