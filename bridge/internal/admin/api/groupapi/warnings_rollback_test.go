package groupapi

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
)

func TestRollbackFix_NamesNextStep(t *testing.T) {
	for want, lacksState := range map[string]bool{
		`"fairlead group rollback eu r1 --yes"`: false,
		"deploy the previous version to eu-1":   true,
	} {
		var status rolloutstatus.Status
		status.Group, status.ID = "eu", "r1"
		status.State = "stopped"
		status.Rollback = &rollback.Report{State: rollback.Incomplete, Members: []rollback.MemberResult{
			{Name: "eu-1", State: rollback.MemberNotRestored, LacksPreviousState: lacksState}}}
		if got, _ := rolloutWarning(status); !strings.HasSuffix(got.Fix, want) {
			t.Errorf("got %q, want the suffix %q", got, want)
		}
	}
}
