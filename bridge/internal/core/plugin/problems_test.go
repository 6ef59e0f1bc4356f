package plugin

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func TestProblems_FollowEachClouddriver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Server
		expect := func(report *clouddriverv1.SelfCheck, want ...string) {
			t.Helper()
			sendSelfCheck(&s, report)
			var got []string
			for _, f := range s.Problems() {
				got = append(got, fmt.Sprint(f.Level, " ", f.Check))
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		const fiatFault = "fault " + authorizationCheck
		expect(&clouddriverv1.SelfCheck{Process: "a", FiatError: new("503")}, fiatFault)
		expect(&clouddriverv1.SelfCheck{Process: "b", FiatError: new("503")}, fiatFault)
		expect(&clouddriverv1.SelfCheck{Process: "b", FiatError: new("")}, fiatFault)
		expect(nil, fiatFault)
		expect(&clouddriverv1.SelfCheck{Process: "a", FiatError: new("503"), FiatFallback: true},
			"warning "+authorizationCheck)
		expect(&clouddriverv1.SelfCheck{Process: "a"})
		expect(&clouddriverv1.SelfCheck{Process: "a", AccountListError: "disabled", SettingErrors: []string{"typo"}},
			"fault "+accountsCheck, "warning "+settingsCheck)
		time.Sleep(time.Hour)
		expect(nil, "fault "+accountsCheck, "warning "+settingsCheck)
		expect(&clouddriverv1.SelfCheck{Process: "restarted"})
	})
}

func TestProblems_AreBounded(t *testing.T) {
	var s Server
	report := &clouddriverv1.SelfCheck{UnloadedAccountCount: 2000}
	for i := range 2000 {
		report.UnloadedAccounts = append(report.UnloadedAccounts, &clouddriverv1.SelfCheck_UnloadedAccount{
			Name: fmt.Sprint(i), Group: true, Cause: strings.Repeat("x", 5000)})
	}
	sendSelfCheck(&s, report)
	got := s.Problems()
	if len(got) != 11 || !strings.Contains(got[0].Text, `group "0": x`) || len(got[0].Text) > 1100 ||
		!strings.Contains(got[10].Text, "2000 accounts") {
		t.Errorf("got %d findings: %.200v", len(got), got)
	}
}
