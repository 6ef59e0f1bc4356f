package console

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/humantime"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file creates and edits groups. A definition is saved only after the user has seen its preview.

// groupFormPage is the template data for the form that creates or edits a stored group.
type groupFormPage struct {
	// FormValues holds the text of each input. Its keys are the keys of groupspec.Definition.Fields.
	FormValues map[string]string
	// base is the definition that the user started from, and Revision is its revision. Both are empty for a new group.
	base     groupspec.Definition
	Revision string

	// ErrorMessage is why the form was not saved. InvalidKey is the input at fault, if that is known.
	ErrorMessage, InvalidKey string
	// NameIsTaken is true if the user tried to create a group that exists.
	NameIsTaken bool
	Conflict    *groupConflict
	Preview     *groupPreview
}

// groupConflict describes what another user saved while the form was open.
type groupConflict struct {
	managedGroup

	Changes []settingChange
}

// groupPreview describes the group that the form would save.
type groupPreview struct {
	*adminv1.PreviewGroupResponse

	// Digest identifies the previewed request.
	Digest         string
	Waves          []previewWave
	MemberCount    int
	Added, Removed nameList
	Changes        []settingChange
}

// previewWave is one wave of a preview.
type previewWave struct {
	Number   int
	Members  nameList
	Settings string
}

// Sections returns the parts of the form.
func (*groupFormPage) Sections() []groupSection { return groupSections() }

// IsOpen reports whether a collapsible section has something to show.
func (p *groupFormPage) IsOpen(section groupSection) bool {
	return slices.ContainsFunc(section.Inputs, func(input groupInput) bool { return p.FormValues[input.Key] != "" })
}

// IsMultiline reports whether an input holds JSON.
func (p *groupFormPage) IsMultiline(input groupInput) bool {
	return input.Kind == "json" || input.Key == "waves" && strings.ContainsAny(p.FormValues[input.Key], "[{")
}

// Base returns the definition that the user started from, for a hidden input.
func (p *groupFormPage) Base() (string, error) {
	content, err := json.Marshal(&p.base)
	return string(content), err
}

// Action returns the URL that the form is submitted to.
func (p *groupFormPage) Action() string {
	if p.Revision == "" {
		return pagePath("set-group")
	}
	return pagePath("groups", p.FormValues["name"], "edit")
}

func (c *Console) handleCreateGroupForm(req *pageRequest) error {
	if !canEditGroups(req) {
		return permissionError(req, admin.GroupPermissionMessage)
	}
	return c.renderGroupForm(req, http.StatusOK, &groupFormPage{FormValues: map[string]string{"waves": "1, 10%"}})
}

func (c *Console) handleEditGroupForm(req *pageRequest) error {
	g, err := c.loadManagedGroup(req, req.PathValue("name"))
	if err != nil {
		return err
	}
	if g.GetReadOnly() {
		return c.renderReadOnlyGroup(req, g)
	}
	p := &groupFormPage{FormValues: groupFormValues(&g.Settings), base: g.Settings, Revision: g.GetRevision()}
	return c.submitGroupForm(req, p, "")
}

// renderReadOnlyGroup shows the settings of a group from the bridge configuration.
func (c *Console) renderReadOnlyGroup(req *pageRequest, g managedGroup) error {
	return c.render(req, http.StatusOK, "group_read_only", page{Title: "Settings", ActiveTab: "groups",
		DisableAutoRefresh: true, Body: struct {
			Name     string
			Settings []settingChange
		}{g.Settings.Name, changedSettings(nil, groupFormValues(&g.Settings))}})
}

