package console

import (
	"slices"

	"google.golang.org/protobuf/proto"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file adds the health of applications to lists of accounts. The API's health of an account covers only its agent
// and its cache, but an account must not look green while an application in it crashes.

// unhealthyApplicationsState is the state filter for accounts with a failed or degraded application, whatever their own
// health is. It is also the check of their finding.
const unhealthyApplicationsState = "unhealthy_applications"

const unhealthyApplicationsText = "an application is failed or degraded"

// withApplicationHealth returns the accounts with an additional, last finding for each account that has an unhealthy
// application. It does not modify its arguments.
func withApplicationHealth(accounts []*adminv1.Account,
	applications *adminv1.ListApplicationHealthResponse) []*adminv1.Account {
	accounts = slices.Clone(accounts)
	for i, a := range accounts {
		if _, isAffected := slices.BinarySearch(applications.GetUnhealthyAccounts(), a.GetName()); isAffected {
			accounts[i] = proto.CloneOf(a)
			accounts[i].Findings = append(accounts[i].Findings, &adminv1.Finding{
				Check: unhealthyApplicationsState, Level: "fault", Text: unhealthyApplicationsText})
		}
	}
	return accounts
}

func hasUnhealthyApplications(a *adminv1.Account) bool {
	findings := a.GetFindings()
	return len(findings) > 0 && findings[len(findings)-1].GetCheck() == unhealthyApplicationsState
}

// ownFindings returns an account's findings without the one that withApplicationHealth adds.
func ownFindings(a *adminv1.Account) []*adminv1.Finding {
	if hasUnhealthyApplications(a) {
		return a.GetFindings()[:len(a.GetFindings())-1]
	}
	return a.GetFindings()
}
