package agent

import "github.com/fairlead/fairlead/internal/versions"

// version is set by the linker: -X github.com/fairlead/fairlead/agent.version=v1.2.3.
var version string

// Version returns the version of this build.
func Version() string { return versions.Resolve(version) }
