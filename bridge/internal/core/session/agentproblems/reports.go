// Package agentproblems turns what is wrong with this bridge's agents into findings. Reports holds the problems that
// agents report, and Settings finds replicas of an account that have different settings.
//
// Invariants:
//   - An agent can neither report on an account that its identity may not serve, nor learn anything about it.
//   - Text from an agent is truncated before it is kept or shown.
package agentproblems

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// replicaReconnectPeriod is how long an account still counts as served after its session or this bridge was
// interrupted. Otherwise a bridge restart would let a new agent replace the only replica that has the credentials.
const replicaReconnectPeriod = 30 * time.Second

// Reporter is a session whose agent reports problems.
type Reporter interface {
	ID() string
	Identity() identity.Identity
	AgentName() string
	AcceptedAccounts() []string
	// Context ends with the session.
	Context() context.Context
}

// Reports holds the last report of each session. It must not be copied after its first use.
type Reports struct {
	Accounts  *accounts.Registry
	Directory *directory.Directory
	// RejectionTracker receives the accounts that an agent could not load. It may be nil.
	RejectionTracker *rejected.Tracker

	mu sync.Mutex
	// byReporter omits the accounts that are not loaded, and the reports that are empty without them.
	byReporter map[Reporter][]*linkv1.Problem
}

// Receive records an agent's problems, and returns the response, or nil if the report needs none.
func (r *Reports) Receive(sess Reporter, report *linkv1.ProblemReport) *linkv1.ServedElsewhere {
	var problems []*linkv1.Problem
	var failures []store.Rejection
	served := map[string]bool{}
	hasRejections := false
	for _, p := range report.GetProblems()[:min(len(report.GetProblems()), link.MaxReportedProblems)] {
		name := p.GetAccount()
		message := truncate.Message(p.GetMessage(), link.MaxProblemLength)
		code := cmp.Or(reasoncode.Parse(p.GetReasonCode()), reasoncode.Unknown)
		isValid := decision.CheckName(name) == ""
		isAllowed := isValid && sess.Identity().Allows(name)
		switch {
		case p.GetType() == linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED && code == reasoncode.DeclarationRejected:
			hasRejections = true
			if isAllowed { // Otherwise the agent must assume that the account exists.
				served[name] = r.needsAgent(name)
			}
		case p.GetType() == linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED && isValid:
			served[name] = isAllowed && r.mayBeServed(name)
			if isAllowed && message != "" {
				failures = append(failures, store.Rejection{Account: name, Reason: message, LoadFailure: code})
			}
		case name == "" || isAllowed:
			problems = append(problems,
				&linkv1.Problem{Type: p.GetType(), Account: name, ReasonCode: string(code), Message: message})
		}
	}

	r.record(sess, problems, failures)
	if len(served) == 0 && !hasRejections {
		return nil
	}
	return &linkv1.ServedElsewhere{Accounts: served}
}

func (r *Reports) record(sess Reporter, problems []*linkv1.Problem, failures []store.Rejection) {
	if r.RejectionTracker != nil {
		r.RejectionTracker.SetLoadFailures(sess.ID(), sess.Identity().Subject(), sess.AgentName(), failures)
		if sess.Context().Err() != nil {
			r.RejectionTracker.OnSessionClosed(sess.ID()) // The session's own cleanup may have run already.
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if len(problems) == 0 || sess.Context().Err() != nil {
		delete(r.byReporter, sess)
		return
	}
	if r.byReporter == nil {
		r.byReporter = map[Reporter][]*linkv1.Problem{}
	}
	r.byReporter[sess] = problems
}

// Forget drops the report of a session whose context has ended.
func (r *Reports) Forget(sess Reporter) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byReporter, sess)
}

func (r *Reports) snapshot() map[Reporter][]*linkv1.Problem {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.byReporter)
}

// needsAgent reports whether deployments to an account depend on an agent, or this bridge cannot rule that out yet.
func (r *Reports) needsAgent(name string) bool {
	if _, isReturned := r.Accounts.ReturnedAccounts()[name]; isReturned {
		return false
	}
	return r.Accounts.Has(name) || !r.Accounts.IsComplete()
}

// mayBeServed reports whether an agent serves an account, or this bridge cannot rule that out yet.
func (r *Reports) mayBeServed(name string) bool {
	account, exists := r.Accounts.Get(name)
	if !exists {
		return !r.Accounts.IsComplete()
	}
	return account.IsConnected() || time.Since(r.Directory.LastServedAt(name)) < replicaReconnectPeriod ||
		time.Since(r.Directory.PollingSince()) < replicaReconnectPeriod
}
