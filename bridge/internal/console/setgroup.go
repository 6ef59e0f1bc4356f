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
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// setGroupPage is the form for a group that bridges keep. Its fields are those of accounts.groups, lists as people
// write them.
type setGroupPage struct {
	Name, Accounts, Except, Zones, Labels, Waves, MaximumFailures, Settle, AwaitAbsent string

	SkipAbsent bool
	// There: the group is there already.
	There   bool
	Problem string
}

// definition is a group as the API takes it.
type definition struct {
	Name            string            `json:"name"`
	Accounts        []string          `json:"accounts,omitempty"`
	Except          []string          `json:"except,omitempty"`
	Zones           []string          `json:"zones,omitempty"`
	Labels          map[string]string `json:"labels,omitempty"`
	Waves           []string          `json:"waves,omitempty"`
	MaximumFailures json.Number       `json:"maximumFailures,omitempty"`
	SkipAbsent      bool              `json:"skipAbsent,omitempty"`
	AwaitAbsent     string            `json:"awaitAbsent,omitempty"`
	Settle          string            `json:"settle,omitempty"`
}

// showSetGroup shows the form, with what the group of the query has.
func (c *Console) showSetGroup(v *visit) error {
	p := setGroupPage{Waves: "1, 10%"}
	if name := v.URL.Query().Get("name"); name != "" {
		r, err := c.api.ListGroups(v.Context(), connect.NewRequest(&adminv1.ListGroupsRequest{}))
		if err != nil {
			return err
		}
		for _, g := range r.Msg.GetGroups() {
			var d definition
			if g.GetName() == name && json.Unmarshal([]byte(g.GetDefinition()), &d) == nil {
				p = formOf(&d)
			}
		}
	}
	return c.setGroupForm(v, http.StatusOK, p)
}

func formOf(d *definition) setGroupPage {
	join := func(words []string) string { return strings.Join(words, ", ") }
	return setGroupPage{Name: d.Name, Accounts: join(d.Accounts), Except: join(d.Except), Zones: join(d.Zones),
		Labels: join(labelPairs(d.Labels)), Waves: join(d.Waves), MaximumFailures: d.MaximumFailures.String(),
		Settle: d.Settle, AwaitAbsent: d.AwaitAbsent, SkipAbsent: d.SkipAbsent, There: true}
}

func (c *Console) setGroupForm(v *visit, status int, p setGroupPage) error {
	title := "Create group"
	if p.There {
		title = "Edit group " + p.Name
	}
	return c.show(v, status, "setgroup", page{Title: title, Nav: "groups", Still: true, Body: p})
}

// setGroup makes a group, or changes one.
func (c *Console) setGroup(v *visit) error {
	field := func(name string) string { return strings.TrimSpace(v.PostFormValue(name)) }
	p := setGroupPage{Name: field("name"), Accounts: field("accounts"), Except: field("except"), Zones: field("zones"),
		Labels: field("labels"), Waves: field("waves"), MaximumFailures: field("maximumFailures"),
		Settle: field("settle"), AwaitAbsent: field("awaitAbsent"), SkipAbsent: field("skipAbsent") != "",
		There: field("there") != ""}
	d := definition{Name: p.Name, Accounts: list(p.Accounts), Except: list(p.Except), Zones: list(p.Zones),
		Waves: list(p.Waves), MaximumFailures: json.Number(p.MaximumFailures), SkipAbsent: p.SkipAbsent,
		AwaitAbsent: p.AwaitAbsent, Settle: p.Settle, Labels: map[string]string{}}
	for _, label := range list(p.Labels) {
		name, value, _ := strings.Cut(label, "=")
		d.Labels[name] = value
	}
	if !p.There {
		// SetGroup would replace an existing group, and so change the targets of the pipelines that use it.
		r, err := c.api.ListGroups(v.Context(), connect.NewRequest(&adminv1.ListGroupsRequest{}))
		if err != nil {
			p.Problem = said(err)
			return c.setGroupForm(v, statusOf(err), p)
		}
		if slices.ContainsFunc(r.Msg.GetGroups(), func(g *adminv1.Group) bool { return g.GetName() == p.Name }) {
			p.Problem = fmt.Sprintf("Group %q already exists. Choose another name, or edit the existing group.", p.Name)
			return c.setGroupForm(v, http.StatusConflict, p)
		}
	}
	if _, err := strconv.ParseUint(cmp.Or(p.MaximumFailures, "0"), 10, 32); err != nil {
		p.Problem = "Maximum failures must be a whole number, 0 or greater."
		return c.setGroupForm(v, http.StatusBadRequest, p)
	}
	content, err := json.Marshal(d)
	if err == nil {
		_, err = c.api.SetGroup(v.Context(), connect.NewRequest(&adminv1.SetGroupRequest{Definition: string(content)}))
	}
	if err != nil {
		p.Problem = said(err)
		return c.setGroupForm(v, max(statusOf(err), http.StatusBadRequest), p)
	}
	http.Redirect(v.w, v.Request, pathTo("groups", p.Name), http.StatusSeeOther)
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
