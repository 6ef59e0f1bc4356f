package accounthealth

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

// A Finding's FleetText has one of these placeholders, for "a, b" or for "accounts a, b". The placeholder precedes
// any text from an agent.
const NamesPlaceholder, AccountsPlaceholder = "{names}", "{accounts}"

// agentRestartTimeout is how long an account may be disconnected before that is a problem.
const agentRestartTimeout = 30 * time.Second

// Finding is one finding of an account. Its level, code and fix are the same in every view.
type Finding struct {
	// Finding has the check and the text for a view of this account alone.
	problem.Finding

	// FleetCheck is the check under which the status and the doctor list the finding. It is empty for a detail that
	// only the account shows.
	FleetCheck string
	// FleetText is the text for those lists. It is equal for accounts with the same cause.
	FleetText string
	// Since is zero if the start of the condition is unknown.
	Since time.Time
}

// listedAs returns the finding with its text for the check CheckWork.
func (f Finding) listedAs(fleetText string) Finding {
	f.FleetCheck = CheckWork
	f.FleetText = fleetText
	return f
}

// listed is like listedAs, for a finding whose own text suits a list.
func (f Finding) listed() Finding { return f.listedAs(AccountsPlaceholder + ": " + f.Text) }

// asNote returns the finding as one that the doctor lists, but the status does not.
func (f Finding) asNote() Finding {
	f.IsNote = true
	return f
}

// Findings returns the findings of the account, the most important first. An account that is not Healthy has at least
// one.
func (r *Result) Findings() []Finding {
	findings := r.healthFindings()
	for _, failed := range r.failedChecks {
		findings = addFailedCheck(findings, failed)
	}
	return slices.Concat(findings, r.pollFindings(), r.pauseFindings(), r.freezeFindings(), r.listWarnings(),
		r.syncFindings())
}

// addFailedCheck adds the result of a check. An agent also reports some of these as its problem.
// The check then replaces the general finding, because it has the better fix.
func addFailedCheck(findings []Finding, failed problem.Finding) []Finding {
	finding := Finding{Finding: failed, FleetCheck: failed.Check, FleetText: AccountsPlaceholder + ": " + failed.Text}
	i := slices.IndexFunc(findings, func(f Finding) bool { return f.Check == "problem" && f.Text == failed.Text })
	if i < 0 {
		return append(findings, finding)
	}
	findings[i] = finding
	return findings
}

// newFinding returns a finding about the state or the main problem.
func (r *Result) newFinding(check string, code reasoncode.Code, text, fix string) Finding {
	return Finding{Since: r.Since(),
		Finding: problem.Finding{Check: check, Level: r.level(), Code: code, Text: text, Fix: fix}}
}

// newWarning is like newFinding, for a condition that is a warning whatever the account's health is.
func (r *Result) newWarning(check string, code reasoncode.Code, text, fix string) Finding {
	f := r.newFinding(check, code, text, fix)
	f.Level = problem.Warning
	return f
}

// healthFindings returns the findings that explain the account's health.
func (r *Result) healthFindings() []Finding {
	switch {
	case r.State == StateWaiting:
		return []Finding{r.waitingFinding()}
	case r.State == StateReturning:
		return []Finding{r.returningFinding()}
	case r.Health == Disconnected:
		return r.disconnectedFindings()
	case r.Health == Degraded:
		return r.degradedFindings()
	case r.Health == Reconnecting:
		return []Finding{r.newFinding("reconnecting", reasoncode.Disconnected,
			"the agent's session has just ended. Deployments wait for the next session",
			"wait a few seconds, because agents reconnect periodically")}
	case r.State == StateReturned:
		return []Finding{r.newFinding("released", reasoncode.Released,
			"the account was moved back to Clouddriver's built-in provider, and agents that declare it are rejected",
			"run "+r.quoteCommand("resume")+" to serve the account through its agent again")}
	case r.Health == Paused && r.State != StatePaused:
		return r.deactivatedFindings()
	}
	return nil
}

// newMoveFinding returns the finding of a state that is a normal step of a move.
func (r *Result) newMoveFinding(code reasoncode.Code, text, fleetText string) Finding {
	f := r.newFinding(string(r.State), code, text, "")
	f.Level = problem.OK
	f.FleetCheck = CheckMoving
	f.FleetText = fleetText
	return f
}

