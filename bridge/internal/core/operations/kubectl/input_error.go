package kubectl

import (
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/internal/safeyaml"
)

// busyError means that a command's input may be valid, but could not be checked in time.
type busyError struct{ error }

// NotStarted lets Clouddriver retry the command.
func (busyError) NotStarted() bool { return true }

// inputError returns the error for manifests or a patch that safeyaml has rejected.
func inputError(input string, err error) error {
	if errors.Is(err, safeyaml.ErrBusy) {
		return busyError{fmt.Errorf("cannot read the %s: %w", input, err)}
	}
	return usageErrorf("cannot read the %s: %v", input, err)
}
