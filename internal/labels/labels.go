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
	maximum      = 32
	maximumName  = 63
	maximumValue = 255
)

// Check says what is wrong with an account's labels.
func Check(labels map[string]string) error {
	if len(labels) > maximum {
		return fmt.Errorf("labels: too many labels (%d); the limit is %d", len(labels), maximum)
	}
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		if name == "" || len(name) > maximumName || len(labels[name]) > maximumValue || strings.ContainsAny(name, "= ,\n") {
			return fmt.Errorf("labels: invalid label %q; names must have 1 to %d characters and no '=', ',' or spaces, and values must have at most %d characters", name, maximumName, maximumValue)
		}
	}
	return nil
}
