package console

import (
	"net/http"
	"strings"

	"connectrpc.com/connect"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// defaultSearchLimit is the number of results of each type, unless the user selects one type.
const defaultSearchLimit = 10

// searchPage is the template data for the fleet-wide search.
type searchPage struct {
	resultTable

	Query string
	// Error explains why the request is invalid.
	Error    string
	Status   *adminv1.InventoryStatus
	Sections []searchSection
}

// searchSection holds the results of one type. Either Resources or Matches is set.
type searchSection struct {
	Type, Title string
	Total       uint32
	Resources   []*adminv1.CachedObject
	Matches     []*adminv1.SearchMatch
}

// Shown returns the number of results on the page.
func (s searchSection) Shown() uint32 { return uint32(len(s.Resources) + len(s.Matches)) }

// MoreURL returns the URL that shows more results of a type, or "" if there is none.
func (p searchPage) MoreURL(resultType string) string {
	if p.QueryParam("type") == "" {
		return p.urlWith("type", resultType)
	}
	return p.LargerLimitURL()
}

func (c *Console) handleSearch(req *pageRequest) error {
	limit := uint32(defaultSearchLimit)
	if req.URL.Query().Get("type") != "" {
		limit = defaultResultLimit
	}
	p, status := searchPage{resultTable: req.newResultTable(limit)}, http.StatusOK
	if p.Query = strings.TrimSpace(p.QueryParam("q")); p.Query != "" {
		r, err := c.api.SearchResources(req.Context(), &adminv1.SearchResourcesRequest{
			Query: p.Query, Account: p.Account(), Type: p.QueryParam("type"), Limit: p.limit})
		switch code := connect.CodeOf(err); {
		case err == nil:
			p.setResults(r)
		case code == connect.CodeInvalidArgument || code == connect.CodePermissionDenied:
			p.Error, status = errorMessage(err), httpStatus(err)
		default:
			return err
		}
	}
	return c.render(req, status, "search", page{Title: "Search", Body: p})
}

func (p *searchPage) setResults(r *adminv1.SearchResourcesResponse) {
	p.Status = r.GetStatus()
	for _, s := range []searchSection{
		{Type: "image", Title: "Images", Total: r.GetTotalImages(), Matches: r.GetImages()},
		{Type: "namespace", Title: "Namespaces", Total: r.GetTotalNamespaces(), Matches: r.GetNamespaces()},
		{Type: "workload", Title: "Workloads", Total: r.GetTotalWorkloads(), Resources: r.GetWorkloads()},
		{Type: "pod", Title: "Pods", Total: r.GetTotalPods(), Resources: r.GetPods()},
	} {
		if s.Total > 0 {
			p.Sections = append(p.Sections, s)
		}
	}
}
