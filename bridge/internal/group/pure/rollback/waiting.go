package rollback

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file decides which members an incomplete rollback waits for. All points in time are ages of the rollback's row
// in the journal, because bridges do not share a clock.

const (
	// WaitTimeout is how long after its request a rollback still resumes automatically.
	WaitTimeout = 24 * time.Hour
	// minResumeDelay doubles with each automatic attempt in a member, at most maxResumeDoublings times.
	minResumeDelay, maxResumeDoublings = 4 * time.Second, 8
)

// IsTemporary reports whether a failure can end without a change of the rollback or of the member's objects.
func IsTemporary(code reasoncode.Code) bool {
	return slices.Contains([]reasoncode.Code{reasoncode.Disconnected, reasoncode.Unreachable, reasoncode.OutcomeUnknown,
		reasoncode.Frozen, reasoncode.Throttled, reasoncode.Timeout, reasoncode.DatabaseUnavailable,
		"ServiceUnavailable", "ServerTimeout", "TooManyRequests"}, code)
}

// ResumeDelay returns the minimum time between the end of the rollback and the member's next automatic attempt.
func (m MemberResult) ResumeDelay() time.Duration {
	return minResumeDelay << min(m.ResumeCount, maxResumeDoublings)
}

// IsUnresolved reports whether the member may still run a version that nobody wants.
func (m MemberResult) IsUnresolved() bool { return m.State == MemberNotRestored && !m.IsObsolete }

// IsUnavailable reports whether the rollback waits for the member itself, and not for another rollout.
func (m MemberResult) IsUnavailable() bool { return m.IsWaiting && !m.AwaitsRollout }

// NeedsAttention reports whether the rollback is unresolved for another reason than a newer rollout in progress.
func (r *Report) NeedsAttention() bool {
	return r.IsUnresolved && (r.State == Running ||
		slices.ContainsFunc(r.Members, func(m MemberResult) bool { return m.IsUnresolved() && !m.AwaitsRollout }))
}

// Classify sets IsWaiting, AwaitsRollout and IsObsolete from the result of an attempt. isOtherRunning is true if a
// running rollout has one of the member's objects in its write set.
func (m *MemberResult) Classify(isAutomatic, isOtherRunning bool) {
	hasYielded := m.ReasonCode == reasoncode.Superseded || m.ReasonCode == reasoncode.RollbackStopped
	isInWriteSet := func(o ObjectResult) bool { return isOtherRunning && o.ReasonCode == reasoncode.Superseded }
	// The newer rollout may end without replacing the change, and no user is there to retry the rollback.
	m.AwaitsRollout = (isAutomatic || m.ResumeCount > 0) && (hasYielded || slices.ContainsFunc(m.Objects, isInWriteSet))
	m.IsWaiting = IsTemporary(m.ReasonCode) || m.AwaitsRollout ||
		slices.ContainsFunc(m.Objects, func(o ObjectResult) bool { return o.ReasonCode == reasoncode.Disconnected })
	isNewer := func(o ObjectResult) bool {
		return o.State == Skipped &&
			(o.ReasonCode == reasoncode.ConcurrentChange || o.ReasonCode == reasoncode.Superseded)
	}
	keepsWorkload := func(o ObjectResult) bool {
		return o.KeepsRelease || o.Ref.IsController() && o.IsProblem() && !isNewer(o)
	}
	m.IsObsolete = !m.IsWaiting &&
		(hasYielded || slices.ContainsFunc(m.Objects, isNewer) && !slices.ContainsFunc(m.Objects, keepsWorkload))
}

// EndWait ends the wait for a member, if there is one, and records why.
func (m *MemberResult) EndWait(code reasoncode.Code, reason string) {
	if m.IsWaiting {
		m.IsWaiting, m.AwaitsRollout, m.ReasonCode, m.Reason = false, false, code, reason
	}
}

// CountWaiting returns the number of members that will be restored automatically.
func (r *Report) CountWaiting() int {
	return countFunc(r.Members, func(m MemberResult) bool { return m.IsWaiting })
}

// Abort ends all waits, and accepts the members as they are.
func (r *Report) Abort(reason string) {
	r.IsUnresolved = false
	for i := range r.Members {
		r.Members[i].EndWait(reasoncode.RollbackStopped, "the rollback was stopped: "+reason)
	}
}

// MayArriveLate reports whether the result of the rollout's write is unknown, and the live object does not show it.
func (c Change) MayArriveLate(live kube.Object) bool {
	return !c.outcomeKnown && c.Decide(live, false).State == Unchanged
}
