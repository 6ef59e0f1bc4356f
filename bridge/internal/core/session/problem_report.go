package session

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// replicaReconnectPeriod is how long an account still counts as served after its session or this bridge was
// interrupted. Otherwise a bridge restart would let a new agent replace the only replica that has the credentials.
const replicaReconnectPeriod = 30 * time.Second

// receiveProblemReport records an agent's problems, and queues the response. It ignores the accounts that the agent's
// identity may not serve, and reveals nothing about them.
func (sess *session) receiveProblemReport(report *linkv1.ProblemReport) {
	var problems []*linkv1.Problem
	var failures []store.Rejection
	served := map[string]bool{}
	hasRejections := false
	for _, p := range report.GetProblems()[:min(len(report.GetProblems()), link.MaxReportedProblems)] {
		name, message := p.GetAccount(), truncate.Message(p.GetMessage(), link.MaxProblemLength)
		code := cmp.Or(reasoncode.Parse(p.GetReasonCode()), reasoncode.Unknown)
		isValid := accounts.CheckName(name) == ""
		isAllowed := isValid && sess.identity.Allows(name)
		switch {
		case p.GetType() == linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED && code == reasoncode.DeclarationRejected:
			hasRejections = true
			if isAllowed { // Otherwise the agent must assume that the account exists.
				served[name] = sess.service.needsAgent(name)
			}
		case p.GetType() == linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED && isValid:
			served[name] = isAllowed && sess.service.mayBeServed(name)
			if isAllowed && message != "" {
				failures = append(failures, store.Rejection{Account: name, Reason: message, LoadFailure: code})
			}
		case name == "" || isAllowed:
			problems = append(problems,
				&linkv1.Problem{Type: p.GetType(), Account: name, ReasonCode: string(code), Message: message})
		}
	}
	if tracker := sess.service.cfg.RejectionTracker; tracker != nil {
		tracker.SetLoadFailures(sess.id, sess.identity.Subject(), sess.AgentName(), failures)
		if sess.ctx.Err() != nil {
			tracker.OnSessionClosed(sess.id) // The session has ended, and cleanUp may have run already.
		}
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.problems = problems
	if len(served) > 0 || hasRejections {
		sess.pendingReportResponse = &linkv1.SessionDown{
			Frame: &linkv1.SessionDown_ServedElsewhere{ServedElsewhere: &linkv1.ServedElsewhere{Accounts: served}}}
		sess.sessionWriter.Notify()
	}
}

// needsAgent reports whether deployments to an account depend on an agent, or this bridge cannot rule that out yet.
func (s *Service) needsAgent(name string) bool {
	if _, isReleased := s.cfg.Accounts.ReturnedAccounts()[name]; isReleased {
		return false
	}
	return s.cfg.Accounts.Has(name) || !s.cfg.Accounts.IsComplete()
}

// mayBeServed reports whether an agent serves an account, or this bridge cannot rule that out yet.
func (s *Service) mayBeServed(name string) bool {
	account, exists := s.cfg.Accounts.Get(name)
	if !exists {
		return !s.cfg.Accounts.IsComplete()
	}
	return account.IsConnected() || time.Since(s.cfg.Directory.LastServedAt(name)) < replicaReconnectPeriod ||
		time.Since(s.cfg.Directory.PollingSince()) < replicaReconnectPeriod
}
