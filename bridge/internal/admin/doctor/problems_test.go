package doctor

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestPluginLoaded_ShowsRecentDisconnect(t *testing.T) {
	now := time.Now()
	for idle, want := range map[time.Duration]Level{time.Second: OK, time.Minute: Warning, time.Hour: Fault} {
		findings := Run(t.Context(), &Target{Now: now, Plugin: &PluginStatus{LastCallAt: now.Add(-idle)}})
		f := findings[slices.IndexFunc(findings, func(f Finding) bool { return f.Check == "plugin-loaded" })]
		if f.Level != want || want != OK && !strings.Contains(f.Text, "disconnected for "+idle.String()) {
			t.Errorf("idle for %s: got %+v, want the level %s", idle, f, want)
		}
	}
}

func TestPluginLoaded_AdvisesWaitingOnlyDuringNormalStart(t *testing.T) {
	now := time.Now()
	ago := func(seconds time.Duration) time.Time { return now.Add(-seconds * time.Second) }
	for name, test := range map[string]struct {
		plugin     PluginStatus
		level      Level
		isStarting bool
	}{
		"first start":     {PluginStatus{ListeningSince: ago(21)}, Warning, true},
		"at the timeout":  {PluginStatus{ListeningSince: ago(180)}, Warning, true},
		"overdue start":   {PluginStatus{ListeningSince: ago(181)}, Fault, false},
		"restart":         {PluginStatus{ListeningSince: ago(3600), LastCallAt: ago(60)}, Warning, true},
		"overdue restart": {PluginStatus{ListeningSince: ago(3600), LastCallAt: ago(181)}, Fault, false},
		"remote start":    {PluginStatus{ListeningSince: ago(21), IsRemote: true}, Warning, true},
		"overdue remote":  {PluginStatus{ListeningSince: ago(181), IsRemote: true}, Warning, false},
	} {
		target := &Target{Now: now, Plugin: &test.plugin}
		results := map[string][]Finding{"doctor": Run(t.Context(), target), "status": Problems(target)}
		for command, findings := range results {
			f := findings[slices.IndexFunc(findings, func(f Finding) bool { return f.Check == CheckPlugin })]
			want := "check that Clouddriver is running"
			if test.isStarting {
				want = "Clouddriver may still be starting"
			}
			if f.Level != test.level || !strings.HasPrefix(f.Fix, want) ||
				!strings.Contains(f.Fix, "plugins-root-path") {
				t.Errorf("%s, %s: got %s with the fix %q, want %s with %q and then the settings",
					name, command, f.Level, f.Fix, test.level, want)
			}
		}
	}
}

// evaluate returns the status of accounts.
func evaluate(observations ...accounthealth.Observation) *AccountsStatus {
	status := &AccountsStatus{}
	for _, o := range observations {
		o.Now = time.Now()
		result := accounthealth.Evaluate(o)
		status.List = append(status.List, NewAccount(&result))
	}
	return status
}

// connected returns an account whose agent reports a problem, unless text is empty.
func connected(name, code, text string) accounthealth.Observation {
	return accounthealth.Observation{Name: name, Registered: &accounts.Account{OtherBridges: []string{"other"},
		Facts: &linkv1.Facts{Problem: text, ProblemCode: code}}}
}

func disconnected(name string, lastSeen time.Time) accounthealth.Observation {
	return accounthealth.Observation{Name: name, Registered: &accounts.Account{LastSeen: lastSeen}}
}

func TestAccountsWork_ReportsFailedListAndFailingPolls(t *testing.T) {
	failingPolls := connected("a", "", "")
	failingPolls.Poll = polls.AccountProblem{Text: "polls fail: timeout", Summary: "polls fail for", Reason: "timeout",
		Fix: "retry", IsOutdated: true}
	for want, test := range map[Level]struct {
		target Target
		text   string
	}{
		Warning: {Target{Accounts: &AccountsStatus{Error: "accounts are not loaded yet"}},
			"accounts are not loaded yet"},
		Fault: {Target{Accounts: evaluate(failingPolls)}, "polls fail for account a: timeout"},
	} {
		findings := Run(t.Context(), &test.target)
		f := findings[slices.IndexFunc(findings, func(f Finding) bool { return f.Check == "accounts-work" })]
		if f.Level != want || !strings.Contains(f.Text, test.text) || f.Fix == "" {
			t.Errorf("got %+v, want the level %s, the text %q and a fix", f, want, test.text)
		}
	}
}

