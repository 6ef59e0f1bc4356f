package accounthealth

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/accessreport"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// condition is one aspect of an account's state.
type condition func(*Observation)

// evaluate returns the result for an account with the conditions, in order.
func evaluate(conditions ...condition) *Result {
	o := Observation{Name: "prod", Now: time.Now()}
	for _, apply := range conditions {
		apply(&o)
	}
	return new(Evaluate(o))
}

func connected(o *Observation) {
	o.Registered = &accounts.Account{OtherBridges: []string{"other"}}
	o.KindsLive = []string{"pod"}
}

func goneFor(d time.Duration) condition {
	return func(o *Observation) {
		o.Registered = &accounts.Account{LastSeen: o.Now.Add(-d), IsReconnecting: d < accounts.ReconnectTimeout}
	}
}

func reports(facts *linkv1.Facts) condition {
	return func(o *Observation) {
		if o.Registered != nil {
			o.Registered.Facts = facts
		}
	}
}

func dynamic(state string, code reasoncode.Code) condition {
	return func(o *Observation) {
		o.Dynamic = &store.DynamicAccount{State: state, Reason: string(code), ReasonCode: code, StateChangedAt: 1}
	}
}

func unauthorized(o *Observation) {
	reports(&linkv1.Facts{Problem: "401", ProblemCode: string(reasoncode.Unauthorized)})(o)
}

func cacheProblem(code reasoncode.Code) condition {
	return reports(&linkv1.Facts{CacheProblems: []*linkv1.CacheProblem{{ReasonCode: string(code), Message: "x"}}})
}

func rejection(o *Observation) { o.Rejection = &rejected.Account{Bridge: "other", Since: o.Now} }

func loadFailure(o *Observation) {
	o.Rejection = &rejected.Account{Bridge: "other", Since: o.Now, LoadFailure: reasoncode.VaultSealed}
}

func waiting(blockers ...string) condition {
	return func(o *Observation) {
		o.HasBuiltIn = true
		o.WaitingAgent = &rejected.Account{Agent: "own", Bridge: "other", Reason: "not moved yet", Since: o.Now,
			IsWaiting: true, Blockers: blockers}
	}
}

func returning(o *Observation) { o.ReturningSince = o.Now }
func revoked(o *Observation)   { o.Lockout = reasoncode.Revoked.Wrap(errors.New("revoked")) }
func builtIn(o *Observation)   { o.HasBuiltIn = true }
func paused(o *Observation)    { o.PausedAt = o.Now }
func armory(o *Observation)    { o.IsWaitingForArmory = true }
func released(o *Observation)  { o.ReturnedAt = o.Now }
func frozen(o *Observation)    { o.Freeze = &adminv1.Freeze{Pattern: "*"} }
func repairing(o *Observation) { o.RepairPendingSince = o.Now }

func poll(code reasoncode.Code) condition {
	return func(o *Observation) {
		o.Poll = polls.AccountProblem{Text: "polls", Fix: "fix", Code: code, IsOutdated: code != reasoncode.PollsDenied}
	}
}

// outline is a finding without its texts. widestView is "status", "doctor" or "account".
type outline struct {
	check      string
	level      problem.Level
	code       reasoncode.Code
	widestView string
}

func outlineFindings(r *Result) (list []outline) {
	for _, f := range r.Findings() {
		view := "status"
		if f.FleetCheck == "" {
			view = "account"
		} else if !f.IsProblem() {
			view = "doctor"
		}
		list = append(list, outline{f.Check, f.Level, f.Code, view})
	}
	return list
}