func (r *Result) waitingFinding() Finding {
	f := r.newMoveFinding(reasoncode.WaitingForHandover, r.WaitingAgent.String(),
		"the built-in provider still serves "+NamesPlaceholder+", for which an agent is waiting")
	f.Command = "fairlead adopt --accounts " + shell.Quote(r.Name)
	return f
}

func (r *Result) returningFinding() Finding {
	text := "the account is moving back to the built-in provider. Spinnaker shows the last known state until " +
		"Clouddriver polls the account"
	if r.HasFailedPoll {
		text += ". " + accounts.DescribeFirstPoll(builtin.PollFailed)
	}
	return r.newMoveFinding(reasoncode.Returning, text, "moving back to the built-in provider: "+NamesPlaceholder)
}

// problemFinding returns the general finding for the main problem.
func (r *Result) problemFinding() Finding {
	code := cmp.Or(r.Problem.Code, reasoncode.Degraded)
	text := cmp.Or(r.Problem.Text, "its state is "+string(r.State))
	needsAgent := code == reasoncode.NoEligibleAgent || code == reasoncode.Disconnected
	switch {
	case r.isNotLoaded():
		return r.newFinding("not-loaded", code, text, suggestLoadFix(code))
	case code == reasoncode.DeclarationRejected && r.State == StateStale:
		return r.newFinding("refused", code, text,
			"resolve the rejection, or start the account's own agent if the rejected agent is another one")
	case code == reasoncode.DeclarationRejected:
		return r.newFinding("refused", code, text,
			"resolve the rejection, correct the name, or remove the account from kubernetes.accounts in the agent configuration")
	case needsAgent && !r.IsConnected():
		return r.newFinding("problem", code, text, eligibleAgentFix)
	}
	return r.newFinding("problem", code, text, suggestFix(code))
}

func (r *Result) degradedFindings() []Finding {
	if r.Problem.source == sourceCheck || r.Problem.source == sourcePolls {
		return nil // These have their own findings.
	}
	if faults := r.listFaults(); len(faults) > 0 {
		return faults
	}
	return []Finding{r.problemFinding().listed()}
}

// noAgentText starts the FleetText of an account for which no agent is connected.
const noAgentText = "no agent is connected for " + NamesPlaceholder + ", so deployments wait and then fail"

func (r *Result) disconnectedFindings() []Finding {
	switch {
	case r.State == StateRejected && !r.isNotLoaded():
		return []Finding{r.problemFinding().listedAs("the bridge rejected an agent's declaration of " +
			NamesPlaceholder + ", so that agent gets no deployments: " + r.Problem.Text)}
	case r.hasUnusableAgent():
		return []Finding{r.problemFinding().
			listedAs("deployments to " + AccountsPlaceholder + " fail: " + r.Problem.Text)}
	case r.State == StateStale:
		return r.lostAgentFindings()
	case r.Problem.source == sourceNone: // A dynamic account gets a problem if its assignment takes too long.
		f := r.newFinding("agent-away", reasoncode.Disconnected, r.describeDynamicState(), eligibleAgentFix)
		return []Finding{f.listedAs(noAgentText).asNote()}
	}
	f := r.problemFinding().listedAs(noAgentText + ": " + r.Problem.Text)
	f.IsNote = r.mayBeRestarting()
	return []Finding{f}
}

// hasUnusableAgent reports whether an agent is connected for a disconnected account, but cannot or may not serve it.
func (r *Result) hasUnusableAgent() bool {
	if r.isNotLoaded() || r.Problem.Code == reasoncode.DeclarationRejected {
		return true
	}
	return r.State == StateStale && r.Problem.Code == reasoncode.NoEligibleAgent
}

func (r *Result) mayBeRestarting() bool { return r.Now.Sub(r.Since()) < agentRestartTimeout }

