package groupapi

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

func TestRolloutProblem_ClassifiesRollouts(t *testing.T) {
	now := time.Now()
	complete, incomplete := &rollback.Report{State: rollback.Complete}, &rollback.Report{State: rollback.Incomplete}
	for _, c := range []struct {
		name, state, reason, account string
		rollback                     *rollback.Report
		age                          time.Duration
		want                         string
	}{
		{name: "stopped three days ago", state: "stopped", age: 72 * time.Hour, want: "stopped"},
		{name: "interrupted", state: "interrupted", want: "interrupted"},
		{name: "paused", state: "running", reason: "Paused", want: "paused"},
		{name: "running", state: "running"},
		{name: "complete", state: "complete"},
		{name: "partial", state: "partial", want: "partial"},
		{name: "partial and rolled back", state: "partial", rollback: complete, want: "rolled_back"},
		{name: "rolled back", state: "stopped", rollback: complete, want: "rolled_back"},
		{name: "bridge killed", state: "running", reason: "Stalled", want: "interrupted"},
		{name: "incomplete rollback", state: "complete", rollback: incomplete, age: 48 * time.Hour,
			want: "rollback_incomplete"},
		{name: "changed account", state: "stopped", account: "changed", want: "stopped"},
		{name: "failed account", state: "stopped", account: "failed", want: "stopped"},
		{name: "pending account", state: "stopped", account: "pending"},
	} {
		status := rolloutstatus.Status{State: c.state, ReasonCode: reasoncode.Code(c.reason), Rollback: c.rollback,
			UpdatedAt: now.Add(-c.age),
			Members: []rollout.Member{{Name: "changed", Phase: rollout.Healthy, Changed: true},
				{Name: "failed", Phase: rollout.Failed}, {Name: "pending", Phase: rollout.Pending}}}
		if got := rolloutProblem(status, c.account).GetState(); got != c.want {
			t.Errorf("%s: state = %q, want %q", c.name, got, c.want)
		}
	}
}

func TestPartialRollout_IsAProblemOnlyWithFailuresAndNeverAWarning(t *testing.T) {
	for _, phase := range []rollout.Phase{rollout.Failed, rollout.Skipped} {
		status := rolloutstatus.Status{State: "partial", Members: []rollout.Member{{Name: "a", Phase: phase}}}
		if problem := rolloutProblem(status, ""); (problem != nil) != (phase == rollout.Failed) {
			t.Errorf("%s member: problem = %v", phase, problem)
		}
		if warning, found := rolloutWarning(status); found {
			t.Errorf("%s member: warning = %v", phase, warning)
		}
	}
}

func TestRollbackToProto_MemberHasCodeOfFirstProblem(t *testing.T) {
	kept := rollback.ObjectResult{State: rollback.Kept, ReasonCode: reasoncode.HoldsData}
	edited := rollback.ObjectResult{State: rollback.Skipped, ReasonCode: reasoncode.ConcurrentChange}
	for want, m := range map[string]rollback.MemberResult{
		"":                 {Objects: []rollback.ObjectResult{kept}},
		"ConcurrentChange": {Objects: []rollback.ObjectResult{kept, edited}},
		"Frozen":           {Objects: []rollback.ObjectResult{edited}, ReasonCode: reasoncode.Frozen},
	} {
		message := rollbackToProto("shops", &rollback.Report{Members: []rollback.MemberResult{m}})
		if got := message.GetMembers()[0].GetReasonCode(); got != want {
			t.Errorf("code = %q, want %q", got, want)
		}
	}
}

func TestRolloutWarning_HasCodeOfRolloutOrIncompleteRollback(t *testing.T) {
	complete, incomplete := &rollback.Report{State: rollback.Complete}, &rollback.Report{State: rollback.Incomplete}
	for want, status := range map[reasoncode.Code]rolloutstatus.Status{
		reasoncode.Paused:             {State: "running", ReasonCode: reasoncode.Paused},
		reasoncode.Aborted:            {State: "stopped", ReasonCode: reasoncode.Aborted},
		reasoncode.MembersFailed:      {State: "stopped", ReasonCode: reasoncode.MembersFailed, Rollback: complete},
		reasoncode.RollbackIncomplete: {State: "complete", ReasonCode: reasoncode.Succeeded, Rollback: incomplete},
	} {
		if warning, _ := rolloutWarning(status); warning.Code != want {
			t.Errorf("code = %q, want %q", warning.Code, want)
		}
	}
}
