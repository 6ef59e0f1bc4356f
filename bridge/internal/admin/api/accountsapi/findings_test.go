package accountsapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/legacy"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestAccountFindings_IgnoreServerAddress(t *testing.T) {
	for _, address := range []string{"127.0.0.1:14010", "127.0.0.1:14020", "127.0.0.1:14030", "tls.example.com:443"} {
		problem := fmt.Sprintf(`API server https://%[1]s is not responding: Get "https://%[1]s/api?timeout=32s": `+
			`dial tcp %[1]s: connect: connection refused`, address)
		findings := oldAgentFindings(&adminv1.Account{State: "connected", Problem: problem})
		if fix := findings[0].GetFix(); !strings.HasPrefix(fix, "check that the API server is running") {
			t.Errorf("%s: got the fix %q", address, fix)
		}
	}
}

func TestAccountFindings_DependOnlyOnCode(t *testing.T) {
	for code, fix := range map[string]string{
		"Unreachable":          "check that the API server is running",
		"Unauthorized":         "update the account's kubeconfig",
		"Forbidden":            "grant the agent",
		"TLSFailed":            "check that certificate-authority-data",
		"InvalidConfiguration": "fix the error in the agent configuration",
		"NoEligibleAgent":      "connect an agent",
		"DeclarationRejected":  "resolve the rejection, correct the name",
		"FromNewerAgent":       "search the agent's log",
	} {
		findings := accountFindings(&adminv1.Account{State: "failed", ProblemCode: code,
			Problem: "no agent 401 Unauthorized"}, "")
		if len(findings) != 1 || findings[0].GetReasonCode() != code || !strings.HasPrefix(findings[0].GetFix(), fix) {
			t.Errorf("%s: got the findings %v", code, findings)
		}
	}
}

// oldAgentFindings returns the findings of an account whose agent sends no reason codes.
func oldAgentFindings(a *adminv1.Account) []*adminv1.Finding {
	facts := &linkv1.Facts{Problem: a.GetProblem()}
	for _, f := range a.GetListFailures() {
		facts.ListFailures = append(facts.ListFailures,
			&linkv1.ListFailure{Type: f.GetKind(), Namespace: f.GetNamespace(), Reason: f.GetReason()})
	}
	legacy.CompleteFacts(facts)
	a.ProblemCode, a.ListFailures = facts.GetProblemCode(), listFailuresToProto(facts.GetListFailures())
	return accountFindings(a, "")
}
