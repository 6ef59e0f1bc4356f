// Package versions determines the version of the running binary.
package versions

import "runtime/debug"

// Resolve returns linkerVersion (set with -X) if it is not empty. Otherwise it returns the module version, or the
// commit for a build from a work tree.
func Resolve(linkerVersion string) string {
	if linkerVersion != "" {
		return linkerVersion
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && len(s.Value) >= 12 {
			return s.Value[:12]
		}
	}
	return "devel"
}
