package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	"github.com/fairlead/fairlead/internal/glob"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// groupFormPage is the template data for the form that creates or edits a stored group.
type groupFormPage struct {
	// FormValues holds the text of each input. Its keys are the keys of groupspec.Definition.Fields.
	FormValues map[string]string
	// GroupExists is true if the form edits an existing group.
	GroupExists  bool
	ErrorMessage string
}

// handleGroupForm shows the form. If the query names a group, the form is filled in with its definition.
func (c *Console) handleGroupForm(req *pageRequest) error {
	p := groupFormPage{FormValues: groupFormValues(&groupspec.Definition{Waves: groupspec.WavesOfSizes("1", "10%")})}
	if name := cmp.Or(req.PathValue("name"), req.URL.Query().Get("name")); name != "" {
		r, err := c.api.ListGroups(req.Context(), connect.NewRequest(&adminv1.ListGroupsRequest{}))
		if err != nil {
			return err
		}
		for _, g := range r.Msg.GetGroups() {
			if d, err := groupspec.DefinitionOf(g); g.GetName() == name && err == nil {
				p = groupFormPage{FormValues: groupFormValues(&d), GroupExists: true}
			}
		}
	}
	return c.renderGroupForm(req, http.StatusOK, p)
}

// checkPatternsWithSpaces rejects a new pattern that contains a space and matches no account, because it is probably a
// list without commas. Saving it would silently select or exclude nothing.
func (c *Console) checkPatternsWithSpaces(req *pageRequest, d *groupspec.Definition) error {
	patterns := slices.DeleteFunc(slices.Concat(d.AccountPatterns, d.ExcludePatterns),
		func(pattern string) bool { return len(strings.Fields(pattern)) < 2 })
	if len(patterns) == 0 {
		return nil
	}
	accounts, err := c.api.ListAccounts(req.Context(), connect.NewRequest(&adminv1.ListAccountsRequest{}))
	if err != nil {
		return err
	}
	groups, err := c.api.ListGroups(req.Context(), connect.NewRequest(&adminv1.ListGroupsRequest{}))
	if err != nil {
		return err
	}
	var saved []string
	for _, g := range groups.Msg.GetGroups() {
		if stored, err := groupspec.DefinitionOf(g); g.GetName() == d.Name && err == nil {
			saved = slices.Concat(stored.AccountPatterns, stored.ExcludePatterns)
		}
	}
	for _, pattern := range patterns {
		if !slices.Contains(saved, pattern) && !slices.ContainsFunc(accounts.Msg.GetAccounts(),
			func(a *adminv1.Account) bool { return glob.Match(pattern, a.GetName()) }) {
			return connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("the pattern %q matches no account; "+
				`separate patterns with commas, or run "fairlead group set" if the name of a future account has spaces`,
				pattern))
		}
	}
	return nil
}

func (c *Console) renderGroupForm(req *pageRequest, status int, p groupFormPage) error {
	title := "Create group"
	if p.GroupExists {
		title = "Edit group " + p.FormValues["name"]
	}
	return c.render(req, status, "group_form", page{Title: title, ActiveTab: "groups", DisableAutoRefresh: true,
		Body: p})
}

// handleSetGroup creates or updates a group.
func (c *Console) handleSetGroup(req *pageRequest) error {
	d, p := parseGroupForm(req)
	if p.ErrorMessage != "" {
		return c.renderGroupForm(req, http.StatusBadRequest, p)
	}
	if !p.GroupExists {
		// Reject a name that is already in use. SetGroup would replace the existing group, which would change the
		// clusters that its pipelines deploy to.
		r, err := c.api.ListGroups(req.Context(), connect.NewRequest(&adminv1.ListGroupsRequest{}))
		if err != nil {
			p.ErrorMessage = errorMessage(err)
			return c.renderGroupForm(req, httpStatus(err), p)
		}
		if slices.ContainsFunc(r.Msg.GetGroups(), func(g *adminv1.Group) bool { return g.GetName() == d.Name }) {
			p.ErrorMessage = fmt.Sprintf("Group %q already exists. Choose another name, or edit the existing group.", d.Name)
			return c.renderGroupForm(req, http.StatusConflict, p)
		}
	}
	if _, err := strconv.ParseUint(cmp.Or(d.MaximumFailures.String(), "0"), 10, 32); err != nil {
		p.ErrorMessage = "Maximum failures must be a whole number, 0 or greater."
		return c.renderGroupForm(req, http.StatusBadRequest, p)
	}
	if _, err := strconv.ParseUint(cmp.Or(d.MaxConcurrent.String(), "0"), 10, 32); err != nil {
		p.ErrorMessage = "Maximum concurrency must be a whole number, 0 or greater."
		return c.renderGroupForm(req, http.StatusBadRequest, p)
	}
	if err := c.checkPatternsWithSpaces(req, &d); err != nil {
		p.ErrorMessage = errorMessage(err)
		return c.renderGroupForm(req, httpStatus(err), p)
	}
	request, err := d.ToSetGroupRequest()
	if err == nil {
		// Remove an empty account list from the definition, so that the audit log omits it like the other empty form
		// fields.
		request.Definition = strings.Replace(request.GetDefinition(), `,"accounts":[]`, "", 1)
		_, err = c.api.SetGroup(req.Context(), connect.NewRequest(request))
	}
	if err != nil {
		p.ErrorMessage = errorMessage(err)
		return c.renderGroupForm(req, max(httpStatus(err), http.StatusBadRequest), p)
	}
	http.Redirect(req.w, req.Request, pagePath("groups", d.Name), http.StatusSeeOther)
	return nil
}

func (c *Console) handleConfirmDeleteGroup(req *pageRequest) error {
	return c.render(req, http.StatusOK, "group_delete", page{Title: "Delete group " + req.PathValue("name"),
		ActiveTab: "groups", DisableAutoRefresh: true, Body: req.PathValue("name")})
}

// handleDeleteGroup deletes a group, which removes it from Spinnaker.
func (c *Console) handleDeleteGroup(req *pageRequest) error {
	if _, err := c.api.DeleteGroup(req.Context(), connect.NewRequest(&adminv1.DeleteGroupRequest{
		Name: req.PathValue("name")})); err != nil {
		return err
	}
	http.Redirect(req.w, req.Request, PathPrefix+"groups", http.StatusSeeOther)
	return nil
}

func canEditGroups(req *pageRequest) bool { return req.user.Role == identity.RoleOperator }
