package console

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// memberHealth has the current problems of all accounts. A group must not look green only because its last rollout
// succeeded.
type memberHealth struct {
	disconnected, withFailingApps map[string]bool
	// warnings explain why the sets may be incomplete.
	warnings []string
}

func (c *Console) loadMemberHealth(ctx context.Context) memberHealth {
	var list *adminv1.ListAccountsResponse
	var applications *adminv1.ListApplicationHealthResponse
	failed := loadSections(ctx, map[string]func(context.Context) error{
		"accounts":     loadInto(&list, c.api.ListAccounts, &adminv1.ListAccountsRequest{}),
		"applications": c.loadUnhealthyApplications(&applications, ""),
	})
	h := memberHealth{disconnected: map[string]bool{}, withFailingApps: map[string]bool{}}
	for _, a := range list.GetAccounts() {
		h.disconnected[a.GetName()] = accounthealth.ForAccount(a) == accounthealth.Disconnected
	}
	for _, name := range applications.GetUnhealthyAccounts() {
		h.withFailingApps[name] = true
	}
	if warning := loadWarning("the connection status of members", failed["accounts"]); warning != "" {
		h.warnings = append(h.warnings, warning)
	}
	if warning := c.applicationSection(applications, "", failed["applications"]).Warning; warning != "" {
		h.warnings = append(h.warnings, "Members with failing apps may appear healthy. "+warning)
	}
	return h
}

// currentMark returns the mark of a member's current problem, or else lastMark, which is its state in the last rollout.
// It keeps a failure, and the state of a member that a rollout is still changing.
func (h memberHealth) currentMark(name string, lastMark stateMark) stateMark {
	switch {
	case slices.Contains([]markShape{shapeFailed, shapeActive}, lastMark.Shape):
	case h.withFailingApps[name]:
		return stateMark{shapeFailed, stateLabel(unhealthyApplicationsState)}
	case h.disconnected[name]:
		return stateMark{shapeWarning, accounthealth.Disconnected.String()}
	}
	return lastMark
}
