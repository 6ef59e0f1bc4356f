package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/spelling"
)

// maxListedKeys is the maximum number of valid keys that an error message lists.
const maxListedKeys = 20

// unknownKeyMessage returns the error message for an unknown key. It suggests a similar key in the same section, or the
// section in which the key belongs.
func unknownKeyMessage(path, name string, siblings map[string]keySpec, section string) string {
	if near := nearestKey(name, siblings); near != "" {
		return fmt.Sprintf("unknown setting %s; did you mean %s?", path, joinPath(section, near))
	}
	if elsewhere := findKeyPaths(name, knownKeys(), ""); len(elsewhere) > 0 {
		return fmt.Sprintf("unknown setting %s; move it to %s", path, strings.Join(elsewhere, " or "))
	}
	names := slices.Collect(maps.Keys(siblings))
	if len(names) > maxListedKeys {
		return fmt.Sprintf("unknown setting %s; run `fairlead-agent config schema` to list the valid settings", path)
	}
	slices.Sort(names)
	return fmt.Sprintf("unknown setting %s; valid settings in this section are %s", path, strings.Join(names, ", "))
}

// nearestKey returns the known key with the smallest edit distance, or "" if no key is close enough for a typo.
func nearestKey(name string, known map[string]keySpec) string {
	return spelling.ClosestMatch(name, slices.Sorted(maps.Keys(known)), min(1+len(name)/3, 4))
}

// findKeyPaths returns the paths of all known keys with the given name.
func findKeyPaths(name string, known map[string]keySpec, path string) []string {
	var found []string
	for n, k := range known {
		keyPath := joinPath(path, n)
		if strings.EqualFold(n, name) {
			found = append(found, keyPath)
		}
		if k.valueType == typeMappingList {
			keyPath += "[]"
		}
		found = append(found, findKeyPaths(name, k.children, keyPath)...)
	}
	slices.Sort(found)
	return found
}
