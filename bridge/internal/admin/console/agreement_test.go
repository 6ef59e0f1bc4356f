package console_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// accountState is a state of one account, and what every view must show for it.
type accountState struct {
	account string
	// facts is the report of the account's agent. It is nil if that agent does not serve the account.
	facts *linkv1.Facts

	health, label string
	// level and code are those of the account's only finding, or empty if it has none.
	level, code string
	// isNote is true if the doctor lists the finding, but the status does not.
	isNote bool
	// alert is the reason for which the metrics count the account as unhealthy.
	alert string
}

func accountStates() []accountState {
	forbidden := &linkv1.ListFailure{Type: "job", Reason: "forbidden; grant it", ReasonCode: "Forbidden",
		Fix: "grant it"}
	timedOut := &linkv1.ListFailure{Type: "pod", Reason: "timed out; wait", ReasonCode: "Timeout", Fix: "wait",
		Summarized: true}
	return []accountState{
		{account: "healthy", facts: &linkv1.Facts{}, health: "healthy", label: "Healthy"},
		{account: "unauthorized", facts: &linkv1.Facts{Problem: "401", ProblemCode: "Unauthorized"},
			health: "degraded", label: "Degraded", level: "fault", code: "Unauthorized", alert: "problem"},
		{account: "lagging",
			facts:  &linkv1.Facts{CacheProblems: []*linkv1.CacheProblem{{ReasonCode: "CacheLagging", Message: "late"}}},
			health: "degraded", label: "Degraded", level: "fault", code: "CacheLagging", alert: "problem"},
		{account: "unlisted", facts: &linkv1.Facts{Problem: "cannot cache pod", ProblemCode: "ListFailed",
			ListFailures: []*linkv1.ListFailure{timedOut}},
			health: "degraded", label: "Degraded", level: "fault", code: "ListFailed", alert: "problem"},
		{account: "partial", facts: &linkv1.Facts{ListFailures: []*linkv1.ListFailure{forbidden}},
			health: "healthy", label: "Partly cached", level: "warning", code: "Forbidden", isNote: true},
		{account: "mistyped", facts: &linkv1.Facts{Access: &linkv1.AccessReport{MissingNamespaces: []string{"shpo"}}},
			health: "healthy", label: "Healthy", level: "warning", code: "NamespaceMissing"},
		{account: "paused", facts: &linkv1.Facts{},
			health: "paused", label: "Paused", level: "warning", code: "Paused", isNote: true},
		{account: "frozen", facts: &linkv1.Facts{},
			health: "frozen", label: "Frozen", level: "warning", code: "Frozen", isNote: true},
		{account: "offline",
			health: "disconnected", label: "Disconnected", level: "warning", code: "Disconnected", alert: "agent_away"},
		{account: "rejected", health: "disconnected", label: "Disconnected", level: "warning",
			code: "DeclarationRejected", alert: "refused"},
		{account: "waiting", health: "waiting", label: "Waiting", level: "ok", code: "WaitingForHandover",
			isNote: true},
	}
}

// enterStates puts the accounts of accountStates into their states.
func (f *fixture) enterStates() {
	served := slices.DeleteFunc(accountStates(), func(s accountState) bool { return s.facts == nil })
	var names []string
	for _, s := range served {
		names = append(names, s.account)
	}
	f.ReportAsFakePlugin([]string{`{"name":"waiting","provider":"kubernetes"}`})
	agent := f.connectAgent("agent", "v1.1.0", nil, names...)
	for _, s := range served {
		s.facts.Account = s.account
		agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: s.facts}})
	}

	f.callAdmin("PauseAccount", map[string]any{"name": "paused"})
	f.callAdmin("FreezeAccounts", map[string]any{"patterns": []string{"frozen", "waiting"}, "reason": "sale",
		"until": time.Now().Add(time.Hour).Format(time.RFC3339)})
	f.addDisconnectedAccount("offline", time.Minute)
	f.ConnectAgentWithToken(f.Token("waiting"), bridgetest.NewHello("other", "waiting", "rejected"))
}

