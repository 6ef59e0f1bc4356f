package bridge

import "github.com/fairlead/fairlead/internal/release"

// Release is the release that this source tree is, or leads to. Only Version tells a development build from it.
const Release = release.Version

// Version returns the version of this build, which includes its commit.
func Version() string { return string(release.Current()) }
