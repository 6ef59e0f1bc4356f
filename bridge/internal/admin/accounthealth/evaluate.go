package accounthealth

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Result is the evaluation of one account. Its methods Findings, Alerts and ToProto only express what Evaluate has
// decided, so that a caller pays only for the form that it needs.
type Result struct {
	Observation

	State  State
	Health Health
	// Problem is the main reason why the account is not healthy. It is empty if the state says everything.
	Problem Problem

	failedChecks []problem.Finding
}

// Problem is one reason why an account is not healthy.
type Problem struct {
	Text string
	Code reasoncode.Code

	source source
	// since is zero if the problem has no start time of its own.
	since time.Time
}

// source is where a Problem comes from.
type source int

const (
	sourceNone source = iota
	sourceAgent
	sourceArmory
	sourceToken
	sourceAssignment
	sourceRejection
	sourcePolls
	sourceRepair
	sourceCheck
)

// Evaluate decides the state, the health and the findings of an account. It is pure.
func Evaluate(o Observation) Result {
	r := Result{Observation: o, State: o.state()}
	if r.isLeftToBuiltIn() {
		r.Freeze = nil // Only a bridge enforces a freeze.
	}
	if r.State.IsMoving() {
		r.Health = Health(r.State)
		return r // No pipeline depends on the agent. The doctor reports an overdue return.
	}

	r.failedChecks = o.runChecks()
	r.Problem = r.mainProblem()
	r.Health = r.health()
	return r
}

// isLeftToBuiltIn reports whether pipelines deploy to the account without a bridge, or are about to.
func (r *Result) isLeftToBuiltIn() bool {
	if r.State.IsMoving() || r.State == StateReturned {
		return true
	}
	return r.HasBuiltIn && r.Registered == nil
}

// mainProblem returns the first problem in the order of precedence of the account's state.
func (r *Result) mainProblem() Problem {
	switch r.State {
	case StateConnected:
		return cmp.Or(r.agentProblem(), r.assignmentProblem(), r.rejectionProblem(), r.pollProblem(),
			r.repairProblem(), r.checkProblem())
	case StatePaused:
		if r.IsWaitingForArmory {
			return cmp.Or(r.agentProblem(), r.checkProblem(), armoryProblem())
		}
		return cmp.Or(r.agentProblem(), r.assignmentProblem(), r.rejectionProblem(), r.checkProblem())
	case StateStale:
		return r.staleProblem()
	}
	return cmp.Or(r.assignmentProblem(), r.rejectionProblem())
}

// staleProblem prefers the reason why a connected agent does not serve the account to the reason why the previous
// agent has left, and both to that agent's last report.
func (r *Result) staleProblem() Problem {
	if r.Rejection != nil {
		return r.rejectionProblem()
	}
	assignment := r.assignmentProblem()
	if assignment.Code == reasoncode.NoEligibleAgent {
		return assignment
	}
	known := cmp.Or(r.tokenProblem(), r.agentProblem(), assignment)
	if r.Registered.IsReconnecting {
		return cmp.Or(known, r.checkProblem())
	}
	return known
}

func (r *Result) health() Health {
	switch r.State {
	case StateConnected:
		if r.Problem.source != sourceNone {
			return Degraded
		}
		if r.Freeze != nil {
			return Frozen
		}
		if !r.syncStatus().isComplete() {
			return Syncing
		}
		return Healthy
	case StatePaused:
		if r.Problem.source == sourceNone || r.Problem.source == sourceArmory {
			return Paused
		}
		return Degraded
	case StateStale:
		return r.staleHealth()
	case StateRejected:
		if r.HasBuiltIn {
			return Degraded // The built-in account still works.
		}
	}
	return healthWithoutAgent(r.State)
}

// staleHealth returns Disconnected unless the account's next session is expected within seconds.
func (r *Result) staleHealth() Health {
	if !r.Registered.IsReconnecting {
		return Disconnected
	}
	switch r.Problem.source {
	case sourceNone:
		return Reconnecting
	case sourceAgent, sourceCheck: // Unlike a rejection or a revoked token, these do not prevent the next session.
		return Degraded
	}
	return Disconnected
}

// healthWithoutAgent returns the health of a state in which no agent serves the account.
func healthWithoutAgent(state State) Health {
	switch state {
	case StateReturned, stateInactive, "to_deactivate", "deactivating", "deleting":
		return Paused
	case "delete_failed":
		return Degraded
	}
	return Disconnected
}

// level returns the severity of the account's state and main problem. An account without an agent is only a warning,
// because in a large fleet some cluster is always offline. So is a rejected agent of a built-in account, which still
// works.
func (r *Result) level() problem.Level {
	if r.Health == Degraded && r.State != StateRejected {
		return problem.Fault
	}
	return problem.Warning
}

