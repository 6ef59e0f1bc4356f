// Package versions says which version of a program runs.
package versions

import "runtime/debug"

// Of is what the linker said (-X), that of the module or, for a build from a work tree, its commit.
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
