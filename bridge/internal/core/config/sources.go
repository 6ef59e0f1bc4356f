package config

import (
	"fmt"
	"strings"
)

// valueSource is where the user set a setting: FILE:LINE, or an environment variable.
type valueSource string

// annotate adds the source to a problem of the setting.
func (s valueSource) annotate(problem error) error { return fmt.Errorf("%s: %w", s, problem) }

// valueSources maps the path of each setting that the user set, and that could be decoded, to its source.
type valueSources map[string]valueSource

// find returns the source of the setting that a validation error is about. Every such error starts with the path.
func (s valueSources) find(problem error) (valueSource, bool) {
	path := problem.Error()
	if end := strings.IndexAny(path, ":[ "); end >= 0 {
		path = path[:end]
	}
	source, found := s[path]
	return source, found
}
