package agent

import "github.com/fairlead/fairlead/internal/release"

// Version returns the version of this build, which includes its commit.
func Version() string { return string(release.Current()) }
