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
	renamed = map[string]string{}
	gone    = map[string]string{}
)

// former reads a key that a release had and this version has not; false: no release had it.
func (r *reader) former(name, value *yaml.Node, path string) bool {
	for was, is := range renamed {
		if strings.EqualFold(was, path) {
			r.note(name, "%s has been renamed to %s", was, is)
			r.value(find(is), value)
			return true
		}
	}
	for was, why := range gone {
		if strings.EqualFold(was, path) {
			r.note(name, "%s no longer has any effect: %s", was, why)
			return true
		}
	}
	return false
}

// formerSection tells whether a release had keys in a section that this version has not.
func formerSection(prefix string) bool {
	begins := func(path string) bool {
		return len(path) > len(prefix) && strings.EqualFold(path[:len(prefix)], prefix)
	}
	for was := range renamed {
		if begins(was) {
			return true
		}
	}
	for was := range gone {
		if begins(was) {
			return true
		}
	}
	return false
}

func (r *reader) note(at *yaml.Node, format string, args ...any) {
	r.c.Notes = append(r.c.Notes, fmt.Sprintf("%s:%d: %s", r.file, at.Line, fmt.Sprintf(format, args...)))
}
