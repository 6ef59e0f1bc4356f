package link

import (
	"fmt"
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file carries a bridge's request to check an account before a handover, and the agent's result.

const (
	// MaxHandoverResources limits the resources in one HandoverCheck.
	MaxHandoverResources = 200
	// MaxHandoverReviews limits the access reviews in one HandoverCheck.
	MaxHandoverReviews = 500
	// MaxHandoverCheckTimeout limits the duration of a HandoverCheck.
	MaxHandoverCheckTimeout = 10 * time.Minute
	// maxHandoverChecks limits a session's running checks, and also its unsent results.
	maxHandoverChecks = 64
)

// CheckHandover sends a check to the agent. It reports whether it sent the check, which requires an open session.
// A HandoverCheckDone action follows, unless the session ends first.
func (b *Bridge) CheckHandover(now time.Time, check *linkv1.HandoverCheck) bool {
	b.advanceClock(now)
	if b.ended {
		return false
	}
	b.sendSession(&linkv1.SessionDown{Frame: &linkv1.SessionDown_HandoverCheck{HandoverCheck: check}})
	return true
}

func (a *Agent) receiveHandoverCheck(check *linkv1.HandoverCheck) {
	s := a.session
	if s.pendingHandoverResults.len() >= maxHandoverChecks {
		a.closeWithProtocolError("the bridge is not reading the results of its handover checks")
		return
	}
	if problem := s.checkHandoverLimits(check); problem != "" {
		s.pendingHandoverResults.push(&linkv1.HandoverCheckResult{Id: check.GetId(), Problem: problem})
		return
	}

	s.runningHandoverChecks = append(s.runningHandoverChecks, check)
	a.emit(StartHandoverCheck{Check: check})
}

// checkHandoverLimits returns why a check cannot start, or "".
func (s *agentSession) checkHandoverLimits(check *linkv1.HandoverCheck) string {
	if count := len(check.GetResources()); count > MaxHandoverResources {
		return fmt.Sprintf("the check has %d resources (limit %d)", count, MaxHandoverResources)
	}
	if count := len(check.GetAccess()); count > MaxHandoverReviews {
		return fmt.Sprintf("the check has %d access reviews (limit %d)", count, MaxHandoverReviews)
	}
	if len(s.runningHandoverChecks) >= maxHandoverChecks {
		return fmt.Sprintf("the agent already has %d checks in progress; retry later", maxHandoverChecks)
	}
	return ""
}

// FinishHandoverCheck completes a StartHandoverCheck action, and sets the ID of the result. If the session of the check
// has ended, nothing is sent, because the next session uses the same IDs for other checks.
func (a *Agent) FinishHandoverCheck(now time.Time, started StartHandoverCheck, result *linkv1.HandoverCheckResult) {
	a.advanceClock(now)
	s := a.session
	if !s.isOpen() {
		return
	}
	i := slices.Index(s.runningHandoverChecks, started.Check)
	if i < 0 {
		return
	}

	s.runningHandoverChecks = slices.Delete(s.runningHandoverChecks, i, i+1)
	result.Id = started.Check.GetId()
	s.pendingHandoverResults.push(result)
}