// isNotLoaded reports whether no agent serves the account because a connected agent cannot load it.
func (r *Result) isNotLoaded() bool {
	if r.Rejection == nil || r.Rejection.LoadFailure == "" {
		return false
	}
	return r.State == StateRejected || r.State == StateStale
}

// Since returns when the state or the main problem last changed, or zero if that is unknown.
func (r *Result) Since() time.Time {
	switch {
	case !r.Problem.since.IsZero():
		return r.Problem.since
	case r.State == StateWaiting:
		return r.WaitingAgent.Since
	case r.State == StateReturning:
		return r.ReturningSince
	case r.State == StateConnected:
		return r.Registered.ProblemSince
	case r.State == StatePaused:
		return r.PausedAt
	case r.State == StateStale:
		return r.Registered.LastSeen
	}
	return time.Time{}
}

// Alert is one reason for which the metrics count an account as unhealthy.
type Alert struct {
	// Reason is the value of the label "why".
	Reason string
	Since  time.Time
}

// These are the reasons of alerts.
const (
	AlertAgentAway = "agent_away"
	AlertProblem   = "problem"
	AlertRejected  = "refused"
)

// Alerts returns the reasons for which the metrics count the account as unhealthy. Polls and dynamic accounts have
// their own metrics, and a cache repair needs no action.
func (r *Result) Alerts() (alerts []Alert) {
	if r.State.IsMoving() {
		return nil
	}
	if r.Rejection != nil {
		alerts = append(alerts, Alert{AlertRejected, r.Rejection.Since})
	}
	if r.State == StateStale && r.Health == Disconnected {
		alerts = append(alerts, Alert{AlertAgentAway, r.Registered.LastSeen})
	}
	hasAgentProblem := r.Problem.source == sourceAgent || slices.ContainsFunc(r.failedChecks, isDegrading)
	if r.Health == Degraded && hasAgentProblem {
		alerts = append(alerts, Alert{AlertProblem, r.Registered.ProblemSince})
	}
	return alerts
}

// Each of the following functions returns the problem from one source, or an empty Problem.

func (r *Result) agentProblem() Problem {
	facts := r.facts()
	if facts.GetProblem() == "" {
		return Problem{}
	}
	return Problem{source: sourceAgent, Text: facts.GetProblem(), Code: reasoncode.Code(facts.GetProblemCode())}
}

func armoryProblem() Problem {
	return Problem{source: sourceArmory, Code: reasoncode.ServedByArmory,
		Text: "the Armory Scale Agent still serves this account, so caching is paused to avoid duplicate resources in Spinnaker"}
}

func (r *Result) tokenProblem() Problem {
	if r.Lockout == nil {
		return Problem{}
	}
	return Problem{source: sourceToken, Text: r.Lockout.Error(), Code: reasoncode.FromError(r.Lockout)}
}

func (r *Result) assignmentProblem() Problem {
	if r.Dynamic == nil || r.Dynamic.Reason == "" {
		return Problem{}
	}
	return Problem{source: sourceAssignment, Text: r.Dynamic.Reason, Code: r.Dynamic.ReasonCode,
		since: time.UnixMilli(r.Dynamic.StateChangedAt)}
}

func (r *Result) rejectionProblem() Problem {
	if r.Rejection == nil {
		return Problem{}
	}
	text := r.Rejection.String()
	if r.State == StateRejected && r.HasBuiltIn {
		text += ". The built-in account is not affected"
	}
	return Problem{source: sourceRejection, Text: text, since: r.Rejection.Since,
		Code: cmp.Or(r.Rejection.LoadFailure, reasoncode.DeclarationRejected)}
}

func (r *Result) pollProblem() Problem {
	if !r.Poll.IsOutdated {
		return Problem{}
	}
	return Problem{source: sourcePolls, Text: r.Poll.Text, Code: r.Poll.Code}
}

func (r *Result) repairProblem() Problem {
	if r.RepairPendingSince.IsZero() {
		return Problem{}
	}
	return Problem{source: sourceRepair, Code: reasoncode.CacheRepairPending, since: r.RepairPendingSince,
		Text: "the cache has lost data and is being repaired, so resources may be missing or outdated in Spinnaker"}
}

func (r *Result) checkProblem() Problem {
	i := slices.IndexFunc(r.failedChecks, isDegrading)
	if i < 0 {
		return Problem{}
	}
	return Problem{source: sourceCheck, Text: r.failedChecks[i].Text, Code: r.failedChecks[i].Code}
}
