package bridge

import "github.com/fairlead/fairlead/internal/release"

// Release is the version of the images, chart and manifests that belong to this program.
const Release = release.Version
