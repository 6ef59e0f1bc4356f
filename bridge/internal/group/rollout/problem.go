package rollout

import (
	"cmp"
	"fmt"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Problemf returns a problem with a formatted reason. Use it only for text that the bridge generates, because the
// reason is not redacted.
func Problemf(code reasoncode.Code, format string, args ...any) Problem {
	return Problem{ReasonCode: code, Reason: fmt.Sprintf(format, args...)}
}

// ProblemOf returns the problem for an error of the bridge that has a reason code.
func ProblemOf(err error) Problem {
	return Problemf(cmp.Or(reasoncode.FromError(err), reasoncode.Unknown), "%s", err)
}

// InterruptedChange returns the problem of a member whose change was in flight when its rollout lost its owner.
func InterruptedChange() Problem {
	return Problemf(reasoncode.OutcomeUnknown, "outcome unknown: the bridge stopped during the change")
}
