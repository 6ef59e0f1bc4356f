package console

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/humantime"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// freezePermissionMessage describes who may freeze and unfreeze.
const freezePermissionMessage = "this action requires the operator role, or the team-manager or " +
	"account-manager role for all selected accounts"

// freezesPage is the template data for the list of freezes.
type freezesPage struct {
	Freezes   []freezeRow
	CanFreeze bool
}

// freezeRow is an active freeze.
type freezeRow struct {
	*adminv1.Freeze

	// AccountCount and GroupCount count the matches. Freeze.Accounts does not tell accounts and groups apart.
	AccountCount, GroupCount int
	CanLift                  bool
}

// End returns when the freeze ends.
func (f freezeRow) End() string { return formatFreezeEnd(f.GetUntil().AsTime()) }

// formatFreezeEnd returns a time in UTC, in the format that the form accepts, with the time that remains.
func formatFreezeEnd(end time.Time) string {
	return fmt.Sprintf("%s UTC (in %s)", end.UTC().Format(freezeTimeLayout), humantime.FormatRounded(time.Until(end)))
}

func (c *Console) listFreezes(req *pageRequest) (rows []freezeRow, err error) {
	r, err := c.api.ListFreezes(req.Context(), &adminv1.ListFreezesRequest{})
	if err != nil {
		return nil, err
	}
	for _, f := range r.GetFreezes() {
		rows = append(rows, freezeRow{Freeze: f})
	}
	return rows, nil
}

// listFrozenGroups returns the groups that a freeze matches. It lists the groups only if a freeze is active, because
// that takes a database query for each group.
func (c *Console) listFrozenGroups(ctx context.Context) ([]*adminv1.Group, error) {
	freezes, err := c.api.ListFreezes(ctx, &adminv1.ListFreezesRequest{})
	if err != nil || len(freezes.GetFreezes()) == 0 {
		return nil, err
	}
	groups, err := c.api.ListGroups(ctx, &adminv1.ListGroupsRequest{})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(groups.GetGroups(), func(g *adminv1.Group) bool { return g.GetFreeze() == "" }), nil
}

// authorizeFreeze returns an error if the user may not freeze or unfreeze a pattern. The name of a group also needs
// permission on the group's members.
func (c *Console) authorizeFreeze(req *pageRequest, pattern string) error {
	if !req.user.CanGrant([]string{pattern}) {
		return permissionError(req, fmt.Sprintf("%q: %s", pattern, freezePermissionMessage))
	}
	if strings.Contains(pattern, "*") || req.user.CanGrant([]string{"*"}) {
		return nil
	}
	if _, err := c.loadManagedGroup(req, pattern); connect.CodeOf(err) == connect.CodePermissionDenied {
		return err
	}
	return nil
}

func (c *Console) handleFreezes(req *pageRequest) error {
	rows, err := c.listFreezes(req)
	if err != nil {
		return err
	}
	var targets freezeTargets
	if len(rows) > 0 {
		if targets, err = c.loadFreezeTargets(req); err != nil {
			return err
		}
	}
	for i := range rows {
		accounts, groups := targets.match(rows[i].GetPattern())
		rows[i].AccountCount, rows[i].GroupCount = len(accounts), len(groups)
		rows[i].CanLift = c.authorizeFreeze(req, rows[i].GetPattern()) == nil
	}
	message := map[string]string{
		"freeze":   "The freeze was saved. It takes effect on all bridges within seconds.",
		"unfreeze": "The freeze was lifted.",
	}[req.URL.Query().Get("done")]
	return c.render(req, http.StatusOK, "freezes", page{Title: "Freezes", ActiveTab: "freezes", SuccessMessage: message,
		Body: freezesPage{rows, isOperatorOrManager(req.user)}})
}

// freezeTargets holds the names that a freeze can match.
type freezeTargets struct {
	accounts []string
	groups   []*adminv1.Group
}

func (c *Console) loadFreezeTargets(req *pageRequest) (t freezeTargets, err error) {
	accounts, err := c.api.ListAccounts(req.Context(), &adminv1.ListAccountsRequest{})
	if err != nil {
		return t, err
	}
	groups, err := c.api.ListGroups(req.Context(), &adminv1.ListGroupsRequest{})
	if err != nil {
		return t, err
	}
	for _, a := range accounts.GetAccounts() {
		t.accounts = append(t.accounts, a.GetName())
	}
	t.groups = groups.GetGroups()
	return t, nil
}

// match returns the accounts and the groups whose names match one of the patterns.
func (t freezeTargets) match(patterns ...string) (accounts, groups []string) {
	for _, name := range t.accounts {
		if glob.MatchAny(patterns, name) {
			accounts = append(accounts, name)
		}
	}
	for _, g := range t.groups {
		if glob.MatchAny(patterns, g.GetName()) {
			groups = append(groups, g.GetName())
		}
	}
	return accounts, groups
}

// unfreezePage is the template data for confirming that a freeze is lifted.
type unfreezePage struct {
	freezeRow

	// Unfrozen lists the accounts that accept changes again, and StillFrozen those that another freeze covers.
	Unfrozen, StillFrozen nameList
	// UnfrozenGroups and StillFrozenGroups are the same for groups.
	UnfrozenGroups, StillFrozenGroups []string
}

func (c *Console) handleConfirmUnfreeze(req *pageRequest) error {
	pattern := req.URL.Query().Get("pattern")
	if err := c.authorizeFreeze(req, pattern); err != nil {
		return err
	}
	rows, err := c.listFreezes(req)
	if err != nil {
		return err
	}
	var p unfreezePage
	var otherPatterns []string
	for _, row := range rows {
		if row.GetPattern() == pattern {
			p.freezeRow = row
		} else {
			otherPatterns = append(otherPatterns, row.GetPattern())
		}
	}
	if p.Freeze == nil {
		return connect.NewError(connect.CodeNotFound,
			fmt.Errorf("%q is not frozen; the freeze may have expired or been lifted", pattern))
	}
	targets, err := c.loadFreezeTargets(req)
	if err != nil {
		return err
	}
	split := func(names []string) (unfrozen, stillFrozen []string) {
		isFrozen := func(name string) bool { return glob.MatchAny(otherPatterns, name) }
		return slices.DeleteFunc(slices.Clone(names), isFrozen),
			slices.DeleteFunc(names, func(name string) bool { return !isFrozen(name) })
	}
	accounts, groups := targets.match(pattern)
	unfrozen, stillFrozen := split(accounts)
	p.Unfrozen, p.StillFrozen = newNameList(unfrozen), newNameList(stillFrozen)
	p.UnfrozenGroups, p.StillFrozenGroups = split(groups)
	return c.render(req, http.StatusOK, "unfreeze", page{Title: "Unfreeze " + pattern, ActiveTab: "freezes",
		DisableAutoRefresh: true, Body: p})
}

func (c *Console) handleUnfreeze(req *pageRequest) error {
	if _, err := c.api.UnfreezeAccounts(req.Context(), &adminv1.UnfreezeAccountsRequest{
		Patterns: []string{req.FormValue("pattern")}}); err != nil {
		return err
	}
	http.Redirect(req.w, req.Request, pagePath("freezes")+"?done=unfreeze", http.StatusSeeOther)
	return nil
}