func TestEvaluate_DecidesHealthFindingsAndAlerts(t *testing.T) {
	const warning, fault = problem.Warning, problem.Fault
	type state = []condition
	gone := goneFor(time.Minute + time.Second)
	missingNamespace := &linkv1.AccessReport{MissingNamespaces: []string{"shop"}}
	access := func(letters string) *linkv1.AccessReport {
		return &linkv1.AccessReport{Permissions: []string{"list pods"},
			Scopes: accessreport.Results{"shop": letters}.Scopes()}
	}
	lostAccess := accessreport.Merge(access("A"), access("D"))
	isWaiting := []outline{{"waiting", problem.OK, "WaitingForHandover", "doctor"}}
	isReturning := []outline{{"returning", problem.OK, "Returning", "doctor"}}
	unstable := &linkv1.ShortSessions{Count: 10}
	for name, test := range map[string]struct {
		state    state
		health   Health
		code     reasoncode.Code
		findings []outline
		alerts   []string
	}{
		"healthy": {state{connected}, Healthy, "", nil, nil},
		"rejected credentials": {state{connected, unauthorized}, Degraded, "Unauthorized",
			[]outline{{"problem", fault, "Unauthorized", "status"}}, []string{AlertProblem}},
		"a check repeats the agent's problem": {state{connected, reports(&linkv1.Facts{Problem: "slow",
			ProblemCode: "Timeout", Access: &linkv1.AccessReport{Failure: "slow", FailureCode: "Timeout"}})},
			Degraded, "Timeout", []outline{{CheckWork, fault, "Timeout", "status"}}, []string{AlertProblem}},
		"missing namespace": {state{connected, reports(&linkv1.Facts{Access: missingNamespace})}, Healthy, "",
			[]outline{{CheckWork, warning, "NamespaceMissing", "status"}}, nil},
		"terminating namespace": {state{connected,
			reports(&linkv1.Facts{Access: &linkv1.AccessReport{TerminatingNamespaces: []string{"shop"}}})}, Healthy, "",
			[]outline{{CheckWork, warning, "NamespaceMissing", "status"}}, nil},
		"unstable, with a missing namespace": {
			state{connected, reports(&linkv1.Facts{Access: missingNamespace, ShortSessions: unstable})},
			Degraded, "AgentUnstable", []outline{{CheckWork, warning, "NamespaceMissing", "status"},
				{CheckWork, warning, "AgentUnstable", "status"}}, []string{AlertProblem}},
		"lost access": {state{connected, reports(&linkv1.Facts{Access: lostAccess})}, Degraded, "AccessLost",
			[]outline{{CheckWork, fault, "AccessLost", "status"}}, []string{AlertProblem}},
		"lagging cache": {state{connected, cacheProblem(reasoncode.CacheLagging)}, Degraded, "CacheLagging",
			[]outline{{CheckCached, fault, "CacheLagging", "status"}}, []string{AlertProblem}},
		"differing cache": {state{connected, cacheProblem(reasoncode.CacheMismatch)}, Degraded, "CacheMismatch",
			[]outline{{CheckCached, fault, "CacheMismatch", "status"}}, []string{AlertProblem}},
		"omitted resources": {state{connected, cacheProblem(reasoncode.ResourcesOmitted)}, Healthy, "",
			[]outline{{CheckCached, warning, "ResourcesOmitted", "status"}}, nil},
		"repair": {state{connected, repairing}, Degraded, "CacheRepairPending",
			[]outline{{"problem", fault, "CacheRepairPending", "status"}}, nil},
		"failed polls": {state{connected, poll(reasoncode.PollsFailed)}, Degraded, "PollsFailed",
			[]outline{{"polls", fault, "PollsFailed", "status"}}, nil},
		"denied polls": {state{connected, poll(reasoncode.PollsDenied)}, Healthy, "",
			[]outline{{"polls", warning, "PollsDenied", "status"}}, nil},
		"a second agent is rejected": {state{connected, rejection}, Degraded, "DeclarationRejected",
			[]outline{{"refused", fault, "DeclarationRejected", "status"}}, []string{AlertRejected}},
		"frozen": {state{connected, frozen}, Frozen, "", []outline{{"frozen", warning, "Frozen", "doctor"}}, nil},
		"paused": {state{connected, paused}, Paused, "", []outline{{"paused", warning, "Paused", "doctor"}}, nil},
		"paused and degraded": {state{connected, paused, unauthorized}, Degraded, "Unauthorized",
			[]outline{{"problem", fault, "Unauthorized", "status"}, {"paused", warning, "Paused", "doctor"}},
			[]string{AlertProblem}},
		"served by Armory": {state{connected, paused, armory}, Paused, "ServedByArmory",
			[]outline{{"beside-armory", warning, "ServedByArmory", "doctor"}}, nil},
		"reconnecting": {state{goneFor(time.Second)}, Reconnecting, "",
			[]outline{{"reconnecting", warning, "Disconnected", "account"}}, nil},
		"reconnecting and degraded": {state{goneFor(time.Second), unauthorized}, Degraded, "Unauthorized",
			[]outline{{"problem", fault, "Unauthorized", "status"}}, []string{AlertProblem}},
		"restarting": {state{goneFor(20 * time.Second)}, Disconnected, "",
			[]outline{{"agent-away", warning, "Disconnected", "doctor"}}, []string{AlertAgentAway}},
		"gone": {state{gone}, Disconnected, "",
			[]outline{{"agent-away", warning, "Disconnected", "status"}}, []string{AlertAgentAway}},
		"degraded, then gone": {state{gone, unauthorized}, Disconnected, "Unauthorized",
			[]outline{{"agent-away", warning, "Disconnected", "status"},
				{"problem", warning, "Unauthorized", "account"}}, []string{AlertAgentAway}},
		"revoked": {state{gone, unauthorized, revoked}, Disconnected, "Revoked",
			[]outline{{"agent-away", warning, "Revoked", "status"}}, []string{AlertAgentAway}},
		"revoked, then rejected": {state{gone, revoked, rejection}, Disconnected, "DeclarationRejected",
			[]outline{{"refused", warning, "DeclarationRejected", "status"}}, []string{AlertRejected, AlertAgentAway}},
		"revoked, with an ineligible agent": {state{gone, revoked, dynamic("ORPHANED", reasoncode.NoEligibleAgent)},
			Disconnected, "NoEligibleAgent", []outline{{"problem", warning, "NoEligibleAgent", "status"}},
			[]string{AlertAgentAway}},
		"rejected": {state{rejection}, Disconnected, "DeclarationRejected",
			[]outline{{"refused", warning, "DeclarationRejected", "status"}}, []string{AlertRejected}},
		"not loaded": {state{loadFailure}, Disconnected, "VaultSealed",
			[]outline{{"not-loaded", warning, "VaultSealed", "status"}}, []string{AlertRejected}},
		"rejected for a built-in account": {state{rejection, builtIn, frozen}, Degraded, "DeclarationRejected",
			[]outline{{"refused", warning, "DeclarationRejected", "status"}}, []string{AlertRejected}},
		"waiting":                     {state{waiting()}, Waiting, "", isWaiting, nil},
		"waiting, blocked and frozen": {state{waiting("access"), frozen}, Waiting, "", isWaiting, nil},
		"waiting and inactive":        {state{waiting(), dynamic("INACTIVE", "")}, Waiting, "", isWaiting, nil},
		"waiting to replace a dynamic account": {state{connected, dynamic("ACTIVE", ""), waiting()}, Healthy, "",
			nil, nil},
		"waiting, and another agent is rejected": {state{waiting(), rejection}, Degraded, "DeclarationRejected",
			[]outline{{"refused", warning, "DeclarationRejected", "status"}}, []string{AlertRejected}},
		"returning":                  {state{connected, paused, returning, frozen}, Returning, "", isReturning, nil},
		"returning without an agent": {state{gone, paused, returning}, Returning, "", isReturning, nil},
		"not polled yet":             {state{returning, waiting()}, Returning, "", isReturning, nil},
		"released and frozen": {state{released, frozen}, Paused, "",
			[]outline{{"released", warning, "Released", "account"}}, nil},
		"released": {state{released}, Paused, "", []outline{{"released", warning, "Released", "account"}}, nil},
		"inactive": {state{dynamic("INACTIVE", "")}, Paused, "",
			[]outline{{"paused", warning, "Paused", "account"}}, nil},
		"activating": {state{dynamic("ACTIVATING", "")}, Disconnected, "",
			[]outline{{"agent-away", warning, "Disconnected", "doctor"}}, nil},
		"not assigned": {state{dynamic("FAILED", reasoncode.NoEligibleAgent)}, Disconnected, "NoEligibleAgent",
			[]outline{{"problem", warning, "NoEligibleAgent", "status"}}, nil},
		"failed removal": {state{dynamic("DELETE_FAILED", "")}, Degraded, "",
			[]outline{{"problem", fault, "Degraded", "status"}}, nil},
	} {
		r := evaluate(test.state...)
		if r.Health != test.health || r.Problem.Code != test.code {
			t.Errorf("%s: got %s with %q, want %s with %q", name, r.Health, r.Problem.Code, test.health, test.code)
		}
		if got := outlineFindings(r); !slices.Equal(got, test.findings) {
			t.Errorf("%s: got the findings %v, want %v", name, got, test.findings)
		}
		var alerts []string
		for _, alert := range r.Alerts() {
			alerts = append(alerts, alert.Reason)
		}
		if !slices.Equal(alerts, test.alerts) {
			t.Errorf("%s: got the alerts %v, want %v", name, alerts, test.alerts)
		}
		if r.IsConnected() && r.Registered.ReportsFault(r.Now) != slices.Contains(alerts, AlertProblem) {
			t.Errorf("%s: the registry must keep the start time of exactly the problems that raise an alert", name)
		}
	}
}

