package accountsapi

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/problem"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestOutcomes_MissingNamespaceHidesNoFault(t *testing.T) {
	outcomes := []problem.Finding{{Level: problem.Fault, Code: "NamespaceMissing"},
		{Level: problem.Fault, Code: "AccessLost"}}
	for i, last := range outcomes {
		a := &adminv1.Account{State: "connected"}
		markFailedOutcome(a, outcomes[:i+1])
		if a.GetProblemCode() != string(last.Code) {
			t.Errorf("code = %q, want %q", a.GetProblemCode(), last.Code)
		}
	}
}
