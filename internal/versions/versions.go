// Package versions compares the versions that Fairlead's components report. release.Build describes their forms.
package versions

import (
	"regexp"

	"k8s.io/apimachinery/pkg/util/version"
)

// developmentPattern captures the time of the commit in the pre-release part of a development build.
var developmentPattern = regexp.MustCompile(`^dev\.([0-9]{14})-g`)

// IsOlder reports whether a is known to precede b. Development builds of one version are ordered by the time of their
// commits, so neither of two builds from the same second is older.
func IsOlder(a, b string) bool {
	x, y, ok := parsePair(a, b)
	if !ok {
		return false
	}
	if timeX, timeY := commitTime(x), commitTime(y); timeX != "" && timeX == timeY {
		x, y = x.WithPreRelease("dev"), y.WithPreRelease("dev")
	}
	return x.LessThan(y)
}

// IsSame reports whether a and b name the same build. A release without a commit, as in an image tag,
// stands for that release's commit.
func IsSame(a, b string) bool {
	x, y, ok := parsePair(a, b)
	return ok && x.EqualTo(y) &&
		(x.BuildMetadata() == y.BuildMetadata() || x.BuildMetadata() == "" || y.BuildMetadata() == "")
}

// IsDevelopment reports whether v is the version of a known commit between releases.
func IsDevelopment(v string) bool {
	parsed, err := version.ParseSemantic(v)
	return err == nil && commitTime(parsed) != ""
}

func parsePair(a, b string) (x, y *version.Version, ok bool) {
	x, errX := version.ParseSemantic(a)
	y, errY := version.ParseSemantic(b)
	return x, y, errX == nil && errY == nil
}

func commitTime(v *version.Version) string {
	if match := developmentPattern.FindStringSubmatch(v.PreRelease()); match != nil {
		return match[1]
	}
	return ""
}
