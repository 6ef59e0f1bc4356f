package console

import (
	"net/http"
	"strings"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// applicationsPage is the template data for the list of Spinnaker applications.
type applicationsPage struct {
	resultTable
	*adminv1.ListApplicationHealthResponse
}

// IsTruncated reports whether more applications match than the page shows.
func (p applicationsPage) IsTruncated() bool { return int(p.GetTotal()) > len(p.GetApplications()) }

func (c *Console) handleApplications(req *pageRequest) error {
	p := applicationsPage{resultTable: req.newResultTable(defaultResultLimit)}
	r, err := c.api.ListApplicationHealth(req.Context(), &adminv1.ListApplicationHealthRequest{
		Contains:  strings.TrimSpace(p.QueryParam("q")),
		Account:   p.Account(),
		Unhealthy: p.QueryParam("health") == "unhealthy",
		Limit:     p.limit,
	})
	if err != nil {
		return err
	}
	p.ListApplicationHealthResponse = r
	return c.render(req, http.StatusOK, "applications", page{Title: "Applications", ActiveTab: "applications", Body: p})
}
