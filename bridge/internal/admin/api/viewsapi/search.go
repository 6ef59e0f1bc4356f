package viewsapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	defaultSearchResults = 50
	// guessTimeout limits the query for the accounts that probably have matches.
	guessTimeout = 150 * time.Millisecond
)

// SearchResources finds workloads, pods, namespaces and images by substring.
func (v *ApplicationsHandler) SearchResources(ctx context.Context,
	r *connect.Request[adminv1.SearchResourcesRequest]) (*connect.Response[adminv1.SearchResourcesResponse], error) {
	m, query := r.Msg, strings.TrimSpace(r.Msg.GetQuery())
	limit, limitErr := parseLimit(m.GetLimit(), defaultSearchResults)
	selection, err := selectAccounts(ctx, m.GetAccount())
	if err := cmp.Or(validateRequiredText("query", query), limitErr, err); err != nil {
		return nil, err
	}
	if !slices.Contains([]string{"", "workload", "pod", "namespace", "image"}, m.GetType()) {
		return nil, invalidArgumentf("type: invalid value %.40q: use workload, pod, namespace or image", m.GetType())
	}
	if selection.Accounts == nil && v.Index.IsLoading() {
		// The guess affects only the order of loading. The view reports a database that is down.
		guessCtx, cancel := context.WithTimeout(ctx, guessTimeout)
		defer cancel()
		selection.Likely, _ = v.accountsOf(guessCtx, guessApplication(query))
	}
	view := v.Index.View(ctx, selection)
	assessor := v.newAssessor()
	found := assessor.Search(view.Accounts, query, limit)
	response := &adminv1.SearchResourcesResponse{Status: statusToProto(ctx, view, assessor)}
	wants := func(resultType string) bool { return m.GetType() == "" || m.GetType() == resultType }
	if wants("workload") {
		response.Workloads, response.TotalWorkloads = matchesToProto(found.Workloads)
	}
	if wants("pod") {
		response.Pods, response.TotalPods = matchesToProto(found.Pods)
	}
	if wants("namespace") {
		response.Namespaces, response.TotalNamespaces = usagesToProto(found.Namespaces)
	}
	if wants("image") {
		response.Images, response.TotalImages = usagesToProto(found.Images)
	}
	return connect.NewResponse(response), nil
}

// guessApplication returns the application that a query probably refers to. By Spinnaker's naming convention, that is
// the start of a resource's name. Images are often named alike.
func guessApplication(query string) string {
	name := query[strings.LastIndex(query, "/")+1:]
	if i := strings.IndexAny(name, "-:@"); i >= 0 {
		name = name[:i]
	}
	return strings.ToLower(name)
}

func usagesToProto(usages inventory.Usages) (list []*adminv1.SearchMatch, total uint32) {
	for _, u := range usages.Items {
		list = append(list, &adminv1.SearchMatch{Name: u.Name, Accounts: uint32(u.Accounts),
			Workloads: uint32(u.Workloads), Pods: uint32(u.Pods)})
	}
	return list, uint32(usages.Total)
}
