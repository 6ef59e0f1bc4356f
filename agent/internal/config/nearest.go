package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/spelling"
)

// shortList is how many keys a message may list.
const shortList = 20

// unknownKey words the refusal of a key, with the nearest one that is known in this section or, when it is at the wrong
// place, where it belongs.
func unknownKey(path, name string, here map[string]key, section string) string {
	if near := nearest(name, here); near != "" {
		return fmt.Sprintf("unknown setting %s; did you mean %s?", path, join(section, near))
	}
	if elsewhere := places(name, keys(), ""); len(elsewhere) > 0 {
		return fmt.Sprintf("unknown setting %s; move it to %s", path, strings.Join(elsewhere, " or "))
	}
	names := make([]string, 0, len(here))
	for n := range here {
		names = append(names, n)
	}
	if len(names) > shortList {
		return fmt.Sprintf("unknown setting %s; run `fairlead-agent config schema` to list the valid settings", path)
	}
	slices.Sort(names)
	return fmt.Sprintf("unknown setting %s; valid settings in this section are %s", path, strings.Join(names, ", "))
}

// nearest returns the known key with the fewest edits, if these are few enough to be a slip.
func nearest(name string, known map[string]key) string {
	return spelling.Nearest(name, slices.Sorted(maps.Keys(known)), min(1+len(name)/3, 4))
}

// places returns where a key of this name is known.
func places(name string, known map[string]key, path string) []string {
	var found []string
	for n, k := range known {
		at := join(path, n)
		if strings.EqualFold(n, name) {
			found = append(found, at)
		}
		if k.shape == sections {
			at += "[]"
		}
		found = append(found, places(name, k.keys, at)...)
	}
	slices.Sort(found)
	return found
}