// everyResult evaluates every combination of conditions in which something knows the account's name.
func everyResult(yield func(Result) bool) {
	none := func(*Observation) {}
	states := [][]condition{nil}
	for _, choices := range [][]condition{
		{none, connected, goneFor(time.Second), goneFor(20 * time.Second), goneFor(time.Hour)},
		{none, unauthorized, cacheProblem(reasoncode.CacheLagging)},
		{none, dynamic("ACTIVE", ""), dynamic("INACTIVE", ""), dynamic("FAILED", reasoncode.NoEligibleAgent),
			dynamic("ORPHANED", reasoncode.Disconnected), dynamic("DELETE_FAILED", reasoncode.Unknown)},
		{none, rejection, loadFailure},
		{none, paused, released},
		{none, waiting()},
		{none, returning},
		{none, revoked, repairing, poll(reasoncode.PollsFailed), poll(reasoncode.PollsDenied)},
		{none, builtIn, armory},
		{none, frozen},
	} {
		var next [][]condition
		for _, state := range states {
			for _, choice := range choices {
				next = append(next, append(slices.Clone(state), choice))
			}
		}
		states = next
	}

	for _, state := range states {
		o := Observation{Name: "prod", Now: time.Now()}
		for _, apply := range state {
			apply(&o)
		}
		isUnknown := o.state() == StateReturned && o.ReturnedAt.IsZero()
		if !isUnknown && !yield(Evaluate(o)) {
			return
		}
	}
}

