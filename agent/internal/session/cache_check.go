package session

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file checks that what the agent has read reaches the cache, and reports what does not with the cluster info.
// It counts checks instead of time, so that a disconnection neither causes nor clears a problem.
// An account without a problem costs the bridge nothing. The wait for an account's first attach does not count, because
// bridges queue first syncs on purpose.

const (
	// ticksPerCacheCheck is the interval of the check, in seconds.
	ticksPerCacheCheck = 5
	// maxStalledChecks is how many checks in a row may find work but no progress.
	maxStalledChecks = 7
	// minRecoveryChecks is how many checks in a row must find progress to clear a reported lag while work remains.
	minRecoveryChecks = 6
	// checksPerMessageUpdate limits the reports in which only a message changes, because the bridge stores each report.
	checksPerMessageUpdate = 12
	maxListedKinds         = 5
)

// cacheCheck is the state of one account's check.
type cacheCheck struct {
	status          link.CacheStatus
	isCaching       bool
	stalledChecks   int
	advancingChecks int
	// found has the problems of the last check, and reported has those in the cluster info.
	found, reported   []*linkv1.CacheProblem
	checksSinceReport int
}

// checkCaches checks every account. It releases the lock between accounts, so that it does not delay their watches.
func (s *Session) checkCaches() {
	accounts := s.listAccounts()
	isAnyResyncAdvancing := false
	for _, a := range accounts {
		s.mu.Lock()
		if s.stateMachine.CanSendInventory() && a.cacheCheck.observe(s.stateMachine.CacheStatus(a.name)) {
			isAnyResyncAdvancing = true
		}
		s.mu.Unlock()
	}

	for _, a := range accounts {
		if a.updateCacheProblems(isAnyResyncAdvancing) {
			a.feedStateMachine(func(time.Time) { a.sendClusterInfo() })
		}
	}
}

// observe records the current status, and reports whether an unfinished comparison has made progress.
func (c *cacheCheck) observe(status link.CacheStatus, isCaching bool) (isResyncAdvancing bool) {
	hasCommitted := status.Commits != c.status.Commits
	hasProgress := hasCommitted || status.Matches != c.status.Matches
	isWriteStalled := status.HasChanges && !hasCommitted
	isComparisonStalled := status.IsComparing && !hasProgress
	if isWriteStalled || isComparisonStalled {
		c.stalledChecks++
		c.advancingChecks = 0
	} else {
		c.advancingChecks++
	}
	if c.hasRecovered(status) {
		c.stalledChecks = 0
	}

	isResyncAdvancing = c.status.IsComparing && hasProgress
	c.status = status
	c.isCaching = isCaching
	return isResyncAdvancing
}

// hasRecovered reports whether a stall has ended. One acknowledgment in a backlog does not clear a reported lag,
// because each change of the report is a write to a database that is already slow.
func (c *cacheCheck) hasRecovered(status link.CacheStatus) bool {
	isReported := slices.ContainsFunc(c.reported, func(p *linkv1.CacheProblem) bool {
		return p.GetReasonCode() == string(reasoncode.CacheLagging)
	})
	hasWork := status.HasChanges || status.IsComparing
	if isReported && hasWork {
		return c.advancingChecks >= minRecoveryChecks
	}
	return c.advancingChecks > 0
}

func (c *cacheCheck) isStalled() bool { return c.stalledChecks > maxStalledChecks }

// updateCacheProblems reports whether the account has other problems to send.
func (a *accountSink) updateCacheProblems(isAnyResyncAdvancing bool) bool {
	a.session.mu.Lock()
	defer a.session.mu.Unlock()
	c := &a.cacheCheck
	// The accounts of an agent share a few resync slots.
	mayAwaitResyncSlot := isAnyResyncAdvancing && !c.status.HasChanges
	if mayAwaitResyncSlot && !c.isStalled() {
		c.stalledChecks = 0
	}
	return c.updateReport(a.findCacheProblems())
}

// findCacheProblems returns the current problems. The caller holds Session.mu.
func (a *accountSink) findCacheProblems() (problems []*linkv1.CacheProblem) {
	c := &a.cacheCheck
	if !c.isCaching {
		return nil
	}
	add := func(code reasoncode.Code, message string) {
		problems = append(problems, &linkv1.CacheProblem{ReasonCode: string(code),
			Message: truncate.Message(message, link.MaxProblemLength)})
	}

	// A resync reads the cluster, so a problem of the cluster explains its failure.
	isClusterHealthy := a.clusterInfo.GetProblem() == ""
	if c.isStalled() && isClusterHealthy {
		add(reasoncode.CacheLagging, "cache updates make no progress, so Spinnaker shows outdated resources")
	}
	if len(c.status.FailedTypes) > 0 && isClusterHealthy {
		kinds := slices.Compact(slices.Sorted(slices.Values(c.status.FailedTypes)))
		add(reasoncode.CacheMismatch, "the cached rows of "+english.List(kinds, maxListedKinds)+
			" still differ from the cluster after repeated resyncs")
	}
	if message := a.describeOmissions(c.status); message != "" {
		add(reasoncode.ResourcesOmitted, message)
	}
	return problems
}

// updateReport reports whether it has changed c.reported. Two checks must agree, because a rejected row is briefly
// retried after each change.
func (c *cacheCheck) updateReport(found []*linkv1.CacheProblem) bool {
	isConfirmed := hasSameCodes(found, c.found)
	c.found = found
	c.checksSinceReport++

	isUnchanged := slices.EqualFunc(found, c.reported, func(a, b *linkv1.CacheProblem) bool {
		return proto.Equal(a, b)
	})
	isTooSoon := hasSameCodes(found, c.reported) && c.checksSinceReport < checksPerMessageUpdate
	if !isConfirmed || isUnchanged || isTooSoon {
		return false
	}
	c.reported = found
	c.checksSinceReport = 0
	return true
}

func hasSameCodes(a, b []*linkv1.CacheProblem) bool {
	return slices.EqualFunc(a, b, func(a, b *linkv1.CacheProblem) bool {
		return a.GetReasonCode() == b.GetReasonCode()
	})
}

// sendClusterInfo queues the cluster's last report with the cache problems. The caller holds Session.mu.
func (a *accountSink) sendClusterInfo() {
	facts := a.clusterInfo
	if facts == nil {
		return
	}
	if a.mayRestart && facts.GetProblem() != "" {
		return // Other reports do not wait, because Clouddriver reads the namespaces as soon as it has the account.
	}
	if len(a.cacheCheck.reported) > 0 {
		facts = proto.CloneOf(facts)
		facts.CacheProblems = a.cacheCheck.reported
	}
	a.session.stateMachine.SetFacts(facts)
}
