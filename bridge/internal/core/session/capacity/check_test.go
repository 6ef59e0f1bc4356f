package capacity

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
)

func newReport(name string, agents int) Report {
	return Report{Bridge: name, Limits: providedLimits(), Open: Load{Sessions: agents, Accounts: agents}}
}

func TestCheck_ReportsMissingRoom(t *testing.T) {
	full := newReport("a", 0).SessionLimit()
	rejecting := newReport("a", full)
	rejecting.Rejected = Load{Sessions: 1, Accounts: 1}
	capped := newReport("b", 10)
	capped.Limits.MaxSessions = 15
	unknown := Report{Bridge: "b", IsUnknown: true, Open: Load{10, 10}}
	unlimited := func(name string, agents int) Report { return Report{Bridge: name, Open: Load{agents, agents}} }

	for name, c := range map[string]struct {
		bridges []Report
		level   problem.Level
		text    string
	}{
		"no agents":    {bridges: []Report{newReport("a", 0)}},
		"one bridge":   {bridges: []Report{newReport("a", 100)}},
		"enough room":  {bridges: []Report{newReport("a", 1500), newReport("b", 1500)}},
		"no limits":    {bridges: []Report{unlimited("a", 500), unlimited("b", 500)}},
		"needs limit":  {[]Report{unlimited("a", 3000)}, problem.Warning, "has no memory limit"},
		"needs limits": {[]Report{unlimited("a", 600), unlimited("b", 600)}, problem.Warning, "GOMEMLIMIT="},
		"nearly full":  {[]Report{newReport("a", full-1)}, problem.Warning, "MiB, or run 3 bridges"},
		"no failover":  {[]Report{newReport("a", 3000), newReport("b", 3000)}, problem.Warning, "MiB, or run 3"},
		"setting":      {[]Report{newReport("a", 10), capped}, problem.Warning, "maximumSessions to at least 20"},
		"exhausted":    {[]Report{rejecting, newReport("b", full)}, problem.Fault, "MiB, or run 4 bridges"},
		"idle sidecar": {[]Report{rejecting, newReport("b", 0)}, problem.Fault, "every bridge is full"},
		"new bridge":   {[]Report{rejecting, newReport("b", 0)}, problem.Fault, "add bridge b to"},
		"new room":     {[]Report{rejecting, newReport("b", 1)}, problem.Warning, "no room for 1 of"},
		"no report":    {[]Report{newReport("a", 10), unknown}, problem.Skipped, "has not reported"},
	} {
		var got problem.Finding
		if findings := Check(c.bridges); len(findings) > 0 {
			got = findings[0]
		}
		t.Log(name, got)
		if got.Level != c.level || !strings.Contains(got.String(), c.text) {
			t.Errorf("%s: got %s %q, want %s with %q", name, got.Level, got, c.level, c.text)
		}
	}
}

func TestCheck_PassesWithRecommendedMemory(t *testing.T) {
	bridges := []Report{newReport("a", 3000), newReport("b", 3000)}
	for i := range bridges {
		bridges[i].Limits.MemoryBytes = requiredMemory(totalLoad(bridges), providedLimits().FleetAccounts)
	}
	if findings := Check(bridges); len(findings) > 0 {
		t.Error(findings)
	}
}

func TestParseReport_IgnoresReportOfAnotherVersion(t *testing.T) {
	text := newReport("a", 5).Encode("2")
	if r := ParseReport("a", "2", text); r.IsUnknown || r.Open.Sessions != 5 {
		t.Errorf("got %+v", r)
	}
	for _, invalid := range []string{text, "", "{"} {
		if !ParseReport("a", "1", invalid).IsUnknown {
			t.Errorf("%q was accepted", invalid)
		}
	}
}

func TestCheck_KeepsErrorStableWhileAgentsReconnect(t *testing.T) {
	full := Report{Limits: Limits{MaxSessions: 4, FleetAccounts: 4}, Open: Load{4, 4}, Rejected: Load{1, 1}}
	want := Check([]Report{full})[0].String()

	full.Open = Load{1, 1}
	full.Reserved = Load{3, 3}
	if got := Check([]Report{full})[0].String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
