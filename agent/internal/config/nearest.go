package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/spelling"
)

// shortList is how many keys a message may list.
const maxListedKeys = 20

// unknownKey words the refusal of a key, with the nearest one that is known in this section or, when it is at the wrong
// place, where it belongs.
func unknownKeyMessage(path, name string, siblings map[string]keySpec, section string) string {
	if near := nearestKey(name, siblings); near != "" {
		return fmt.Sprintf("unknown setting %s; did you mean %s?", path, joinPath(section, near))
	}
	if elsewhere := findKeyPaths(name, knownKeys(), ""); len(elsewhere) > 0 {
		return fmt.Sprintf("unknown setting %s; move it to %s", path, strings.Join(elsewhere, " or "))
	}
	names := make([]string, 0, len(siblings))
	for n := range siblings {
		names = append(names, n)
	}
	if len(names) > maxListedKeys {
		return fmt.Sprintf("unknown setting %s; run `fairlead-agent config schema` to list the valid settings", path)
	}
	slices.Sort(names)
	return fmt.Sprintf("unknown setting %s; valid settings in this section are %s", path, strings.Join(names, ", "))
}

// nearest returns the known key with the fewest edits, if these are few enough to be a slip.
func nearestKey(name string, known map[string]keySpec) string {
	return spelling.Nearest(name, slices.Sorted(maps.Keys(known)), min(1+len(name)/3, 4))
}

// places returns where a key of this name is known.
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
