package accountsapi

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestOutcomes_MissingNamespaceNeitherDegradesNorHidesAProblem(t *testing.T) {
	missing := problem.Finding{
		Check: accounthealth.CheckWork, Level: problem.Warning, Code: reasoncode.NamespaceMissing,
	}
	lost := problem.Finding{Check: accounthealth.CheckWork, Level: problem.Fault, Code: reasoncode.AccessLost}
	unstable := problem.Finding{Check: accounthealth.CheckWork, Level: problem.Warning, Code: reasoncode.AgentUnstable}
	for want, outcomes := range map[reasoncode.Code][]problem.Finding{
		"":                       {missing},
		reasoncode.AccessLost:    {missing, lost},
		reasoncode.AgentUnstable: {missing, unstable},
	} {
		a := &adminv1.Account{State: "connected"}
		markFailedOutcome(a, outcomes)
		if a.GetProblemCode() != string(want) {
			t.Errorf("code = %q, want %q", a.GetProblemCode(), want)
		}
	}
}