func TestProblems_ListFaultsButNotRestartsOrIntentionalStates(t *testing.T) {
	now, failure := time.Now(), errors.New("failure")
	ago := func(seconds time.Duration) time.Time { return now.Add(-seconds * time.Second) }
	plugin := func(p PluginStatus) Target { return Target{Plugin: &p} }
	account := func(o accounthealth.Observation) Target { return Target{Accounts: evaluate(o)} }
	degradedThenGone := connected("a", "Timeout", "x")
	degradedThenGone.Registered.OtherBridges = nil
	frozen := connected("a", "", "")
	frozen.Freeze = &adminv1.Freeze{}
	activating := accounthealth.Observation{Name: "a", Dynamic: &store.DynamicAccount{State: "ACTIVATING"}}
	writes := func(f store.WriteFailures) Target {
		return Target{Database: fakeDatabase{}, WriteFailures: f, Reports: []Finding{}}
	}
	roles := func(usesFiat bool, read, write []string) Target {
		return Target{Accounts: &AccountsStatus{UsesFiat: &usesFiat, Permissions: map[string]permission.Set{
			"prod": permission.New(map[string][]string{"READ": read, "WRITE": write}, nil)}}}
	}
	ops := []string{"ops"}
	for name, test := range map[string]struct {
		target Target
		want   reasoncode.Code
	}{
		"first start":         {plugin(PluginStatus{ListeningSince: ago(1)}), "NotReady"},
		"plugin never loads":  {plugin(PluginStatus{ListeningSince: ago(50)}), "Disconnected"},
		"rolling update":      {plugin(PluginStatus{ListeningSince: ago(120), IsConnectedElsewhere: true}), ""},
		"stuck update":        {plugin(PluginStatus{ListeningSince: ago(200), IsConnectedElsewhere: true}), "Disconnected"},
		"stopping pod":        {plugin(PluginStatus{LastCallAt: ago(30)}), ""},
		"crash":               {plugin(PluginStatus{LastCallAt: ago(50), IsConnectedElsewhere: true}), "Disconnected"},
		"idle standalone":     {plugin(PluginStatus{IsRemote: true, IsConnectedElsewhere: true}), ""},
		"hung Clouddriver":    {plugin(PluginStatus{Connected: true, LastRequestAt: ago(50)}), "Timeout"},
		"wrong secret":        {plugin(PluginStatus{Connected: true, Rejection: failure}), "Unauthorized"},
		"agent restart":       {account(disconnected("a", ago(20))), ""},
		"agent is gone":       {account(disconnected("a", ago(40))), "Disconnected"},
		"degraded, then gone": {account(degradedThenGone), "Disconnected"},
		"assignment":          {account(activating), ""},
		"freeze":              {account(frozen), ""},
		"degraded":            {account(connected("a", "Timeout", "x")), "Timeout"},
		"healthy database":    {writes(store.WriteFailures{}), ""},
		"full disk":           {writes(store.WriteFailures{DiskFull: failure}), "DatabaseUnavailable"},
		"denied write":        {writes(store.WriteFailures{Denied: failure}), "Forbidden"},
		"slow write":          {writes(store.WriteFailures{Timeout: failure}), "Timeout"},
		"roles":               {roles(true, ops, ops), ""},
		"no roles":            {roles(false, nil, nil), ""},
		"roles, no Fiat":      {roles(false, ops, ops), "PermissionDenied"},
		"no writer":           {roles(true, ops, nil), "PermissionDenied"},
		"no reader":           {roles(true, nil, ops), "PermissionDenied"},
	} {
		test.target.Now = now
		var got reasoncode.Code
		for _, p := range Problems(&test.target) {
			got += p.Code
			inDoctor := slices.ContainsFunc(Run(t.Context(), &test.target),
				func(f Finding) bool { return f.Text == p.Text })
			if p.Fix == "" || !inDoctor {
				t.Errorf("%s: %+v has no fix, or the doctor omits it", name, p)
			}
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestProblems_AreBoundedAndKeepRareCause(t *testing.T) {
	var fleet []accounthealth.Observation
	for i := range 2000 {
		fleet = append(fleet, disconnected(fmt.Sprint("offline-", i), time.Time{}),
			connected(fmt.Sprint("a", i), "Timeout", fmt.Sprint(i)))
	}
	fleet = append(fleet, connected("z", "Forbidden", "bad {names}"))
	list := Problems(&Target{Accounts: evaluate(fleet...), Now: time.Now()})
	if len(list) != maxCausesPerCode+3 || !strings.Contains(fmt.Sprint(list), "account z: bad {names}; grant the") {
		t.Errorf("got %d problems: %v", len(list), list)
	}
}

func TestProblems_FleetWithoutAnyAgentIsFault(t *testing.T) {
	gone := func(name string) accounthealth.Observation { return disconnected(name, time.Time{}) }
	restarting := func(name string) accounthealth.Observation { return disconnected(name, time.Now()) }
	for name, test := range map[string]struct {
		fleet *AccountsStatus
		want  []Level
	}{
		"all are gone":       {evaluate(gone("a"), gone("b"), gone("c")), []Level{Fault, Warning}},
		"one is connected":   {evaluate(gone("a"), gone("b"), connected("c", "", "")), []Level{Warning}},
		"a small fleet":      {evaluate(gone("a"), gone("b")), []Level{Warning}},
		"all are restarting": {evaluate(restarting("a"), restarting("b"), restarting("c")), nil},
	} {
		var got []Level
		for _, f := range Problems(&Target{Now: time.Now(), Accounts: test.fleet}) {
			got = append(got, f.Level)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got the levels %v, want %v", name, got, test.want)
		}
	}
}
