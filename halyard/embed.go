// Package halyard holds the profiles and settings that install the plugin and the bridge with Halyard.
package halyard

import "embed"

// Files are the fragments from which "fairlead install" generates its output.
//
//go:embed *.yml
var Files embed.FS
