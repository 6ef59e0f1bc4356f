package rollout

import (
	"cmp"
	"fmt"
	"slices"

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

// IsTransient reports whether a problem says nothing about the change, so that a later attempt can succeed.
func (p Problem) IsTransient() bool {
	return slices.Contains([]reasoncode.Code{reasoncode.Disconnected, reasoncode.Unreachable, reasoncode.Throttled,
		reasoncode.Frozen, reasoncode.CircuitBreakerOpen, reasoncode.MemberNotFound, reasoncode.NoMemberAvailable,
		reasoncode.OutcomeUnknown}, p.ReasonCode)
}

// HasSucceeded reports whether the member has the change, and has passed every check.
func (m Member) HasSucceeded() bool { return m.Phase == Healthy || m.Phase == Applied }

// WasInterrupted reports whether a rollout has not succeeded for a reason other than its change, a timeout or an abort.
func (s State) WasInterrupted() bool {
	final := []reasoncode.Code{reasoncode.Aborted, reasoncode.Timeout, reasoncode.SoakTooLong}
	return !s.Outcome.Succeeded() && !slices.Contains(final, s.ReasonCode) &&
		!slices.ContainsFunc(s.Members, func(m Member) bool { return m.Phase == Failed && !m.IsTransient() })
}
