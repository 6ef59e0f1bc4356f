package config

import (
	"fmt"
	"strings"
)

// valueSource is where the user set a setting.
type valueSource struct {
	// location is FILE:LINE, or an environment variable.
	location string
	// earlierName is the name that the file uses, if the setting has been renamed since.
	earlierName string
}

// annotate adds the source to a problem of the setting.
func (s valueSource) annotate(problem error) error {
	if s.earlierName != "" {
		return fmt.Errorf("%s: %w (set as %q)", s.location, problem, s.earlierName)
	}
	return fmt.Errorf("%s: %w", s.location, problem)
}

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
