package console

import (
	"net/http"

	"connectrpc.com/connect"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// deleteGroupPage is the template data for confirming the deletion of a group.
type deleteGroupPage struct{ Name, ErrorMessage string }

func (c *Console) handleConfirmDeleteGroup(req *pageRequest) error {
	g, err := c.loadManagedGroup(req, req.PathValue("name"))
	if err != nil {
		return err
	}
	if g.GetReadOnly() {
		return c.renderReadOnlyGroup(req, g)
	}
	return c.renderDeleteGroup(req, http.StatusOK, "")
}

// handleDeleteGroup deletes a group, which removes it from Spinnaker.
func (c *Console) handleDeleteGroup(req *pageRequest) error {
	_, err := c.api.DeleteGroup(req.Context(), &adminv1.DeleteGroupRequest{
		Name: req.PathValue("name")})
	switch code := connect.CodeOf(err); {
	case code == connect.CodePermissionDenied, code == connect.CodeNotFound:
		return err
	case err != nil:
		return c.renderDeleteGroup(req, httpStatus(err), errorMessage(err))
	}
	http.Redirect(req.w, req.Request, pagePath("groups"), http.StatusSeeOther)
	return nil
}

func (c *Console) renderDeleteGroup(req *pageRequest, status int, message string) error {
	name := req.PathValue("name")
	return c.render(req, status, "group_delete", page{Title: "Delete " + name, ActiveTab: "groups",
		DisableAutoRefresh: true, Body: deleteGroupPage{name, message}})
}
