package release

import (
	_ "embed"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"time"
)

const module = "github.com/fairlead/fairlead"

// stamp is set by the linker. See Build.LinkerFlag.
var stamp string

// archiveInfo has the commit, its time and its nearest tag if "git archive" exported this tree. See .gitattributes.
//
//go:embed archive.txt
var archiveInfo string

// pseudoVersionPattern captures the time and the commit in the module version of an untagged commit.
var pseudoVersionPattern = regexp.MustCompile(`[-.]([0-9]{14})-([0-9a-f]{12})$`)

// Current returns the version of the running program.
func Current() Build {
	if stamp != "" {
		return Build(stamp)
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		if b := parseBuildInfo(info); b != UnknownBuild {
			return b
		}
	}
	return parseArchiveInfo(archiveInfo)
}

// parseBuildInfo returns the version of a program that "go build" or "go install" built without the Makefile.
func parseBuildInfo(info *debug.BuildInfo) Build {
	if info.Main.Path != module { // The commit in the settings is that of a program that imports Fairlead.
		for _, dependency := range info.Deps {
			if dependency.Path == module && dependency.Replace == nil {
				return parseModuleVersion(dependency.Version)
			}
		}
		return UnknownBuild
	}
	o := Origin{IsTagged: info.Main.Version == GitTag}
	for _, setting := range info.Settings {
		switch setting.Key {
		case "vcs.revision":
			o.Commit = setting.Value
		case "vcs.time":
			o.Time, _ = time.Parse(time.RFC3339, setting.Value)
		case "vcs.modified":
			o.IsDirty = setting.Value == "true"
		}
	}
	if o.Commit == "" {
		return parseModuleVersion(info.Main.Version)
	}
	return o.Build()
}

// parseModuleVersion returns the version of a downloaded module. Go does not record the commit of a tag.
func parseModuleVersion(version string) Build {
	if version == GitTag {
		return GitTag
	}
	match := pseudoVersionPattern.FindStringSubmatch(version)
	if match == nil {
		return UnknownBuild
	}
	committed, _ := time.Parse(timeLayout, match[1])
	return Origin{Commit: match[2], Time: committed}.Build()
}

func parseArchiveInfo(text string) Build {
	commit, rest, _ := strings.Cut(strings.TrimSpace(text), " ")
	timestamp, description, _ := strings.Cut(rest, " ")
	seconds, err := strconv.ParseInt(timestamp, 10, 64)
	if err != nil { // The file still has its placeholders.
		return UnknownBuild
	}
	return Origin{Commit: commit, Time: time.Unix(seconds, 0), IsTagged: description == GitTag}.Build()
}
