package release

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

// Build is the version that a program reports. It is a semantic version in one of these forms:
//
//	v1.2.3+0123456789ab                                     the release, and its commit
//	v1.2.3-dev.20260102150405-g0123456789ab                 an earlier commit, and its time in UTC
//	v1.2.3-dev.20260102150405-g0123456789ab.dirty-89abcdef  the same with uncommitted changes, and their digest
//	v1.2.3-dev                                              a build from an unknown commit
//
// A development build sorts between the two releases around it.
type Build string

// UnknownBuild is the version of a build that has no information about its commit.
const UnknownBuild Build = "v" + Version + "-dev"

// BuildVariable is the environment variable that gives a Build to the programs and the plugin that package testenv
// builds. Tests leave it unset, so that a commit does not invalidate their cache.
const BuildVariable = "FAIRLEAD_BUILD"

const (
	commitLength = 12
	timeLayout   = "20060102150405"
	// stampSymbol is the linker's name for the variable stamp.
	stampSymbol = module + "/internal/release.stamp"
)

var commitPattern = regexp.MustCompile(`(?:\+|-g)([0-9a-f]{12})`)

// Tag returns the version of the images, the chart and the plugin that belong to the build.
func (b Build) Tag() string {
	tag, _, _ := strings.Cut(strings.TrimPrefix(string(b), "v"), "+")
	return tag
}

// Commit returns the abbreviated commit of the build, or "" if it is unknown.
func (b Build) Commit() string {
	if match := commitPattern.FindStringSubmatch(string(b)); match != nil {
		return match[1]
	}
	return ""
}

// LinkerFlag returns the flag that makes Current return b. It affects only the linker, so no package is recompiled.
func (b Build) LinkerFlag() string { return "-X " + stampSymbol + "=" + string(b) }

// MavenFlags returns the flags that give the plugin this version.
func (b Build) MavenFlags() []string {
	return []string{"-Drevision=" + b.Tag(), "-Dfairlead.build=" + strings.TrimPrefix(string(b), "v")}
}

// Origin describes the source tree of a build.
type Origin struct {
	// Commit is the ID of the commit, and Time is its committer date.
	Commit string
	Time   time.Time
	// IsTagged is true if the commit has the tag GitTag.
	IsTagged bool
	// IsDirty is true if the tree differs from the commit. ChangeDigest identifies the differences, if they are known.
	IsDirty      bool
	ChangeDigest string
}

// Build returns the version of a build from this origin. Only a clean tree at the tagged commit is the release.
func (o Origin) Build() Build {
	if len(o.Commit) < commitLength {
		return UnknownBuild
	}
	commit := o.Commit[:commitLength]
	if o.IsTagged && !o.IsDirty {
		return Build(GitTag + "+" + commit)
	}
	version := fmt.Sprintf("%s.%s-g%s", UnknownBuild, o.Time.UTC().Format(timeLayout), commit)
	if o.IsDirty {
		version += strings.TrimSuffix(".dirty-"+o.ChangeDigest, "-")
	}
	return Build(version)
}
