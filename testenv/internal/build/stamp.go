package build

import (
	"cmp"
	"os"

	"github.com/fairlead/fairlead/internal/release"
)

// productBuild returns the version of Fairlead's programs and plugin. Only the demo and the packager provide a commit.
func productBuild() release.Build {
	return cmp.Or(release.Build(os.Getenv(release.BuildVariable)), release.UnknownBuild)
}

// productLinkerFlag returns "" without a commit, so that the archive of a released commit reports its own version.
func productLinkerFlag() string {
	if build := productBuild(); build != release.UnknownBuild {
		return build.LinkerFlag()
	}
	return ""
}
