package legacy

import (
	"fmt"
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestCompleteAuditEntry_ReadsReleasedRows(t *testing.T) {
	for _, c := range []struct{ action, detail, outcome, code, want string }{
		{"group.sync", "accounts=a dryRun=true", "ok", "", "Succeeded true false "},
		{"group.sync", "noWait=true accounts=a dryRun=true b dryRun=false", "no", "", "Failed false true "},
		{"group.rollback", "noWait=true rollout=r1 dryRun=true allowPartial=false", "ok", "", "Succeeded true true r1"},
		{"account.freeze", "reason=a dryRun=true", "permission_denied: no", "", "PermissionDenied false false "},
		{"group.sync", "accounts=a dryRun=true", "ok", "Failed", "Failed false false "},
	} {
		e := &adminv1.AuditEntry{Action: c.action, Detail: c.detail, Outcome: c.outcome, OutcomeCode: c.code}
		CompleteAuditEntry(e)
		if fmt.Sprintf("%s %t %t %s", e.GetOutcomeCode(), e.GetDryRun(), e.GetNoWait(), e.GetRolloutId()) != c.want {
			t.Errorf("got %v, want %q", e, c.want)
		}
	}
}

func TestNotFoundCode_ReadsReleasedMessages(t *testing.T) {
	for message, want := range map[string]string{
		`group "a": no such group`:                 "GroupNotFound",
		`group "a" has no rollout "no such group"`: "RolloutNotFound",
	} {
		if got := NotFoundCode("", message); string(got) != want {
			t.Errorf("%q: got %q, want %q", message, got, want)
		}
	}
}