func (f *fixture) read(procedure string, request map[string]any, response proto.Message) {
	f.t.Helper()
	must.NoError(f.t, protojson.Unmarshal([]byte(f.callAdmin(procedure, request)), response))
}

// verdict is the level and the reason code of a finding.
type verdict struct{ level, code string }

func verdictsOf(findings []*adminv1.Finding) (verdicts []verdict) {
	for _, f := range findings {
		verdicts = append(verdicts, verdict{f.GetLevel(), f.GetReasonCode()})
	}
	return verdicts
}

// findingsAbout returns the entries of the status or the doctor that concern an account.
func findingsAbout(account string, findings []*adminv1.Finding) []*adminv1.Finding {
	return slices.DeleteFunc(slices.Clone(findings),
		func(f *adminv1.Finding) bool { return !slices.Contains(f.GetAccounts(), account) })
}

func TestAccountHealth_IsEqualInEveryView(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.enterStates()
	operator := f.logIn(f.adminToken())
	listed := map[string]*adminv1.Account{}
	f.WaitFor("every account has its findings", func() bool {
		var list adminv1.ListAccountsResponse
		f.read("ListAccounts", map[string]any{"findings": true}, &list)
		for _, a := range list.GetAccounts() {
			listed[a.GetName()] = a
		}
		return !slices.ContainsFunc(accountStates(), func(s accountState) bool {
			return s.code != "" && len(listed[s.account].GetFindings()) == 0
		})
	})

	var status adminv1.GetStatusResponse
	var diagnosis adminv1.DiagnoseResponse
	f.read("GetStatus", map[string]any{}, &status)
	f.read("Diagnose", map[string]any{}, &diagnosis)
	_, metrics := f.Get("http://" + f.Config.Metrics.Address + "/metrics")

	for _, s := range accountStates() {
		var want, wantProblems []verdict
		if s.code != "" {
			want = []verdict{{s.level, s.code}}
		}
		if !s.isNote {
			wantProblems = want
		}
		expect := func(view string, got, want any) {
			t.Helper()
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("account %s: %s has %v, want %v", s.account, view, got, want)
			}
		}

		var shown adminv1.GetAccountResponse
		f.read("GetAccount", map[string]any{"name": s.account}, &shown)
		expect("the list", listed[s.account].GetHealth(), s.health)
		expect("the list", verdictsOf(listed[s.account].GetFindings()), want)
		expect("the account", shown.GetAccount().GetHealth(), s.health)
		expect("the account", verdictsOf(shown.GetFindings()), want)

		problems := findingsAbout(s.account, status.GetFindings())
		expect("the status", verdictsOf(problems), wantProblems)
		expect("the doctor", verdictsOf(findingsAbout(s.account, diagnosis.GetFindings())), want)

		_, page := operator.get("/console/accounts/" + s.account)
		colors := map[string][]string{"fault": {"bad"}, "warning": {"fair"}, "ok": {"none"}}
		expect("the console", submatches(`<p class="lead"><span class="pill \w+">([^<]+)`, page), []string{s.label})
		expect("the console", submatches(`<div class="finding (\w+)"`, page), colors[s.level])

		alerts := submatches(`account_unwell_seconds\{account="`+s.account+`",why="(\w+)"`, metrics)
		expect("the metrics", strings.Join(alerts, ","), s.alert)
		for _, p := range problems {
			series := fmt.Sprintf("fairlead_bridge_problems{check=%q,level=%q,reason=%q}", p.GetCheck(), s.level, s.code)
			if !regexp.MustCompile(regexp.QuoteMeta(series) + " [1-9]").MatchString(metrics) {
				t.Errorf("account %s: the metrics do not count %s", s.account, series)
			}
		}
	}
}
