package config

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"
)

// removedKeys maps the path of a key that only earlier releases use to the reason that it has no effect. The bridge
// accepts such a key, and logs its use.
var removedKeys = map[string]string{}

// noteRemovedKey adds the note for a removed key. It reports false if path is not such a key.
func (r *decoder) noteRemovedKey(name *yaml.Node, path string) bool {
	for oldPath, reason := range removedKeys {
		if strings.EqualFold(oldPath, path) {
			r.addNote(name, "%s no longer has any effect: %s", oldPath, reason)
			return true
		}
	}
	return false
}

// isDeprecatedSection reports whether the section contains removed keys.
func isDeprecatedSection(prefix string) bool {
	for path := range removedKeys {
		if len(path) > len(prefix) && strings.EqualFold(path[:len(prefix)], prefix) {
			return true
		}
	}
	return false
}

func (r *decoder) addNote(node *yaml.Node, format string, args ...any) {
	r.cfg.Notes = append(r.cfg.Notes, fmt.Sprintf("%s:%d: %s", r.file, node.Line, fmt.Sprintf(format, args...)))
}
