// Package labels has the rules for labels of accounts.
package labels

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	// maximum is how many labels an account may have.
	maxLabels      = 32
	maxNameLength  = 63
	maxValueLength = 255
)

// Check says what is wrong with an account's labels.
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
