package console

import (
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestRecentChanges_OmitsThePlanOfAnUpgrade(t *testing.T) {
	changes := recentChanges([]*adminv1.AuditEntry{
		{Action: "agent.plan", Target: "planned", Outcome: "ok"},
		{Action: "agent.upgrade", Target: "upgraded", Outcome: "ok"},
	}, nil)
	if len(changes) != 1 || changes[0].Target != "upgraded" {
		t.Errorf("got %+v, want only the upgrade", changes)
	}
}
