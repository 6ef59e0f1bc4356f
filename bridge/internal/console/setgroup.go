package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// setGroupPage is the form that creates or edits a stored group.
type setGroupPage struct {
	// Form has the text of each input, by the key of its field in groupspec.Definition.
	Form map[string]string
	// There: the group is there already.
	There   bool
	Problem string
}

// showSetGroup shows the form, with what the group of the query has.
func (c *Console) showSetGroup(v *visit) error {
	p := setGroupPage{Form: groupFormValues(&groupspec.Definition{Waves: []string{"1", "10%"}})}
	if name := v.URL.Query().Get("name"); name != "" {
		r, err := c.api.ListGroups(v.Context(), connect.NewRequest(&adminv1.ListGroupsRequest{}))
		if err != nil {
			return err
		}
		for _, g := range r.Msg.GetGroups() {
			if d, err := groupspec.DefinitionOf(g); g.GetName() == name && err == nil {
				p = setGroupPage{Form: groupFormValues(&d), There: true}
			}
		}
	}
	return c.setGroupForm(v, http.StatusOK, p)
}

// groupFormValues returns the text of each input for a definition.
func groupFormValues(d *groupspec.Definition) map[string]string {
	form := map[string]string{}
	for key, field := range d.Fields() {
		var text string
		switch field := field.(type) {
		case *string:
			text = *field
		case *json.Number:
			text = field.String()
		case *[]string:
			text = strings.Join(*field, ", ")
		case *map[string]string:
			text = strings.Join(labelPairs(*field), ", ")
		case *bool:
			if *field {
				text = "1"
			}
		}
		form[key] = text
	}
	return form
}

// parseGroupForm returns the submitted definition, and the form as the user filled it in.
func parseGroupForm(v *visit) (d groupspec.Definition, p setGroupPage) {
	value := func(key string) string { return strings.TrimSpace(v.PostFormValue(key)) }
	p = setGroupPage{Form: map[string]string{}, There: value("there") != ""}
	for key, field := range d.Fields() {
		text := value(key)
		p.Form[key] = text
		switch field := field.(type) {
		case *string:
			*field = text
		case *json.Number:
			*field = json.Number(text)
		case *[]string:
			*field = list(text)
		case *map[string]string:
			*field = map[string]string{}
			for _, pair := range list(text) {
				name, pattern, _ := strings.Cut(pair, "=")
				(*field)[name] = pattern
			}
		case *bool:
			*field = text != ""
		}
	}
	return d, p
}

func (c *Console) setGroupForm(v *visit, status int, p setGroupPage) error {
	title := "Create group"
	if p.There {
		title = "Edit group " + p.Form["name"]
	}
	return c.show(v, status, "setgroup", page{Title: title, Nav: "groups", Still: true, Body: p})
}

// setGroup makes a group, or changes one.
func (c *Console) setGroup(v *visit) error {
	d, p := parseGroupForm(v)
	if !p.There {
		// SetGroup would replace an existing group, and so change the targets of the pipelines that use it.
		r, err := c.api.ListGroups(v.Context(), connect.NewRequest(&adminv1.ListGroupsRequest{}))
		if err != nil {
			p.Problem = said(err)
			return c.setGroupForm(v, statusOf(err), p)
		}
		if slices.ContainsFunc(r.Msg.GetGroups(), func(g *adminv1.Group) bool { return g.GetName() == d.Name }) {
			p.Problem = fmt.Sprintf("Group %q already exists. Choose another name, or edit the existing group.", d.Name)
			return c.setGroupForm(v, http.StatusConflict, p)
		}
	}
	if _, err := strconv.ParseUint(cmp.Or(d.MaximumFailures.String(), "0"), 10, 32); err != nil {
		p.Problem = "Maximum failures must be a whole number, 0 or greater."
		return c.setGroupForm(v, http.StatusBadRequest, p)
	}
	request, err := d.SetRequest()
	if err == nil {
		// The audit log records the definition, where the console omits all empty inputs.
		request.Definition = strings.Replace(request.GetDefinition(), `,"accounts":[]`, "", 1)
		_, err = c.api.SetGroup(v.Context(), connect.NewRequest(request))
	}
	if err != nil {
		p.Problem = said(err)
		return c.setGroupForm(v, max(statusOf(err), http.StatusBadRequest), p)
	}
	http.Redirect(v.w, v.Request, pathTo("groups", d.Name), http.StatusSeeOther)
	return nil
}

// deleteGroup takes a group out of Spinnaker.
func (c *Console) deleteGroup(v *visit) error {
	if _, err := c.api.DeleteGroup(v.Context(), connect.NewRequest(&adminv1.DeleteGroupRequest{
		Name: v.PathValue("name")})); err != nil {
		return err
	}
	http.Redirect(v.w, v.Request, Path+"groups", http.StatusSeeOther)
	return nil
}

func maySetGroups(v *visit) bool { return v.who.Role == identity.RoleOperator }
