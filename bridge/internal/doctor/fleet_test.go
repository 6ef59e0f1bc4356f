package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/polls"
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

func TestUnservedAccounts_NamesCARotation(t *testing.T) {
	for _, rotating := range []bool{false, true} {
		findings := checkUnservedAccounts(&checkInput{Target: &Target{AccountsWithoutAgent: []string{"a"},
			CanRollBackCA: rotating}})
		if len(findings) != 1 || strings.Contains(findings[0].Fix, "fairlead ca rollback") != rotating {
			t.Errorf("rotating: %v: got %+v", rotating, findings)
		}
	}
}

func TestAccountsWork_ReportsFailedListAndFailingPolls(t *testing.T) {
	for want, test := range map[Level]struct {
		target Target
		text   string
	}{
		Warning: {Target{AccountsError: "accounts are not loaded yet"}, "accounts are not loaded yet"},
		Fault: {Target{AccountProblems: map[string]string{},
			PollProblems: []polls.Problem{{Text: "polls fail for a", Fix: "retry"}}}, "polls fail for a"},
	} {
		findings := Run(t.Context(), &test.target)
		f := findings[slices.IndexFunc(findings, func(f Finding) bool { return f.Check == "accounts-work" })]
		if f.Level != want || !strings.Contains(f.Text, test.text) || f.Fix == "" {
			t.Errorf("got %+v, want the level %s, the text %q and a fix", f, want, test.text)
		}
	}
}
