package console

import (
	"net/http"
	"net/url"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// rolloutsPerPage is small, because each rollout includes all of its members.
const rolloutsPerPage = 25

// rolloutsPage is the template data for the history of rollouts.
type rolloutsPage struct {
	Table                      rolloutTable
	Group, State               string
	GroupOptions, StateOptions []string
	// NewestURL and OlderURL are empty on the first and on the last page.
	NewestURL, OlderURL string
}

// rolloutTable is the template data for a table of rollouts.
type rolloutTable struct {
	Rows       []rolloutSummary
	ShowsGroup bool
}

func (c *Console) handleRollouts(req *pageRequest) error {
	query := req.URL.Query()
	p := rolloutsPage{Group: validUTF8(query.Get("group")), State: validUTF8(query.Get("state")),
		StateOptions: rolloutview.States()}
	r, err := c.api.ListRollouts(req.Context(), &adminv1.ListRolloutsRequest{
		Group: p.Group, AllGroups: p.Group == "", State: p.State, BeforeId: validUTF8(query.Get("before")),
		Limit: rolloutsPerPage,
	})
	if err != nil {
		return err
	}
	groups, err := c.api.ListGroups(req.Context(), &adminv1.ListGroupsRequest{})
	if err != nil {
		return err
	}
	for _, g := range groups.GetGroups() {
		p.GroupOptions = append(p.GroupOptions, g.GetName())
	}
	slices.Sort(p.GroupOptions)
	p.Table = rolloutTable{summarizeRollouts(r.GetRollouts()), true}
	if query.Get("before") != "" {
		p.NewestURL = rolloutsURL(p.Group, p.State, "")
	}
	if r.GetHasMore() {
		p.OlderURL = rolloutsURL(p.Group, p.State, p.Table.Rows[len(p.Table.Rows)-1].GetId())
	}
	return c.render(req, http.StatusOK, "rollouts", page{Title: "Rollouts", ActiveTab: "rollouts", Body: p})
}

// rolloutsURL returns the address of a page of the history. Each argument may be empty.
func rolloutsURL(group, state, beforeID string) string {
	query := url.Values{}
	for name, value := range map[string]string{"group": group, "state": state, "before": beforeID} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return (&url.URL{Path: pagePath("rollouts"), RawQuery: query.Encode()}).String()
}
