package doctor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// findingsOf returns the findings of one check.
func findingsOf(list []Finding, check string) []Finding {
	return slices.DeleteFunc(slices.Clone(list), func(f Finding) bool { return f.Check != check })
}

func TestExtend_KeepsProblemOfEveryCheck(t *testing.T) {
	targets := map[string]*Target{
		"the checks are skipped": {},
		"the checks pass": {Database: fakeDatabase{}, Reports: []Finding{}, Agents: []AgentStatus{},
			Plugin: &PluginStatus{Connected: true}, Groups: &GroupsStatus{}, Tokens: &TokensStatus{}},
		"the checks fail for another reason": {Database: failingDatabase{context.DeadlineExceeded},
			Plugin: &PluginStatus{ListeningSince: time.Now().Add(-time.Hour)}, Now: time.Now()},
	}
	for name, target := range targets {
		for _, c := range continuousChecks() {
			listed := Finding{Check: c.name, Level: Warning, Code: reasoncode.Mismatch, Text: "listed", Fix: "fix it"}
			report := Extend(t.Context(), []Finding{listed}, target)

			got := slices.DeleteFunc(findingsOf(report, c.name), func(f Finding) bool { return f.IsNote })
			if !slices.Equal(got, []Finding{listed}) {
				t.Errorf("%s: %s has the findings %#v, want only the listed problem", name, c.name, got)
			}
			problems := slices.DeleteFunc(report, func(f Finding) bool { return !f.IsProblem() })
			if len(problems) > 1 {
				t.Errorf("%s: a continuous check has added a problem: %#v", name, problems)
			}
		}
	}
}

func TestExtend_AddsOnlyWhatTheProbeReveals(t *testing.T) {
	type codes = map[string]reasoncode.Code
	timeout := failingDatabase{context.DeadlineExceeded}
	full := &mysql.MySQLError{Number: 1021}
	for name, test := range map[string]struct {
		database, probe Database
		writes          store.WriteFailures
		want            codes
	}{
		"healthy": {database: fakeDatabase{}, probe: fakeDatabase{}, want: codes{}},
		"locked": {database: fakeDatabase{}, probe: timeout,
			writes: store.WriteFailures{Timeout: errors.New("timeout")},
			want:   codes{"database-latency": reasoncode.Timeout, "database-rights": reasoncode.Timeout}},
		"down": {database: timeout, probe: timeout, want: codes{"database-reachable": reasoncode.DatabaseUnavailable}},
		"missing privilege": {database: fakeDatabase{}, probe: fakeDatabase{Denied: []string{"ALTER"}},
			want: codes{"database-rights": reasoncode.Forbidden}},
		"full disk, before any write": {database: fakeDatabase{}, probe: failingDatabase{full},
			want: codes{"database-writable": reasoncode.DatabaseUnavailable}},
		"full disk": {database: fakeDatabase{}, probe: failingDatabase{full},
			writes: store.WriteFailures{DiskFull: full},
			want:   codes{"database-writable": reasoncode.DatabaseUnavailable}},
		"server error": {database: fakeDatabase{}, probe: failingDatabase{&mysql.MySQLError{Number: 1105}},
			want: codes{"database-reachable": reasoncode.ServerError}},
	} {
		target := &Target{Database: test.database, DatabaseProbe: test.probe, WriteFailures: test.writes,
			Reports: []Finding{}}
		report := Extend(t.Context(), Problems(target), target)

		got := codes{}
		for _, f := range report {
			if !f.IsProblem() {
				continue
			}
			got[f.Check] = f.Code
			if all := findingsOf(report, f.Check); len(all) > 1 {
				t.Errorf("%s: got several results for %s: %#v", name, f.Check, all)
			}
		}
		if !maps.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
