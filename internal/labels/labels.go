// Package labels validates account labels.
package labels

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	// maxLabels is the maximum number of labels on an account.
	maxLabels      = 32
	maxNameLength  = 63
	maxValueLength = 255
)

// Validate returns an error if an account's labels are invalid or exceed the limits.
func Validate(labels map[string]string) error {
	if len(labels) > maxLabels {
		return fmt.Errorf("labels: too many labels (%d); the limit is %d", len(labels), maxLabels)
	}
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		if name == "" || len(name) > maxNameLength || len(labels[name]) > maxValueLength || strings.ContainsAny(name, "= ,\n") {
			return fmt.Errorf("labels: invalid label %q; names must have 1 to %d characters and no '=', ',' or spaces, and values must have at most %d characters", name, maxNameLength, maxValueLength)
		}
	}
	return nil
}
