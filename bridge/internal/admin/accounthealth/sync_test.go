package accounthealth

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestEvaluate_IsHealthyOnlyWithCompleteCache(t *testing.T) {
	stored := func(pending ...string) *linkv1.Facts {
		return &linkv1.Facts{PendingKinds: &linkv1.PendingKinds{Types: pending}}
	}
	failingJobs := stored("job")
	failingJobs.ListFailures = []*linkv1.ListFailure{{Type: "job"}}

	for name, c := range map[string]struct {
		facts         *linkv1.Facts
		live, pending []string
		isPolled      bool
		want          Health
	}{
		"unknown":                 {want: Syncing},
		"stored as pending":       {facts: stored("pod"), want: Syncing},
		"stored as complete":      {facts: stored(), want: Healthy},
		"pending in the session":  {facts: stored(), live: []string{"job"}, pending: []string{"pod"}, want: Syncing},
		"complete in the session": {facts: stored("pod"), live: []string{"pod"}, want: Healthy},
		"only a failing kind":     {facts: failingJobs, want: Healthy},
		"polled":                  {isPolled: true, want: Healthy},
	} {
		t.Run(name, func(t *testing.T) {
			r := evaluate(connected, reports(c.facts), kinds(c.live, c.pending),
				func(o *Observation) { o.Registered.IsPolled = c.isPolled })
			if r.Health != c.want {
				t.Fatalf("got %s, want %s", r.Health, c.want)
			}
			isSyncing := c.want == Syncing
			if c.live == nil && IsSyncing(*r.Registered) != isSyncing {
				t.Error("IsSyncing disagrees with the health")
			}
			if c.live != nil && (SyncReason(r.ToProto()) != "") != isSyncing {
				t.Error("SyncReason disagrees with the health")
			}
			if !isSyncing {
				return
			}

			findings := r.Findings()
			if len(findings) != 1 || findings[0].Level != problem.OK || findings[0].FleetCheck != "" {
				t.Errorf("got the findings %v, want one that is no problem", findings)
			}
			if r.Problem.Text != "" || len(r.Alerts()) > 0 {
				t.Errorf("got the problem %q and the alerts %v", r.Problem.Text, r.Alerts())
			}
		})
	}
}
