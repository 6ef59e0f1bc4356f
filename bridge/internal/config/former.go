package config

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Keys of releases are accepted for ever, and the log says what became of one. A key that takes another name goes into
// renamed, with its new path; one that has no effect any more into gone, with the reason. Both have paths as the
// release had them.
var (
	renamedKeys = map[string]string{}
	removedKeys = map[string]string{}
)

// former reads a key that a release had and this version has not; false: no release had it.
func (r *decoder) decodeDeprecated(name, value *yaml.Node, path string) bool {
	for oldPath, newPath := range renamedKeys {
		if strings.EqualFold(oldPath, path) {
			r.addNote(name, "%s has been renamed to %s", oldPath, newPath)
			r.decodeSetting(findKey(newPath), value)
			return true
		}
	}
	for oldPath, reason := range removedKeys {
		if strings.EqualFold(oldPath, path) {
			r.addNote(name, "%s no longer has any effect: %s", oldPath, reason)
			return true
		}
	}
	return false
}

// formerSection tells whether a release had keys in a section that this version has not.
func isDeprecatedSection(prefix string) bool {
	hasPrefix := func(path string) bool {
		return len(path) > len(prefix) && strings.EqualFold(path[:len(prefix)], prefix)
	}
	for oldPath := range renamedKeys {
		if hasPrefix(oldPath) {
			return true
		}
	}
	for oldPath := range removedKeys {
		if hasPrefix(oldPath) {
			return true
		}
	}
	return false
}

func (r *decoder) addNote(node *yaml.Node, format string, args ...any) {
	r.cfg.Notes = append(r.cfg.Notes, fmt.Sprintf("%s:%d: %s", r.file, node.Line, fmt.Sprintf(format, args...)))
}