// lostAgentFindings returns the findings of a registered account whose agent is gone.
func (r *Result) lostAgentFindings() []Finding {
	if r.Problem.source == sourceToken {
		f := r.newFinding("agent-away", r.Problem.Code, r.Problem.Text+". Deployments wait and then fail",
			r.suggestReconnectFix())
		f.IsNote = r.mayBeRestarting()
		return []Finding{f.listedAs(noAgentText + ": " + r.Problem.Text)}
	}

	cause := "no agent has connected for this account"
	if agent := r.Registered.DeclaringAgent; agent != "" {
		cause = "agent " + agent + " is not connected to any bridge, or no longer declares the account"
	}
	f := r.newFinding("agent-away", reasoncode.Disconnected,
		cause+". Deployments wait and then fail, and Spinnaker shows the last known state", r.suggestReconnectFix())
	f.IsNote = r.mayBeRestarting()
	switch {
	case r.Problem.source == sourceNone:
		return []Finding{f.listedAs(noAgentText + ", and Spinnaker shows the last known state")}
	case r.Problem.Code == reasoncode.Disconnected:
		return []Finding{f.listedAs(noAgentText + ": " + r.Problem.Text), r.problemFinding()}
	}
	return []Finding{f.listedAs(noAgentText + ", and the last known problem was: " + r.Problem.Text),
		r.problemFinding()}
}

// deactivatedFindings returns the findings of a dynamic account that no agent is meant to serve.
func (r *Result) deactivatedFindings() []Finding {
	if r.Problem.source != sourceNone {
		return []Finding{r.problemFinding()}
	}
	fix := "wait until the agents have released the account"
	if r.State == stateInactive {
		fix = "run " + r.quoteCommand("activate") + " to assign the account to an agent"
	}
	return []Finding{r.newFinding("paused", reasoncode.Paused, r.describeDynamicState(), fix)}
}

func (r *Result) describeDynamicState() string {
	return "no agent serves the account (state: " + strings.ReplaceAll(string(r.State), "_", " ") + ")"
}

// pollFindings returns the problem with the polls of a connected account. Other states explain missing polls already.
// A denial is a warning, as a kind that cannot be listed is in SQL mode, because a Role may omit kinds on purpose.
func (r *Result) pollFindings() []Finding {
	if r.State != StateConnected || r.Poll.Text == "" {
		return nil
	}
	f := Finding{Finding: problem.Finding{Check: "polls", Level: problem.Warning, Code: r.Poll.Code,
		Text: r.Poll.Text, Fix: r.Poll.Fix}}
	if r.Poll.IsOutdated {
		f.Level = problem.Fault
	}
	fleetText := r.Poll.Summary + " " + AccountsPlaceholder
	if r.Poll.Reason != "" {
		fleetText += ": " + r.Poll.Reason
	}
	return []Finding{f.listedAs(fleetText)}
}

func (r *Result) pauseFindings() []Finding {
	if r.State != StatePaused {
		return nil
	}
	f := r.newWarning("paused", reasoncode.Paused,
		"caching is paused, so Spinnaker shows outdated resources. Deployments still work",
		"run "+r.quoteCommand("resume")+" to resume caching")
	if r.IsWaitingForArmory {
		f = r.newWarning("beside-armory", reasoncode.ServedByArmory,
			armoryProblem().Text+". Pipelines still deploy through the Armory Scale Agent",
			"disable the Armory plugin, and caching starts automatically. To start caching now, run "+
				r.quoteCommand("resume"))
	}
	f.Since = r.PausedAt
	return []Finding{f.listedAs("caching is paused for " + NamesPlaceholder).asNote()}
}

func (r *Result) freezeFindings() []Finding {
	if r.Freeze == nil {
		return nil
	}
	f := r.newWarning("frozen", reasoncode.Frozen,
		fmt.Sprintf("changes are rejected until %s (frozen by %s: %s)",
			r.Freeze.GetUntil().AsTime().Format(time.RFC3339), r.Freeze.GetActor(), r.Freeze.GetReason()),
		`wait for the freeze to expire, or lift it with "fairlead unfreeze `+shell.Quote(r.Freeze.GetPattern())+`"`)
	f.Since = time.Time{}
	if since := r.Freeze.GetSince(); since != nil {
		f.Since = since.AsTime()
	}
	return []Finding{f.listedAs("a freeze rejects changes to " + NamesPlaceholder).asNote()}
}

// quoteCommand returns a subcommand of "fairlead account" for this account, in quotes.
func (o *Observation) quoteCommand(subcommand string) string {
	return `"fairlead account ` + subcommand + " " + shell.Quote(o.Name) + `"`
}