// handleSetGroup previews or saves the form, for a new group or for the group in the path.
func (c *Console) handleSetGroup(req *pageRequest) error {
	if !canEditGroups(req) {
		return c.auditDenial(req, "group.set", cmp.Or(req.PathValue("name"), req.PostFormValue("name")),
			permissionError(req, admin.GroupPermissionMessage))
	}
	p := &groupFormPage{}
	name := req.PathValue("name")
	if name == "" {
		name = strings.TrimSpace(req.PostFormValue("name"))
	} else if p.Revision = req.PostFormValue("revision"); p.Revision == "" ||
		groupspec.UnmarshalStrict([]byte(req.PostFormValue("base")), &p.base) != nil {
		return connect.NewError(connect.CodeInvalidArgument, errors.New("the form is incomplete; open it again"))
	}
	p.FormValues = groupFormValues(&p.base)
	p.FormValues["name"] = name
	for _, input := range groupInputs() {
		// A checkbox follows a hidden input with an empty value, so that only a missing input keeps its setting.
		if values := req.PostForm[input.Key]; len(values) > 0 {
			p.FormValues[input.Key] = strings.TrimSpace(strings.ReplaceAll(values[len(values)-1], "\r\n", "\n"))
		}
	}
	return c.submitGroupForm(req, p, req.PostFormValue("confirm"))
}

// submitGroupForm saves the form if it still has the digest that the user confirmed, and previews it otherwise.
func (c *Console) submitGroupForm(req *pageRequest, p *groupFormPage, confirmedDigest string) error {
	d, invalid := applyGroupInputs(p.base, p.FormValues)
	if invalid != nil {
		p.setFieldError(invalid.key, invalid.problem)
		return c.renderGroupForm(req, http.StatusBadRequest, p)
	}
	request, err := d.ToSetGroupRequest()
	if err != nil {
		return err
	}
	request.CreateOnly, request.ExpectedRevision = p.Revision == "", p.Revision
	digest := digestOf(request.GetDefinition(), p.Revision)
	if digest == confirmedDigest {
		if _, err := c.api.SetGroup(req.Context(), request); err != nil {
			return c.renderGroupError(req, p, err)
		}
		http.Redirect(req.w, req.Request, pagePath("groups", d.Name), http.StatusSeeOther)
		return nil
	}
	r, err := c.api.PreviewGroup(req.Context(), &adminv1.PreviewGroupRequest{Change: request})
	if err == nil {
		err = c.checkPatternsWithSpaces(req, &p.base, &d)
	}
	if err != nil {
		return c.renderGroupError(req, p, c.auditDenial(req, "group.set", d.Name, err))
	}
	p.Preview = newGroupPreview(r, digest)
	if p.Revision != "" {
		p.Preview.Changes = changedSettings(groupFormValues(&p.base), groupFormValues(&d))
	}
	if p.Conflict != nil {
		return c.renderGroupForm(req, http.StatusConflict, p)
	}
	if confirmedDigest != "" {
		p.ErrorMessage = "Nothing was saved, because the form changed after its preview. Review the new preview."
	}
	return c.renderGroupForm(req, http.StatusOK, p)
}

// digestOf identifies what a user has seen in a preview.
func digestOf(parts ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return hex.EncodeToString(sum[:12])
}

// renderGroupError shows the form again, with the user's input and the reason why the API rejected it.
func (c *Console) renderGroupError(req *pageRequest, p *groupFormPage, err error) error {
	p.ErrorMessage = errorMessage(err)
	detail := apierror.Detail(err)
	p.setFieldError(detail.GetField(), detail.GetDescription())
	switch code := connect.CodeOf(err); {
	case code == connect.CodeAlreadyExists:
		p.NameIsTaken, p.InvalidKey = true, "name"
	case code == connect.CodeNotFound && p.Revision != "":
		p.base, p.Revision = groupspec.Definition{}, ""
		p.ErrorMessage = "The group was deleted while you were editing it. You can create it again with these settings."
		return c.renderGroupForm(req, http.StatusConflict, p)
	case code == connect.CodeAborted && p.Revision != "" && p.Conflict == nil:
		if current, err := c.loadManagedGroup(req, p.FormValues["name"]); err == nil {
			p.rebase(current)
			return c.submitGroupForm(req, p, "")
		}
	}
	return c.renderGroupForm(req, httpStatus(err), p)
}

