package viewsapi

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxVersionGroups limits the groups of one application.
const maxVersionGroups = 200

// ListApplicationHealth lists and counts applications by health.
func (v *ApplicationsHandler) ListApplicationHealth(ctx context.Context,
	r *connect.Request[adminv1.ListApplicationHealthRequest],
) (*connect.Response[adminv1.ListApplicationHealthResponse], error) {
	m := r.Msg
	limit, limitErr := parseLimit(m.GetLimit(), defaultPageSize)
	selection, err := selectAccounts(ctx, m.GetAccount())
	if err := cmp.Or(limitErr, err, validateText("contains", m.GetContains())); err != nil {
		return nil, err
	}
	view := v.Index.View(ctx, selection)
	assessor := v.newAssessor()
	applications := assessor.Applications(view.Accounts)
	response := &adminv1.ListApplicationHealthResponse{Status: statusToProto(ctx, view, assessor)}
	coversAllAccounts := response.GetStatus().GetComplete()
	contains := strings.ToLower(m.GetContains())
	maps.DeleteFunc(applications, func(name string, a *inventory.Application) bool {
		return !strings.Contains(name, contains) || m.GetUnhealthy() && !a.Health.IsUnhealthy()
	})
	// The rows of applications cannot be selected by account pattern.
	if !m.GetUnhealthy() && (selection.Allows == nil || m.GetAccount() != "") {
		if err := v.addUnindexedApplications(ctx, m, applications, response.Status); err != nil {
			return nil, respond.Unavailable(err)
		}
	}
	unhealthyAccounts := map[string]bool{}
	for _, a := range applications {
		for _, account := range a.UnhealthyAccounts {
			unhealthyAccounts[account] = true
		}
		if a.Health == inventory.Healthy && !coversAllAccounts {
			a.Health = inventory.Unknown
		}
		if a.Health.IsUnhealthy() {
			response.Unhealthy++
		}
	}
	response.UnhealthyAccounts = slices.Sorted(maps.Keys(unhealthyAccounts))
	sorted := slices.SortedFunc(maps.Values(applications), func(a, b *inventory.Application) int {
		return cmp.Or(cmp.Compare(a.Health, b.Health), strings.Compare(a.Name, b.Name))
	})
	response.Total = uint32(len(sorted))
	for _, a := range sorted[:min(len(sorted), limit)] {
		h := &adminv1.ApplicationHealth{Name: a.Name, Health: a.Health.String(), Accounts: countsToProto(a.Accounts)}
		if a.Health < inventory.Unknown {
			w := a.WorstWorkload()
			h.Account, h.Reason = w.Account, string(w.Kind)+" "+w.Name+": "+w.Reason
		}
		response.Applications = append(response.Applications, h)
	}
	return connect.NewResponse(response), nil
}

// addUnindexedApplications adds the applications that have no workloads, or none in the accounts that are loaded.
func (v *ApplicationsHandler) addUnindexedApplications(ctx context.Context, m *adminv1.ListApplicationHealthRequest,
	applications map[string]*inventory.Application, status *adminv1.InventoryStatus) error {
	filter := v.applicationFilter()
	filter.Substring, filter.Account, filter.Limit = m.GetContains(), m.GetAccount(), maxResults+1
	ids, err := v.listVisibleApplicationIDs(ctx, filter)
	if err != nil {
		return err
	}
	if len(ids) > maxResults && status.GetComplete() {
		status.Complete = false
		status.Warning = "Some applications without workloads are omitted, because there are too many; filter by name."
	}
	for _, id := range ids {
		if _, key, err := cats.ParseID(id); err == nil && applications[strings.ToLower(key.Name)] == nil {
			applications[strings.ToLower(key.Name)] = &inventory.Application{Name: key.Name, Health: inventory.Unknown}
		}
	}
	return nil
}

// GetApplicationVersions groups an application's accounts by image version and health.
func (v *ApplicationsHandler) GetApplicationVersions(ctx context.Context,
	r *connect.Request[adminv1.GetApplicationVersionsRequest],
) (*connect.Response[adminv1.GetApplicationVersionsResponse], error) {
	m := r.Msg
	limit, limitErr := parseLimit(m.GetLimit(), defaultPageSize)
	selection, err := selectAccounts(ctx, m.GetAccount())
	if err := cmp.Or(validateRequiredText("name", m.GetName()), limitErr, err); err != nil {
		return nil, err
	}
	if selection.Accounts == nil {
		// Name the accounts, so that the index loads them first.
		if selection.Accounts, err = v.accountsOf(ctx, m.GetName()); err != nil {
			return nil, respond.Unavailable(err)
		}
		// Clouddriver's rows of applications omit the accounts in which an application has only pods.
		selection.Accounts = append(selection.Accounts, v.Index.AccountsWith(m.GetName())...)
		slices.Sort(selection.Accounts)
		selection.Accounts = slices.Compact(selection.Accounts)
	}
	view := v.Index.View(ctx, selection)
	assessor := v.newAssessor()
	versions, groups := assessor.Versions(view.Accounts, m.GetName())
	response := &adminv1.GetApplicationVersionsResponse{Summary: inventory.Summarize(versions),
		TotalGroups: uint32(len(groups)), Status: statusToProto(ctx, view, assessor)}
	var counts inventory.Counts
	for i, g := range groups {
		counts[g.Health] += g.Workloads(0).Total
		if i < maxVersionGroups {
			group := &adminv1.VersionGroup{Version: g.Version.Label, Health: g.Health.String(), Images: g.Images,
				PreviousImages: g.PreviousImages}
			group.Workloads, group.TotalAccounts = matchesToProto(g.Workloads(limit))
			response.Groups = append(response.Groups, group)
		}
	}
	response.Accounts = countsToProto(counts)
	return connect.NewResponse(response), nil
}
