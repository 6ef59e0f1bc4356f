package session

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// Every replica of an agent reports cluster info, and the registry keeps the latest report. The list failures must
// come from the replica that caches the account, because a standby replica may have stopped its watches. The functions
// in this file restore them, and the cache problems. Their callers hold the session lock.

// reportedHealth is the part of an account's cluster info that depends on the state of one replica's watches.
type reportedHealth struct {
	problem, problemCode string
	listFailures         []*linkv1.ListFailure
	cacheProblems        []*linkv1.CacheProblem
}

// queueClusterInfo queues a write of an account's cluster info, which replaces any write that has not started.
func (sess *session) queueClusterInfo(f *linkv1.Facts) {
	f.ProblemCode = string(reasoncode.OfMessage(f.GetProblemCode(), f.GetProblem()))
	for _, failure := range f.GetListFailures() {
		failure.ReasonCode = string(reasoncode.OfMessage(failure.GetReasonCode(), failure.GetReason()))
	}
	account := f.GetAccount()
	if _, busy := sess.pendingClusterInfo[account]; !busy {
		sess.pendingActions = append(sess.pendingActions, link.StoreFacts{Facts: f})
	}
	sess.pendingClusterInfo[account] = f
	sess.accounts.ensure(account).health = &reportedHealth{problem: f.GetProblem(), problemCode: f.GetProblemCode(),
		listFailures: f.GetListFailures(), cacheProblems: f.GetCacheProblems()}
}

// restoreListFailures stores the list failures that this session reported for account, if another replica's report has
// replaced them.
func (sess *session) restoreListFailures(account string) {
	reported := sess.accounts.get(account).health
	if _, busy := sess.pendingClusterInfo[account]; busy || reported == nil {
		return
	}
	stored, _ := sess.service.cfg.Accounts.Get(account)
	hasListFailures := equalMessages(stored.Facts.GetListFailures(), reported.listFailures)
	isCurrent := hasListFailures && equalMessages(stored.Facts.GetCacheProblems(), reported.cacheProblems)
	if stored.Facts == nil || isCurrent {
		return
	}

	f := proto.CloneOf(stored.Facts)
	f.CacheProblems = reported.cacheProblems
	if !hasListFailures {
		f.Problem, f.ProblemCode, f.ListFailures = reported.problem, reported.problemCode, reported.listFailures
	}
	sess.queueClusterInfo(f)
	sess.accounts.ensure(account).health = reported // f can have the problem of another replica.
}

func equalMessages[M proto.Message](a, b []M) bool {
	return slices.EqualFunc(a, b, func(a, b M) bool { return proto.Equal(a, b) })
}

func (a accountState) hasReportToRestore() bool {
	return a.health != nil && len(a.health.listFailures)+len(a.health.cacheProblems) > 0
}

// restoreAllListFailures calls restoreListFailures for the attached accounts that have list failures. It skips the
// others, so that the problem of a standby replica stays visible.
func (sess *session) restoreAllListFailures() {
	for account, state := range sess.accounts {
		if state.epoch > 0 && state.hasReportToRestore() && sess.hangup == nil {
			sess.restoreListFailures(account)
		}
	}
}

// hasListFailures reports whether restoreAllListFailures has an account to check.
func (sess *session) hasListFailures() bool {
	for _, state := range sess.accounts {
		if state.epoch > 0 && state.hasReportToRestore() {
			return true
		}
	}
	return false
}