// rebase moves the user's changes to the current version of the group. The settings that the user did not change take
// their current values, so that saving the form does not revert another user's work.
func (p *groupFormPage) rebase(current managedGroup) {
	before, after := groupFormValues(&p.base), groupFormValues(&current.Settings)
	p.Conflict = &groupConflict{managedGroup: current, Changes: changedSettings(before, after)}
	for i, change := range p.Conflict.Changes {
		if key := change.Key; p.FormValues[key] == before[key] {
			p.FormValues[key] = after[key]
		} else {
			p.Conflict.Changes[i].IsContested = p.FormValues[key] != after[key]
		}
	}
	p.base, p.Revision, p.ErrorMessage = current.Settings, current.GetRevision(), ""
}

// setFieldError marks the input for a setting's path, such as "waves[0].soak", and shows the problem with the input's
// label. It does nothing if the setting has no input.
func (p *groupFormPage) setFieldError(path, problem string) {
	for _, input := range append(groupInputs(), groupInput{Key: "name", Label: "Name"}) {
		rest, found := strings.CutPrefix(path, input.Key)
		if found && (rest == "" || rest[0] == '[' || rest[0] == '.') {
			p.InvalidKey, p.ErrorMessage = input.Key, input.Label+rest+": "+problem
		}
	}
}

func newGroupPreview(r *adminv1.PreviewGroupResponse, digest string) *groupPreview {
	preview := &groupPreview{PreviewGroupResponse: r, Digest: digest, Added: newNameList(r.GetAdded()),
		Removed: newNameList(r.GetRemoved())}
	for i, wave := range r.GetGroup().GetWaves() {
		var settings []string
		if limit := int(wave.GetMaxConcurrent()); limit > 0 && limit < len(wave.GetAccounts()) {
			settings = append(settings, fmt.Sprintf("%d at a time", limit))
		}
		if soak := time.Duration(wave.GetSoakMs()) * time.Millisecond; soak > 0 {
			settings = append(settings, "soak "+humantime.Format(soak))
		}
		preview.MemberCount += len(wave.GetAccounts())
		preview.Waves = append(preview.Waves,
			previewWave{i + 1, newNameList(wave.GetAccounts()), strings.Join(settings, ", ")})
	}
	return preview
}

// checkPatternsWithSpaces rejects a new pattern that contains a space and matches no account, because it is probably a
// list without commas. Saving it would silently select or exclude nothing.
func (c *Console) checkPatternsWithSpaces(req *pageRequest, base, d *groupspec.Definition) error {
	saved := slices.Concat(base.Accounts, base.Except)
	patterns := slices.DeleteFunc(slices.Concat(d.Accounts, d.Except),
		func(pattern string) bool { return len(strings.Fields(pattern)) < 2 || slices.Contains(saved, pattern) })
	if len(patterns) == 0 {
		return nil
	}
	accounts, err := c.api.ListAccounts(req.Context(), &adminv1.ListAccountsRequest{})
	if err != nil {
		return err
	}
	for _, pattern := range patterns {
		if !slices.ContainsFunc(accounts.GetAccounts(),
			func(a *adminv1.Account) bool { return glob.Match(pattern, a.GetName()) }) {
			return connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("the pattern %q matches no account; "+
				`separate patterns with commas, or run "fairlead group set" if the name of a future account has spaces`,
				pattern))
		}
	}
	return nil
}

func (c *Console) renderGroupForm(req *pageRequest, status int, p *groupFormPage) error {
	title := "Create group"
	if p.Revision != "" {
		title = "Edit " + p.FormValues["name"]
	}
	return c.render(req, status, "group_form", page{Title: title, ActiveTab: "groups", DisableAutoRefresh: true,
		Body: p})
}