func TestEvaluate_KeepsInvariantsInEveryCombination(t *testing.T) {
	for r := range everyResult {
		findings, message := r.Findings(), r.ToProto()
		isFault := func(f Finding) bool { return f.Level == problem.Fault }
		isListed := func(f Finding) bool { return f.FleetCheck != "" }
		isIncomplete := func(f Finding) bool {
			lacksFix := f.Fix == "" && f.Level != problem.OK
			return f.Text == "" || f.Code == "" || lacksFix
		}
		isWarning := func(f Finding) bool { return f.Level != problem.OK }
		suggestsResume := func(f Finding) bool { return strings.Contains(f.String(), "account resume") }
		isMoving := r.State.IsMoving()
		needsAttention := r.Health.NeedsAttention()
		for broken, isBroken := range map[string]bool{
			"it is not healthy, but has no finding":     r.Health != Healthy && len(findings) == 0,
			"it needs attention, but no list shows it":  needsAttention && !slices.ContainsFunc(findings, isListed),
			"it has an error, but needs no attention":   !needsAttention && slices.ContainsFunc(findings, isFault),
			"a finding lacks its text, its fix or code": slices.ContainsFunc(findings, isIncomplete),
			"a client disagrees on the state":           StateOf(message) != r.State,
			"a client disagrees on the health":          ForAccount(message) != r.Health,
			"it is moving, but has a warning":           isMoving && slices.ContainsFunc(findings, isWarning),
			"it is moving, but raises an alert":         isMoving && len(r.Alerts()) > 0,
			"it is moving, but appears frozen":          isMoving && message.GetFreeze() != nil,
			"it is moving, but suggests a resume":       isMoving && slices.ContainsFunc(findings, suggestsResume),
			"a client disagrees on loading":             IsNotLoaded(message) != r.isNotLoaded(),
		} {
			if isBroken {
				t.Fatalf("%s: %v with the findings %v", broken, message, outlineFindings(&r))
			}
		}
	}
}
