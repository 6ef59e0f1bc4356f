package console

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/accounts/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file adds the health of applications to lists of accounts. The API's health of an account covers only its agent
// and its cache, but an account must not look green while an application in it crashes.

// unhealthyApplicationsState is the state filter for otherwise healthy accounts with a failed or degraded application.
// It is also the check of their finding.
const unhealthyApplicationsState = "unhealthy_applications"

// withApplicationHealth returns the accounts with a finding for each healthy account that has an unhealthy application.
// It does not modify its arguments.
func withApplicationHealth(accounts []*adminv1.Account,
	applications *adminv1.ListApplicationHealthResponse) []*adminv1.Account {
	accounts = slices.Clone(accounts)
	for i, a := range accounts {
		_, isAffected := slices.BinarySearch(applications.GetUnhealthyAccounts(), a.GetName())
		if isAffected && displayedHealth(a) == string(accounthealth.Healthy) {
			accounts[i] = proto.CloneOf(a)
			accounts[i].Findings = slices.Insert(accounts[i].Findings, 0, &adminv1.Finding{
				Check: unhealthyApplicationsState, Level: "fault", Text: "an application is failed or degraded"})
		}
	}
	return accounts
}

func hasUnhealthyApplications(a *adminv1.Account) bool {
	return len(a.GetFindings()) > 0 && a.GetFindings()[0].GetCheck() == unhealthyApplicationsState
}
