package bridge

import "github.com/fairlead/fairlead/internal/release"

// Release is the version of the images, chart and manifests that match this binary.
const Release = release.Version
