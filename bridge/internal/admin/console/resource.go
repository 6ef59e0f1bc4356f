package console

import (
	"errors"
	"net/http"
	"strings"

	"connectrpc.com/connect"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// handleResource shows a pod or workload. Its path is ACCOUNT/NAMESPACE/KIND/NAME.
func (c *Console) handleResource(req *pageRequest) error {
	path := strings.Split(req.PathValue("path"), "/")
	if len(path) != 4 {
		return connect.NewError(connect.CodeNotFound, errors.New("this page does not exist"))
	}
	r, err := c.api.GetResource(req.Context(), &adminv1.GetResourceRequest{
		Account: path[0], Namespace: path[1], Kind: path[2], Name: path[3]})
	if err != nil {
		return err
	}
	resource := r.GetResource()
	parents := []breadcrumb{{"Applications", pagePath("applications")}}
	if name := resource.GetApplication(); name != "" {
		parents = append(parents, breadcrumb{name, applicationURL(name, "")},
			breadcrumb{resource.GetAccount(), applicationURL(name, resource.GetAccount())})
	}
	return c.render(req, http.StatusOK, "resource",
		page{Title: resource.GetName(), ActiveTab: "applications", Breadcrumbs: parents, Body: r})
}
